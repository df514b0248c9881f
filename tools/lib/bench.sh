# shellcheck shell=sh
# tools/lib/bench.sh — `tools/dev bench`. Sourced by tools/dev after setup.sh; uses pgo.sh and upgrade.sh.
: "${root:?}"

# shellcheck disable=SC2034  # read by need_packages
packages_plot='python3-matplotlib:python:matplotlib' packages_sockets='iproute2:command:ss'

# run_cluster_bench NAME [--OPTION...] — runs on -O2 programs. --with-release builds the last release's node in the same way, and
# becomes --released-node.
run_cluster_bench() {
  bench=$1
  shift
  configure_optimized
  [ "$bench" != peers ] || need_packages try peers plot sockets
  case $bench in
    commands | hashes) need_packages try peers ;;
  esac
  case $bench in
    commands | grpc | history | kubernetes | peers)
      build_quietly build-package tests/bench/grpc_load
      case " $*" in
        *' --etcd'*) ;;
        *)
          need_newest_etcd
          set -- --etcd "${newest_etcd:?}" "$@"
          ;;
      esac
      ;;
  esac
  case $bench in
    failover | peers) build_quietly build-package sim/quorate-sim ;;
  esac
  build_quietly build-package tools/cli/quorate
  case " $*" in
    *' --node'*) ;;
    *) build_quietly build-package node/quorate-node ;;
  esac
  for option in "$@"; do
    shift
    if [ "$option" = --with-release ]; then
      build_released build-package --prefix=/usr
      set -- "$@" --released-node "$root/${released_tree:?}/build-package/node/quorate-node"
    else
      set -- "$@" "$option"
    fi
  done
  printf '\n== %s\n' "$bench"
  case $bench in
    commands | contention | grpc | history | kubernetes | scripts) set -- --loads "$bench" "$@" && bench=peers ;;
  esac
  python3 "$root/tests/bench/${bench}_bench.py" "$@"
}

# run_benches [NAME...] [--OPTION...] — runs the named benchmarks, or all C++ ones in tests/bench.
run_benches() {
  names=''
  options=''
  previous=''
  for word in "$@"; do
    case $previous:$word in
      --cases:* | --loads:* | --systems:* | --node:* | --released-node:* | --etcd:* | --redis:* | --out:* | "$previous":-* | "$previous":[0-9./]*) options="$options $word" ;;
      *) names="$names $word" ;;
    esac
    previous=$word
  done
  known=''
  for file in "$root"/tests/bench/*_bench.cc; do
    [ ! -f "$file" ] || known="$known $(basename "$file" _bench.cc)"
  done
  of_clusters=' commands contention failover grpc hashes history kubernetes peers pipeline scale scripts scrub seeds soak stalls' # minutes each: only when named
  for name in $names; do
    case "$known$of_clusters " in
      *" $name "*) ;;
      *)
        printf 'tools/dev bench: no benchmark "%s"; choose from:%s\n' "$name" "$known$of_clusters" >&2
        exit 64
        ;;
    esac
  done
  for name in ${names:-$known}; do
    if [ "$name" = seeds ]; then
      # shellcheck disable=SC2086  # a list of words
      run_seeds_bench $options
      continue
    fi
    if [ ! -f "$root/tests/bench/${name}_bench.cc" ]; then
      # shellcheck disable=SC2086  # a list of words
      run_cluster_bench "$name" $options
      continue
    fi
    configure_tests build-release --buildtype=release
    build_quietly build-release "tests/bench/${name}_bench"
    printf '\n== %s\n' "$name"
    # shellcheck disable=SC2086  # a list of words
    (cd "$root" && "build-release/tests/bench/${name}_bench" $options)
  done
}
