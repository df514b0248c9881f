#!/bin/sh
# The Debian package: installed, started, asked, run as three containers would, upgraded, removed and purged, in a copy of
# this machine that is gone afterwards. Needs root, and a kernel that can lay one file system over another.
# usage: package_test.sh DEV
set -eu
[ "$(id -u)" -eq 0 ] || { echo 'skipped: installing the package needs root'; exit 77; }
dev=$(realpath "$1")
root=$(dirname "$dev")/..
package=$("$dev" package "$root/build-package")
# The programs must load the library of the compiler: Debian's own, or else the copy in the package.
libstdcxx=$(realpath "$("${CXX:-g++}" -print-file-name=libstdc++.so.6)")
dpkg-query -S "$libstdcxx" >/dev/null 2>&1 || libstdcxx=/usr/lib/quorate/libstdc++.so.6
exec unshare -m -n env LIBSTDCXX="$libstdcxx" PACKAGE="$package" FILES="$root/tools/package" sh -eu -c '
  top=$(mktemp -d)
  mount -t tmpfs none "$top"
  mkdir "$top/upper" "$top/work" "$top/root"
  mount -t overlay overlay -o lowerdir=/,upperdir="$top/upper",workdir="$top/work" "$top/root"
  for shared in dev proc; do mount --rbind /$shared "$top/root/$shared"; done
  mount -t tmpfs none "$top/root/run"
  cp "$PACKAGE" "$top/root/quorate.deb"
  cp "$FILES/Containerfile" "$top/root/"
  ip link set lo up
  cat >"$top/root/try.sh" <<"TRY"
set -eu
as() { setpriv --reuid quorate --regid quorate --clear-groups "$@"; }
say() { echo "-- $*"; }
node= three=
trap "kill \$node \$three 2>/dev/null || true" EXIT
export QUORATE_CLIENT_LISTEN=127.0.0.1:17921 QUORATE_ADMIN_LISTEN=127.0.0.1:17923 QUORATE_MEMBERS=1=127.0.0.1:17922
start() {
  setpriv --reuid quorate --regid quorate --clear-groups quorate-node run --config /etc/quorate/node.json 2>/tmp/node.log &
  node=$!
  for _ in $(seq 100); do quorate get a --at 127.0.0.1:17921 >/dev/null 2>&1 && break; [ $? -ne 1 ] || break; sleep 0.1; done
}
: >/etc/ld.so.conf; ldconfig # like a machine without the libraries of the compiler
dpkg -i /quorate.deb >/dev/null
say installed; id quorate; [ "$(stat -c %U:%a /var/lib/quorate)" = quorate:700 ]
[ -e /usr/share/doc/quorate/SECURITY.md ]; [ -e /usr/share/doc/quorate/operate/install.md ]
grep -qx "License: Apache-2.0" /usr/share/doc/quorate/copyright
grep -q PUC-Rio /usr/share/doc/quorate/licenses/liblua5.1-0
for program in /usr/bin/quorate /usr/bin/quorate-node /usr/bin/quorate-sim; do
  [ "$(patchelf --print-rpath $program)" = /usr/lib/quorate ]
  [ "$(realpath "$(ldd $program | grep -o "/[^ ]*/libstdc++[^ ]*")")" = "$LIBSTDCXX" ]
done
systemd-analyze verify /lib/systemd/system/quorate.service || [ $? -eq 127 ]
say simulated in an empty directory
(
  cd "$(mktemp -d)"
  quorate-sim run --seeds 20 --first-seed 1
  quorate-sim init; quorate-sim run starter.json --seeds 5 --first-seed 1
  quorate-sim run --example lying_disk --first-seed 1 || [ $? -eq 1 ]
  [ -s quorate-sim-failures/safety-I-33/report.html ]
)
as quorate-node init --config /etc/quorate/node.json
start; quorate put a 1 --at 127.0.0.1:17921
[ "$(grep -o "/.*libstdc++.*" /proc/$node/maps | sort -u)" = "$LIBSTDCXX" ]
kill $node; wait $node; node=
say in three containers
ip link add q0 type bridge; ip link set q0 up; ip addr add 10.9.0.254/24 dev q0
for one in 1 2 3; do
  echo "10.9.0.$one q$one" >>/etc/hosts
  ip netns add q$one; ip link add v$one master q0 up type veth peer name eth0 netns q$one
  ip -n q$one addr add 10.9.0.$one/24 dev eth0; ip -n q$one link set eth0 up; ip -n q$one link set lo up
done
contain() { # NODE VERB: with the settings of the image, and those of docs/operate/install.md
  install -d -o quorate /var/lib/quorate/q$1
  exec ip netns exec q$1 env $(sed -n "s/^ENV //p" /Containerfile) QUORATE_NODE=$1 QUORATE_MEMBERS=1=q1:7100,2=q2:7100,3=q3:7100 \
    QUORATE_INSECURE_LISTEN=true QUORATE_DATA=/var/lib/quorate/q$1 setpriv --reuid quorate --regid quorate --clear-groups quorate-node $2
}
for one in 1 2 3; do (contain $one init); contain $one run 2>>/tmp/node.log & three="$three $!"; done
for _ in $(seq 100); do quorate put b 2 --at 10.9.0.1:7001 >/dev/null 2>&1 && break; sleep 0.1; done
[ "$(quorate get b --at 10.9.0.3:7001)" = 2 ]
kill $three; wait $three; three=
say upgraded
dpkg-deb -R /quorate.deb /new; sed -i "s/^Version: .*/&.1/" /new/DEBIAN/control
echo "// mine" >>/etc/quorate/node.json
dpkg-deb -b /new /new.deb >/dev/null; dpkg -i --force-confold /new.deb >/dev/null
grep -q mine /etc/quorate/node.json
start; [ "$(quorate get a --at 127.0.0.1:17921)" = 1 ]
kill $node; wait $node; node=
say removed; dpkg -r quorate >/dev/null; [ ! -e /usr/bin/quorate-node ]; [ -d /var/lib/quorate/log ]
say purged; dpkg -P quorate >/dev/null; [ ! -e /var/lib/quorate ]; [ ! -e /etc/quorate/node.json ]
say purged on a mount point; mkdir /var/lib/quorate; mount -t tmpfs none /var/lib/quorate
dpkg -i /quorate.deb >/dev/null; as quorate-node init --config /etc/quorate/node.json
dpkg -P quorate >/dev/null; [ -z "$(ls -A /var/lib/quorate)" ]
TRY
  chroot "$top/root" sh /try.sh
  echo ok'
