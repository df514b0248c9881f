# shellcheck shell=sh
# tools/lib/upgrade.sh — `tools/dev upgrade`. Sourced by tools/dev after setup.sh.
: "${root:?}"

# The commits of the last two releases, oldest first. A rolling upgrade works only from the last one.
releases='6fe7259 45e9f89'

# shellcheck disable=SC2034  # read by need_packages
packages_upgrade='python3-grpcio:python:grpc python3-protobuf:python:google.protobuf iproute2:command:ip'

# select_release COMMIT — chooses the release that build_released builds. By default that is the last one.
select_release() {
  released_commit=$1
  released_tree=build-released/$1
}
select_release "${releases##* }"

export_release() {
  tree=$root/$released_tree
  if ! git -C "$root" cat-file -e "$released_commit^{commit}" 2>/dev/null; then
    echo "tools/dev upgrade: commit $released_commit is not in this checkout; run \"git fetch --unshallow\" or pass --released" >&2
    return 69
  fi
  mkdir -p "$tree"
  git -C "$root" archive "$released_commit" | tar -x -C "$tree"
}

# build_released DIRECTORY [OPTION...] — builds the selected release's node from the git history into $released_tree/DIRECTORY,
# once. $released_target names another program.
build_released() {
  tree=$root/$released_tree
  released_build=$1
  shift
  if [ ! -f "$tree/$released_build/build.ninja" ]; then
    export_release || return
    rm -rf "${tree:?}/$released_build"
    if ! CXX="ccache ${CXX:-g++}" CXX_LD=lld meson setup "$@" -Dtests=disabled -Dwerror=false \
      "$tree/$released_build" "$tree" >"$tree/setup.log" 2>&1; then
      cat "$tree/setup.log" >&2
      return 1
    fi
  fi
  CCACHE_BASEDIR=$tree build_quietly "$released_tree/$released_build" "${released_target:-node/quorate-node}"
}

# test_upgrade RELEASED_BUILD_DIRECTORY
test_upgrade() {
  # Debian's python3-grpcio is installed for the system's Python, which need not be the first on PATH.
  "$root/tests/node/isolated.sh" /usr/bin/python3 -B "$root/tests/node/upgrade_test.py" "$1/node/quorate-node" \
    "$root/build/node/quorate-node"
}

# run_upgrade [--released BUILD_DIRECTORY] — upgrades from each of $releases, or from the one in that directory.
run_upgrade() {
  if [ $# -ne 0 ] && { [ $# -ne 2 ] || [ "$1" != --released ] || [ ! -x "$2/node/quorate-node" ]; }; then
    echo 'tools/dev upgrade: expected no argument, or --released and a build directory that contains node/quorate-node' >&2
    exit 64
  fi
  need_packages build upgrade
  configure build
  build_quietly build node/quorate-node tools/cli/quorate
  if [ $# -ne 0 ]; then
    test_upgrade "$2"
    return
  fi
  for release in $releases; do
    printf '\n== upgrade from %s\n' "$release"
    select_release "$release"
    build_released build -Doptimization=1 -Ddebug=false
    test_upgrade "$root/$released_tree/build"
  done
}
