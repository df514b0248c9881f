#!/bin/sh
# Installs the npm packages that SOURCE/package-lock.json pins into MODULES, unless they are there, and then runs COMMAND.
# This is a step of its own because the test has no route to the npm registry (isolated.sh).
# usage: npm_install.sh SOURCE MODULES [COMMAND...]
#
# To change a package, edit SOURCE/package.json and run this in SOURCE:
#   npm install --package-lock-only --omit-lockfile-registry-resolved
set -eu
source=$1 modules=$2
shift 2
mkdir -p "$modules"
(
  flock 9 # tests that run at the same time share the directory
  cd "$modules"
  ! cmp -s "$source/package-lock.json" installed || exit 0
  cp "$source/package.json" "$source/package-lock.json" .
  rm -f installed
  npm ci --no-audit --no-fund --ignore-scripts >npm.log 2>&1 || { cat npm.log; exit 1; }
  cp package-lock.json installed
) 9>"$modules/lock"
exec "$@"
