# tools/lib/setup.sh — packages and build folders. Read by tools/dev; needs $root.

# Objects are shared between checkouts and copies of the tree.
export CCACHE_NOHASHDIR=1 CCACHE_BASEDIR="$root"
[ -n "${HOME-}${CCACHE_DIR-}" ] || export CCACHE_DIR="$root/build/ccache"
# Tests write only to the build directories.
export PYTHONDONTWRITEBYTECODE=1

# Each entry is DEBIAN_PACKAGE:KIND:NAME. KIND and NAME say how to detect it on any distribution (is_installed).
packages_build="libc6-dev:header:stdio.h pkg-config:command:pkg-config meson:command:meson ninja-build:command:ninja
  ccache:command:ccache lld:command:ld.lld python3:command:python3 binutils:command:nm libabsl-dev:library:absl_strings
  librocksdb-dev:library:rocksdb nlohmann-json3-dev:library:nlohmann_json libmicrohttpd-dev:library:libmicrohttpd
  libgnutls28-dev:library:gnutls libssl-dev:library:libssl libsystemd-dev:library:libsystemd libjemalloc-dev:library:jemalloc
  libnghttp2-dev:library:libnghttp2 libprotobuf-dev:library:protobuf protobuf-compiler:command:protoc
  liblua5.1-0-dev:library:lua5.1 lua-cjson-dev:library:lua5.1-cjson lua-bitop-dev:library:lua5.1-bitop"
packages_test='libgtest-dev:library:gtest librapidcheck-dev:header:rapidcheck.h libbenchmark-dev:library:benchmark git:command:git'
packages_clients='redis-server:command:redis-server redis-tools:command:redis-cli python3-redis:python:redis
  python3-yaml:python:yaml libhiredis-dev:library:hiredis openssl:command:openssl iproute2:command:ip
  etcd-server:command:etcd etcd-client:command:etcdctl python3-etcd3:python:etcd3
  python3-grpcio:python:grpc python3-protobuf:python:google.protobuf
  curl:command:curl protobuf-compiler-grpc:command:grpc_python_plugin'
packages_core='python3-grpcio:python:grpc python3-protobuf:python:google.protobuf openssl:command:openssl iproute2:command:ip'
packages_format='clang-format:command:clang-format'
packages_lint='clang-tidy-22:command:clang-tidy-22 flake8:command:flake8 mypy:command:mypy shellcheck:command:shellcheck'
packages_sanitizers='clang-22:command:clang++-22 libclang-rt-22-dev:sanitizer:address llvm-22:command:llvm-symbolizer-22'
packages_models='spin:command:spin'
packages_browser='chromium:command:chromium'
packages_docs='mkdocs:python:mkdocs mkdocs-material:theme:material python3-pymdownx:python:pymdownx'
packages_try='redis-tools:command:redis-cli'
packages_peers='redis-server:command:redis-server'
packages_etcd='etcd-server:command:etcd etcd-client:command:etcdctl'
packages_patroni='patroni:command:patroni python3-etcd:python:etcd postgresql:command:pg_ctlcluster'
packages_rabbitmq='rabbitmq-server:command:/usr/lib/rabbitmq/bin/rabbitmq-server'
packages_slurm='munge:command:munged slurmctld:command:slurmctld slurmd:command:slurmd slurm-client:command:sbatch
  iproute2:command:ip'
packages_libraries='prometheus-redis-exporter:command:prometheus-redis-exporter python3-limits:python:limits
  python3-django-redis:python:django_redis python3-flask-limiter:python:flask_limiter python3-flask-caching:python:flask_caching
  python3-flask-session:python:flask_session python3-dogpile.cache:python:dogpile.cache php-cli:command:php
  php-redis:php:redis php-symfony-cache:phplib:Symfony/Component/Cache php-illuminate-cache:phplib:Illuminate/Cache
  php-illuminate-redis:phplib:Illuminate/Redis ruby-redis:ruby:redis ruby-rack-attack:ruby:rack/attack
  ruby-activesupport:ruby:active_support php-predis:phpfile:Predis/Autoloader.php
  libredis-perl:perl:Redis libredis-fast-perl:perl:Redis::Fast'
packages_applications='golang-go:command:go golang-etcd-server-dev:gopackage:go.etcd.io/etcd/clientv3 python3-pytest:python:pytest
  php-cli:command:php php-redis:php:redis ruby-redis:ruby:redis'
# GCC needs make for link-time optimisation in parallel.
packages_package='dpkg-dev:command:dpkg-shlibdeps make:command:make patchelf:command:patchelf'
packages_bare='debootstrap:command:debootstrap iproute2:command:ip python3-yaml:python:yaml git:command:git'
packages_install='systemd-standalone-sysusers:command:systemd-sysusers' # the package depends on it

