#!/bin/sh
# Installs GCC 16 from conda-forge into PREFIX, for x86-64. Needs micromamba. Select it with CXX=PREFIX/bin/g++.
# usage: install_gcc.sh PREFIX
set -eu

[ $# -eq 1 ] || {
  echo 'usage: install_gcc.sh PREFIX' >&2
  exit 64
}
prefix=$(realpath -m "$1")

# Without dependencies, because conda's zlib and zstd would replace Debian's.
micromamba create -y -q -p "$prefix" -c conda-forge --override-channels --no-deps binutils_impl_linux-64 ld_impl_linux-64 \
  gcc_impl_linux-64=16 gxx_impl_linux-64=16 libgcc=16 libgcc-devel_linux-64=16 libstdcxx=16 libstdcxx-devel_linux-64=16

# Without --sysroot, this compiler would use conda's C library and miss Debian's headers and libraries.
for name in cc c++ gcc g++; do
  printf '#!/bin/sh\nexec "%s" --sysroot=/ "$@"\n' "$prefix/bin/x86_64-conda-linux-gnu-$name" >"$prefix/bin/$name"
  chmod +x "$prefix/bin/$name"
done
