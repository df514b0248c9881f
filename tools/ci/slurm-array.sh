#!/bin/sh
#SBATCH --job-name=quorate
#SBATCH --cpus-per-task=4
#SBATCH --time=02:00:00
# Runs a simulation suite as a Slurm array with one task per shard, followed by a job that merges the reports.
#
# usage, in a built checkout (tools/dev build) on a file system that all machines share:
#   tools/ci/slurm-array.sh             derive the seeds from the commit
#   tools/ci/slurm-array.sh --nightly   draw random seeds, and add scenarios/nightly
#   tools/ci/slurm-array.sh --explore   use `explore` instead of `run`, with SEEDS runs; can be combined with --nightly
# environment, with defaults: SHARDS (8), SEEDS (100000), SCENARIOS (scenarios/smoke), FOLDER (out/slurm),
#   FIRST_SEED (as above), QUORATE_SIM (build/sim/quorate-sim), CORPUS (none; the corpus directory of --explore).
# It prints the first seed and the ID of the merge job, which exits with the suite's verdict. FOLDER then holds
# report.json, report.xml (JUnit), report.txt and the failure files (out-*/), with a report.html for each kind.
set -eu

folder=${FOLDER:-out/slurm}

case ${1-} in
  shard)
    # Reads what Slurm says about the task.
    JOBS=${SLURM_CPUS_PER_TASK-}
    export JOBS
    # shellcheck disable=SC2086  # a list of words
    exec tools/ci/shard.sh "$SLURM_ARRAY_TASK_ID" "$SHARDS" "$SEEDS" "$FIRST_SEED" "$folder" $SCENARIOS
    ;;
  merge)
    exec tools/ci/merge.sh "$folder"
    ;;
esac

fresh='' usual=scenarios/smoke
for option in "$@"; do
  case $option in
    --nightly) fresh=--fresh usual='scenarios/smoke scenarios/nightly' ;;
    --explore) export EXPLORE=1 ;;
    '') ;;
    *)
      echo 'usage: tools/ci/slurm-array.sh [--nightly] [--explore]' >&2
      exit 64
      ;;
  esac
done

FIRST_SEED=${FIRST_SEED:-$(tools/ci/seed_of_commit.sh ${fresh:+"$fresh"})}
SHARDS=${SHARDS:-8}
SEEDS=${SEEDS:-100000}
SCENARIOS=${SCENARIOS:-$usual}
export FIRST_SEED SHARDS SEEDS SCENARIOS
mkdir -p "$folder"
# Of an earlier suite in this folder, which may have had more shards.
rm -f "$folder"/shard-*.json "$folder"/report.json "$folder"/report.xml "$folder"/report.txt
for old in "$folder"/out-[0-9]*; do rm -rf "$old"; done
echo "$SEEDS seeds from $FIRST_SEED in $SHARDS shards: $SCENARIOS"
shards=$(sbatch --parsable --array="0-$((SHARDS - 1))" --output="$folder/shard-%a.log" "$0" shard)
# Whatever the shards ended with: what is missing is told by the merge.
merge=$(sbatch --parsable --dependency="afterany:${shards%%;*}" --cpus-per-task=1 \
  --output="$folder/merge.log" "$0" merge)
echo "job ${merge%%;*} merges into $folder"
