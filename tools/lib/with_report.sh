#!/bin/sh
# tools/lib/with_report.sh PROGRAM [ARGUMENT...] — runs a test; GoogleTest's report goes to $REPORTS under a name
# made from the command, since many tests share a program, and from the part of it that is run.
GTEST_OUTPUT=xml:$REPORTS/$(printf '%s' "$*" | sha1sum | cut -c1-40)${GTEST_SHARD_INDEX-}.xml
export GTEST_OUTPUT
exec "$@"
