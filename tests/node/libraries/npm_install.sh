#!/bin/sh
# Installs the libraries that node_checks.mjs uses, unless they are there, and then runs COMMAND. This is a step of its
# own because the test has no route to the npm registry (isolated.sh).
# usage: npm_install.sh DIRECTORY [COMMAND...]
set -eu
modules=$1
shift
wanted='@keyv/redis@5 cache-manager@7 connect-redis@9 express@5 express-rate-limit@8 express-session@1 ioredis@6 keyv@5
  rate-limit-redis@6 rate-limiter-flexible@11 redis@6 redis-semaphore@5 redlock@4 redlock5@npm:redlock@5.0.0-beta.2
  @sesamecare-oss/redlock@1 fastify@5 @fastify/rate-limit@11 redis-gcra@0'
if [ "$(cat "$modules/installed" 2>/dev/null)" != "$wanted" ]; then
  mkdir -p "$modules"
  # shellcheck disable=SC2086  # a list of words
  (cd "$modules" && echo '{"private": true}' >package.json &&
    npm install --no-audit --no-fund --no-package-lock --ignore-scripts $wanted >npm.log 2>&1) || { cat "$modules/npm.log"; exit 1; }
  echo "$wanted" >"$modules/installed"
fi
exec "$@"
