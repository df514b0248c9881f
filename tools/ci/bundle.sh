#!/bin/sh
# Copies a program and every library that it loads, except those of glibc, into DIRECTORY. With LD_LIBRARY_PATH=DIRECTORY, the
# copy runs on any machine of the same Debian release.
# usage: bundle.sh PROGRAM DIRECTORY
set -eu

[ $# -eq 2 ] || {
  echo 'usage: bundle.sh PROGRAM DIRECTORY' >&2
  exit 64
}
libraries=$(ldd "$1")
if printf '%s\n' "$libraries" | grep 'not found' >&2; then exit 69; fi
mkdir -p "$2"
cp "$1" "$2"
printf '%s\n' "$libraries" | grep -vE '^\s*lib(c|m|dl|rt|pthread|resolv)\.so' | sed -n 's/.* => \(.*\) (0x.*/\1/p' |
  xargs -r -d '\n' cp -t "$2"
