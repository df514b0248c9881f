#!/bin/sh
# Installs the Node.js clients that the tests use, unless they are there, and then runs COMMAND. This is a step of its
# own because the test has no route to the npm registry (isolated.sh).
# usage: npm_install.sh DIRECTORY [COMMAND...]
set -eu
modules=$1
shift
if [ ! -d "$modules/node_modules/redis" ] || [ ! -d "$modules/node_modules/etcd3" ]; then
  mkdir -p "$modules"
  (cd "$modules" && echo '{"private": true}' >package.json &&
    npm install --no-audit --no-fund --no-package-lock ioredis@6 redis@6 etcd3@1 >npm.log 2>&1) || { cat "$modules/npm.log"; exit 1; }
fi
exec "$@"
