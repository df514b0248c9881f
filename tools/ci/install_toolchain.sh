#!/bin/sh
# Makes GCC 16 and Node.js 26 from conda-forge the defaults of a throwaway Debian machine, such as a CI container. Needs root
# and micromamba. Every program on the machine then uses the new libstdc++, so do not run this on a workstation.
# usage: install_toolchain.sh
set -eu
prefix=/opt/quorate-toolchain

# Without dependencies, because conda's zlib and zstd would replace Debian's.
micromamba create -y -q -p "$prefix/gcc" -c conda-forge --override-channels --no-deps binutils_impl_linux-64 ld_impl_linux-64 \
  gcc_impl_linux-64=16 gxx_impl_linux-64=16 libgcc=16 libgcc-devel_linux-64=16 libstdcxx=16 libstdcxx-devel_linux-64=16
micromamba create -y -q -p "$prefix/node" -c conda-forge --override-channels nodejs=26

# Without --sysroot, this compiler would use conda's C library and miss Debian's headers and libraries.
tools=$prefix/gcc/bin/x86_64-conda-linux-gnu
for name in cc c++ gcc g++; do
  rm -f "/usr/local/bin/$name"
  printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$tools-$name" >"/usr/local/bin/$name"
  chmod +x "/usr/local/bin/$name"
done
for name in gcov gcc-ar gcc-nm gcc-ranlib; do
  ln -sf "$tools-$name" "/usr/local/bin/$name"
done
ln -sf "$prefix/node/bin/node" "$prefix/node/bin/npm" /usr/local/bin/

echo "$prefix/gcc/lib" >/etc/ld.so.conf.d/00-quorate-toolchain.conf
ldconfig