# is_installed KIND NAME
is_installed() {
  case $1 in
    command) command -v "$2" ;;
    library) pkg-config --exists "$2" ;;
    header) printf '#if !__has_include(<%s>)\n#error\n#endif\n' "$2" | "${CXX:-g++}" -E -xc++ - ;;
    python) /usr/bin/python3 -c "import $2" ;;
    theme) /usr/bin/python3 -c "import mkdocs.utils; assert '$2' in mkdocs.utils.get_theme_names()" ;;
    php) php --ri "$2" ;;
    phplib) php -r "require '$2/autoload.php';" ;;
    phpfile) php -r "require '$2';" ;;
    gopackage) [ -d "/usr/share/gocode/src/$2" ] ;;
    perl) perl "-M$2" -e 1 ;;
    ruby) ruby -e "require '$2'" ;;
    sanitizer) echo 'int main() {}' | clang++-22 "-fsanitize=$2" -xc++ -o /dev/null - ;;
    *) false ;;
  esac
} >/dev/null 2>&1

# without_services COMMAND... — Debian starts the server of a package when it installs it, unless a policy script forbids
# that. A policy that the machine already has is left alone.
without_services() (
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    trap 'exit 130' HUP INT TERM
    printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod +x "$policy"
  fi
  "$@"
)

# need_version NAME MAJOR COMMAND... — exits 69 unless COMMAND prints at least that major version. Debian 12 and 13 have only
# older packages of these programs, so they are not installed here.
need_version() {
  version_name=$1 version_wanted=$2
  shift 2
  version_found=$("$@" 2>/dev/null | sed -n 's/^v\{0,1\}\([0-9][0-9]*\).*/\1/p')
  [ "${version_found:-0}" -lt "$version_wanted" ] || return 0
  printf 'tools/dev: needs %s %s or later, but %s is %s; see "Toolchain" in CONTRIBUTING.md\n' "$version_name" "$version_wanted" \
    "$1" "${version_found:+version }${version_found:-not installed}" >&2
  exit 69
}

