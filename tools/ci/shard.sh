#!/bin/sh
# Runs shard I of N, and writes its report to FOLDER/shard-I.json and its failure files to FOLDER/out-I/.
# usage: shard.sh I N SEEDS FIRST_SEED FOLDER SCENARIO...
# environment: QUORATE_SIM, the simulator (default: build/sim/quorate-sim); JOBS, worker processes (default: one per core);
# SHRINK, seconds to shrink the first failure of each kind (default: 30; 0 disables shrinking);
# EXPLORE, 1 to use `explore` instead of `run`, with SEEDS as the number of runs; CORPUS, the exploration's corpus directory
# (default: none), which shards may share.
# exit code: 0 if the report is complete, even with failures, so that a scheduler does not retry the task; merge.sh gives
# the verdict. Otherwise the simulator's exit code.
set -u

[ $# -ge 6 ] || {
  echo 'usage: shard.sh I N SEEDS FIRST_SEED FOLDER SCENARIO...' >&2
  exit 64
}
index=$1 shards=$2 seeds=$3 first_seed=$4 folder=$5
shift 5
sim=${QUORATE_SIM:-build/sim/quorate-sim}

mkdir -p "$folder" || exit 64
report=$folder/shard-$index.json
rm -f "$report" "$report.part"
# What failures of earlier seeds left would look like that of these.
rm -rf "$folder/out-$index"
if [ "${EXPLORE-}" = 1 ]; then
  set -- explore "$@" ${CORPUS:+--corpus "$CORPUS"}
else
  set -- run "$@"
fi
echo "shard $index/$shards of $seeds seeds from $first_seed"
"$sim" "$@" --seeds "$seeds" --first-seed "$first_seed" --shard "$index/$shards" ${JOBS:+-j "$JOBS"} \
  ${SHRINK:+--shrink "$SHRINK"} \
  --json "$report.part" --out "$folder/out-$index"
code=$?
# One that was interrupted is to be run again: its report is not that of the whole shard.
[ "$code" -ne 130 ] && [ -s "$report.part" ] || exit "$code"
mv "$report.part" "$report"
