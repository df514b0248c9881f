# tools/lib/package.sh — the Debian package. Read by tools/dev after setup.sh; uses pgo.sh.

# make_package DIRECTORY — builds it there and prints its path.
make_package() {
  configure_optimized
  build_quietly build-package node/quorate-node tools/cli/quorate sim/quorate-sim
  build_packaged_simulator
  build_packaged_node
  python3 "$root/tools/lib/compare_builds.py" --suite "$root/scenarios/smoke" --seeds 64 --first-seed 1 \
    "$root/build-package/sim/quorate-sim" "$packaged_simulator" >&2
  stage=$root/build-package/package
  from=$root/tools/package
  rm -rf "$stage"
  mkdir -p "$stage/DEBIAN" "$1"
  meson install -C "$root/build-package" --no-rebuild --quiet --strip --destdir "$stage" >&2
  install -s "$packaged_simulator" "$stage/usr/bin/quorate-sim"
  install -s "$packaged_node" "$stage/usr/bin/quorate-node"
  install -D -m 644 "$from/node.json" "$stage/etc/quorate/node.json"
  install -m 755 "$from/postinst" "$from/prerm" "$from/postrm" "$stage/DEBIAN/"
  install -m 644 "$from/copyright" "$stage/usr/share/doc/quorate/"
  # Lua and its modules are linked statically (net/script/meson.build).
  built_using=''
  for linked in liblua5.1-0-dev lua-cjson-dev lua-bitop-dev; do
    install -D -m 644 "/usr/share/doc/$linked/copyright" "$stage/usr/share/doc/quorate/licenses/${linked%-dev}"
    built_using="${built_using:+$built_using, }$(dpkg-query -W -f '${source:Package} (= ${source:Version})' "$linked")"
  done
  # Meson has installed the compiler's libstdc++ there, unless it is Debian's. No path of this machine may stay in the programs.
  patchelf --set-rpath /usr/lib/quorate "$stage"/usr/bin/*
  [ ! -d "$stage/usr/lib/quorate" ] || strip "$stage"/usr/lib/quorate/*
  echo /etc/quorate/node.json >"$stage/DEBIAN/conffiles"
  version=$(meson introspect --projectinfo "$root/build-package" | python3 -c 'import json, sys; print(json.load(sys.stdin)["version"])')
  # The libraries that the programs were linked with, in the versions that they need.
  mkdir -p "$stage/debian"
  echo 'Source: quorate' >"$stage/debian/control"
  debian_libraries=/lib/$(dpkg-architecture -qDEB_HOST_MULTIARCH) # searched before the compiler's, for libgcc_s
  depends=$(cd "$stage" && dpkg-shlibdeps -O "-l$debian_libraries" "$stage"/usr/bin/* 2>/dev/null | sed 's/^shlibs:Depends=//')
  rm -r "$stage/debian"
  [ -n "$depends" ] || {
    echo 'tools/dev: dpkg-shlibdeps could not determine the libraries that the programs need' >&2
    return 70
  }
  cat >"$stage/DEBIAN/control" <<TEXT
Package: quorate
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: Quorate <quorate@example.invalid>
Section: database
Priority: optional
Depends: $depends, systemd | systemd-standalone-sysusers
Built-Using: $built_using
Recommends: ca-certificates
Description: replicated key-value store with switchable consistency
 Each namespace is either strongly consistent (Raft) or eventually consistent,
 and can be switched between the two under load. Clients use the Redis protocol.
 This package contains the server, the command-line client and the simulator.
TEXT
  package=$(realpath "$1")/quorate_${version}_$(dpkg --print-architecture).deb
  dpkg-deb --root-owner-group -b "$stage" "$package" >&2
  printf '%s\n' "$package"
}