# need_packages SET... — installs what is missing. Without root or without apt, it says what to install and exits 69.
need_packages() {
  missing=''
  described=''
  for set in "$@"; do
    case $set in
      build) need_version GCC 16 "${CXX:-g++}" -dumpversion ;;
      clients) need_version Node.js 26 node --version ;;
    esac
    eval "wanted=\$packages_$set"
    for entry in $wanted; do
      probe=${entry#*:}
      ! is_installed "${probe%%:*}" "${probe#*:}" || continue
      missing="$missing ${entry%%:*}"
      described="$described
  ${probe%%:*} ${probe#*:} (Debian package ${entry%%:*})"
    done
  done
  [ -n "$missing" ] || return 0
  if ! command -v apt-get >/dev/null 2>&1; then
    printf 'tools/dev: install these with your package manager, then run the command again:%s\n' "$described" >&2
    exit 69
  fi
  if [ "$(id -u)" -ne 0 ]; then
    printf 'sudo apt-get update && sudo apt-get install -y --no-install-recommends%s\n' "$missing"
    exit 69
  fi
  printf 'tools/dev: installing%s\n' "$missing" >&2
  # shellcheck disable=SC2086  # a list of words
  {
    apt-get update -qq &&
      without_services env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $missing
  } >&2 || {
    printf 'tools/dev: apt-get could not install%s\n' "$missing" >&2
    exit 69
  }
}

# need_slurm — installs Slurm and MUNGE. Debian enables their services for the next boot, so the new ones are disabled.
need_slurm() {
  PATH=$PATH:/usr/sbin
  new_services=
  for service in munge slurmctld slurmd; do
    [ -e "/etc/init.d/$service" ] || new_services="$new_services $service"
  done
  need_packages slurm
  for service in $new_services; do
    [ ! -e "/etc/init.d/$service" ] || update-rc.d "$service" disable
  done
}

# need_promtool — puts promtool on PATH. Debian 12 has it only in the package of the Prometheus server, whose installation
# would start a service, so the one program is unpacked into build-tools/.
need_promtool() {
  PATH=$PATH:$root/build-tools/usr/bin
  ! is_installed command promtool || return 0
  echo 'tools/dev: unpacking promtool from the Debian package prometheus' >&2
  mkdir -p "$root/build-tools"
  (
    cd "$root/build-tools" && rm -f prometheus_*.deb &&
      { apt-get download -qq prometheus || { apt-get update -qq && apt-get download -qq prometheus; }; } &&
      dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/promtool && rm prometheus_*.deb
  ) >&2 || {
    echo 'tools/dev: could not fetch promtool; install it, then run the command again' >&2
    exit 69
  }
}

# Prints the address of this machine's Debian mirror. Only the package lists identify it, and container images have none.
debian_mirror() {
  # shellcheck disable=SC2016  # a variable of apt
  set -- indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian'
  apt-get "$@" | grep -q . || apt-get update -qq >&2 || true
  apt-get "$@" | grep -m 1 .
}

# unpack_from_suite SUITE 'PACKAGE...' DIRECTORY — unpacks packages of another Debian suite, with package lists of its own. The
# machine's sources stay as they are.
# shellcheck disable=SC2086  # a list of words
unpack_from_suite() (
  suite=$1 packages=$2 into=$3
  echo "tools/dev: unpacking from $suite:" $packages
  mkdir -p "$into/lists/partial"
  set -- -qq -o "Dir::Etc::SourceList=$into/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$into/lists" \
    -o "Dir::Cache=$into" -o "APT::Sandbox::User=$(id -un)" -o Dir::State::status=/dev/null -o Acquire::Retries=3
  mirror=$(debian_mirror) && cd "$into" && echo "deb $mirror $suite main" >sources.list && apt-get "$@" update &&
    apt-get "$@" download $packages || exit
  printf '%s\n' ./*.deb | xargs -I FILE -P "$(nproc)" dpkg-deb -x FILE . && rm ./*.deb
) >&2

# need_debian13_headers — unpacks the libraries that the build needs, in Debian 13's versions, into $debian13_root.
need_debian13_headers() {
  debian13_root=$root/build-tools/debian-13
  libraries=$(printf '%s\n' "$packages_build" | grep -o '[^ :]*-dev\b' && echo linux-libc-dev)
  [ "$libraries" != "$(cat "$debian13_root/packages" 2>/dev/null)" ] || return 0
  rm -rf "$debian13_root"
  unpack_from_suite trixie "$libraries" "$debian13_root" && echo "$libraries" >"$debian13_root/packages"
}

# need_django — puts Django 4 or later, the first with a Redis cache of its own, on PYTHONPATH. Debian 12 has it only in its
# backports.
need_django() {
  django=$root/build-tools/django
  export PYTHONPATH="$django/usr/lib/python3/dist-packages${PYTHONPATH:+:$PYTHONPATH}"
  ! is_installed python django.core.cache.backends.redis || return 0
  unpack_from_suite bookworm-backports python3-django "$django" || {
    echo 'tools/dev: could not fetch Django 4; install it for /usr/bin/python3, then run the command again' >&2
    exit 69
  }
}

# need_newest_etcd — sets $newest_etcd to the server of the newest Debian suite whose package runs on this machine.
need_newest_etcd() {
  newest_etcd=$root/build-tools/etcd/usr/bin/etcd
  ! "$newest_etcd" --version >/dev/null 2>&1 || return 0
  for etcd_suite in sid trixie; do
    if unpack_from_suite "$etcd_suite" etcd-server "$root/build-tools/etcd" && "$newest_etcd" --version >/dev/null; then
      return 0
    fi
  done
  echo 'tools/dev: could not fetch etcd 3.5 or later; pass one with --etcd FILE' >&2
  exit 69
}

# need_newer_patroni — unpacks into $newer_patroni a Patroni that checks Raft terms, as Debian 12's does not.
need_newer_patroni() {
  newer_patroni=$root/build-tools/patroni
  [ -x "$newer_patroni/usr/bin/patroni" ] || unpack_from_suite trixie patroni "$newer_patroni" || {
    echo 'tools/dev: could not fetch Patroni 4 from Debian 13' >&2
    exit 69
  }
}

# need_kubernetes — puts kube-apiserver, kube-controller-manager, kube-scheduler, kubeadm and kubectl on PATH. Debian has only
# the last, so they come from conda-forge.
need_kubernetes() {
  PATH=$root/build-tools/kubernetes/bin:$PATH
  kubernetes_missing=
  for kubernetes_program in kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl; do
    is_installed command "$kubernetes_program" || kubernetes_missing="$kubernetes_missing $kubernetes_program"
  done
  [ -n "$kubernetes_missing" ] || return 0
  if is_installed command micromamba; then
    echo "tools/dev: installing$kubernetes_missing into build-tools/kubernetes" >&2
    ! micromamba create -y -q -p "$root/build-tools/kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 >&2 ||
      return 0
  fi
  echo "tools/dev: put version 1.34 of$kubernetes_missing on PATH, or install micromamba so that" \
    'they can be fetched from conda-forge; then run the command again' >&2
  exit 69
}

# configure DIRECTORY [OPTION...] — sets up a build directory under $root, from scratch if its options or compiler changed. CXX
# names the compiler (default g++). Without options it uses -O1 and no debug information, which compiles in less than half the time
# of -O2 -g1. Tests are off until configure_tests, which changes no compiler flag.
# Warnings are errors only with DEV_WERROR=true, as in the gate: another compiler or library may cause new ones.
# The lock is for concurrent calls in one checkout, since the directory may be deleted.
configure() {
  flock 9 || true # a few file systems have no locks
  folder=$root/$1
  shift
  compiler=${CXX:-g++}
  wanted="$compiler $("$compiler" -dumpversion) $*"
  if [ -f "$folder/build.ninja" ] && [ "$(cat "$folder/dev-options" 2>/dev/null)" = "$wanted" ]; then
    return 0
  fi
  rm -rf "$folder"
  mkdir -p "$folder"
  [ $# -ne 0 ] || set -- -Doptimization=1 -Ddebug=false
  werror=-Dwerror=${DEV_WERROR:-false}
  archiver=${AR-}
  case $* in
    # Neither lld nor the system's ar alone can read GCC's intermediate code. Profiles cause warnings.
    *b_lto=true*) linker=bfd archiver="ar --plugin $("$compiler" -print-prog-name=liblto_plugin.so)" werror=-Dwerror=false ;;
    *-Doptimization=[01]*) linker=lld ;;
    # At -O2 GCC can emit an empty function part. lld 14 then drops the unwind entry of the next function, and an
    # exception that passes through it ends the program.
    *) linker=bfd ;;
  esac
  if ! env CXX="ccache $compiler" CXX_LD="$linker" ${archiver:+"AR=$archiver"} \
    meson setup -Dtests=disabled "$werror" "$@" "$folder" "$root" >"$folder/setup.log" 2>&1; then
    cat "$folder/setup.log" >&2
    rm -f "$folder/build.ninja"
    return 1
  fi
  printf '%s\n' "$wanted" >"$folder/dev-options"
} 9<"$root/meson.build"

# configure_tests DIRECTORY [OPTION...] — the same with tests, which then stay on in that directory.
configure_tests() {
  configure "$@" || return
  grep -q name "$root/$1/meson-info/intro-tests.json" || reconfigure_tests "$1"
}

# reconfigure_tests DIRECTORY — also detects programs that were installed since, such as redis-server, and adds their tests.
reconfigure_tests() {
  flock 9 || true
  meson setup --reconfigure -Dtests=enabled ${DEV_WERROR:+"-Dwerror=$DEV_WERROR"} "$root/$1" "$root" \
    >"$root/$1/setup.log" 2>&1 && return
  cat "$root/$1/setup.log" >&2
  return 1
} 9<"$root/meson.build"

# The -O2 build, for the package and for benchmarks of real clusters. With DEV_OPTIMIZATION=1 it has the objects of build/.
configure_optimized() {
  configure build-package --prefix=/usr ${DEV_OPTIMIZATION:+"-Doptimization=$DEV_OPTIMIZATION" -Ddebug=false}
}

# announce WHAT NAME... — says how long WHAT usually takes: the sum of these rows of durations.txt.
announce() (
  what=$1
  shift
  awk -v what="$what" -v names=" $* " 'NF && index(names, " " $1 " ") { cold += $2; warm += $3 }
    END { printf "%s usually takes about %d min on two cores%s\n", what, cold, warm && warm < cold ? ", or " warm " min once built" : "" }
  ' "$root/tools/lib/durations.txt" >&2
)

# build_quietly FOLDER [TARGET...] — one line of progress on a terminal, else one for each object; everything when it fails.
build_quietly() {
  flock 9 || true
  folder=$root/$1
  shift
  if [ -t 2 ]; then
    ninja -C "$folder" -j "$(nproc)" "$@" >&2
    return
  fi
  rm -f "$folder/build.failed"
  { NINJA_STATUS='[%f/%t] ' ninja -C "$folder" -j "$(nproc)" "$@" 2>&1 || : >"$folder/build.failed"; } | tee "$folder/build.log" |
    sed -u -n 's|^\[\([0-9]*\)/\([0-9]*\)\] Compiling.*|tools/dev: built \1 of \2|p' >&2
  [ -e "$folder/build.failed" ] || return 0
  cat "$folder/build.log" >&2
  return 1
} 9<"$root/meson.build"

# Every C++ source of the tree, each followed by a zero byte.
sources() {
  for room in engine storage net sim node tools tests; do
    [ ! -d "$root/$room" ] || find "$root/$room" \( -name '*.h' -o -name '*.cc' \) -type f -print0
  done
}
