#!/bin/sh
# Makes GCC 16 and Node.js 26 from conda-forge the defaults of a throwaway Debian machine, such as a CI container. Needs root
# and micromamba. Every program on the machine then uses the new libstdc++, so do not run this on a workstation.
# usage: install_toolchain.sh
set -eu
prefix=/opt/quorate-toolchain

"$(dirname "$0")/install_gcc.sh" "$prefix/gcc"
micromamba create -y -q -p "$prefix/node" -c conda-forge --override-channels nodejs=26

for name in cc c++ gcc g++; do
  ln -sf "$prefix/gcc/bin/$name" "/usr/local/bin/$name"
done
for name in gcov gcc-ar gcc-nm gcc-ranlib; do
  ln -sf "$prefix/gcc/bin/x86_64-conda-linux-gnu-$name" "/usr/local/bin/$name"
done
ln -sf "$prefix/node/bin/node" "$prefix/node/bin/npm" /usr/local/bin/

echo "$prefix/gcc/lib" >/etc/ld.so.conf.d/00-quorate-toolchain.conf
ldconfig
