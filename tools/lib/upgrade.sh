# shellcheck shell=sh
# tools/lib/upgrade.sh — `tools/dev upgrade`. Sourced by tools/dev after setup.sh.
: "${root:?}"

released_commit=6523790
released_tree=build-released/$released_commit

# build_released DIRECTORY [OPTION...] — builds the released node from the git history into $released_tree/DIRECTORY, once.
# $released_target names another program.
build_released() {
  tree=$root/$released_tree
  released_build=$1
  shift
  if [ ! -f "$tree/$released_build/build.ninja" ]; then
    if ! git -C "$root" cat-file -e "$released_commit^{commit}" 2>/dev/null; then
      echo "tools/dev upgrade: commit $released_commit is not in this checkout; run \"git fetch --unshallow\" or pass --released" >&2
      return 69
    fi
    rm -rf "${tree:?}/$released_build"
    mkdir -p "$tree"
    git -C "$root" archive "$released_commit" | tar -x -C "$tree"
    if ! CXX="ccache ${CXX:-g++}" CXX_LD=lld meson setup "$@" -Dwerror=false \
      "$tree/$released_build" "$tree" >"$tree/setup.log" 2>&1; then
      cat "$tree/setup.log" >&2
      return 1
    fi
  fi
  CCACHE_BASEDIR=$tree build_quietly "$released_tree/$released_build" "${released_target:-node/quorate-node}"
}

# test_upgrade RELEASED_BUILD_DIRECTORY
test_upgrade() {
  "$root/tests/node/isolated.sh" python3 -B "$root/tests/node/upgrade_test.py" "$1/node/quorate-node" "$root/build/node/quorate-node" &&
    "$root/tests/node/isolated.sh" python3 -B "$root/tests/node/secret_upgrade_test.py" "$1/node/quorate-node" \
      "$root/build/node/quorate-node" "$root/build/tools/cli/quorate"
}

# run_upgrade [--released BUILD_DIRECTORY]
run_upgrade() {
  if [ $# -eq 0 ]; then
    need_packages build test # the released tree cannot be configured without the test libraries
    build_released build -Doptimization=1 -Ddebug=false
    set -- --released "$root/$released_tree/build"
  elif [ $# -ne 2 ] || [ "$1" != --released ] || [ ! -x "$2/node/quorate-node" ]; then
    echo 'tools/dev upgrade: expected no argument, or --released and a build directory that contains node/quorate-node' >&2
    exit 64
  fi
  need_packages build
  configure build
  build_quietly build node/quorate-node tools/cli/quorate
  test_upgrade "$2"
}
