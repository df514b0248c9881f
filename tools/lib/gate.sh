# shellcheck shell=sh
# tools/lib/gate.sh — runs and times the steps of a test tier (tiers.sh). Sourced by tools/dev after setup.sh.
#
# A failed step does not stop the others, so one run shows every problem. The output ends with a table of the steps
# and the line `N passed, N failed`.

gate_dir=$root/build-gate # not in build/, which is deleted when its options change
skipped=77                # the exit code of a step that cannot run on this machine

# step NAME COMMAND... — counts as one check, unless the command writes `PASSED FAILED` to $step_dir/cases.
step() {
  step_name=$1
  shift
  printf '\n== %s\n' "$step_name"
  begun=$(date +%s)
  step_dir=$(mktemp -d "$gate_dir/step.XXXXXX")
  set +e
  (
    set -e
    cd "$root"
    "$@"
  )
  code=$?
  set -e
  seconds=$(($(date +%s) - begun))
  passed=0 failed=0 word=ok
  if [ -s "$step_dir/cases" ]; then
    read -r passed failed <"$step_dir/cases"
    [ "$code" -eq 0 ] || [ "$failed" -ne 0 ] || failed=1
  elif [ "$code" -eq 0 ]; then
    passed=1
  elif [ "$code" -eq "$skipped" ]; then
    word=skipped
  else
    failed=1
  fi
  rm -rf "$step_dir"
  [ "$failed" -eq 0 ] || word=FAILED
  printf '%-7s %-46s %5d passed %4d failed %5d s\n' "$word" "$step_name" "$passed" "$failed" "$seconds" >>"$table"
  printf -- '-- %s: %s (%d s)\n' "$step_name" "$word" "$seconds"
}

# side_by_side FIRST SECOND — runs two functions at once; the output of SECOND follows that of FIRST.
# A pipeline rather than `&`: background jobs ignore SIGINT, and so would the tests that they start.
side_by_side() {
  "$2" >"$gate_dir/second.log" 2>&1 | "$1"
  cat "$gate_dir/second.log"
}

# run_suites DIRECTORY ARGUMENT... — `meson test`, counting GoogleTest's cases one by one. For use in a step.
run_suites() {
  folder=$1
  shift
  log=$(printf 'testlog %s' "$step_name" | tr -cs 'a-zA-Z0-9' -)
  rm -f "$folder/meson-logs/$log-with_report.sh.json"
  code=0
  REPORTS=$step_dir nice -n "${niceness:-0}" meson test -C "$folder" --no-rebuild --print-errorlogs --no-stdsplit --logbase "$log" \
    --wrapper "$root/tools/lib/with_report.sh" "$@" || code=$?
  python3 tools/lib/count_cases.py "$folder/meson-logs/$log-with_report.sh.json" "$step_dir" >"$step_dir/cases"
  return "$code"
}

# run_steps FUNCTION... — calls functions that consist of steps, then prints the table. Fails if a step failed.
run_steps() {
  mkdir -p "$gate_dir"
  table=$(mktemp "$gate_dir/table.XXXXXX") # its own: a test may call tools/dev while the gate runs
  trap 'rm -f "$table"' EXIT
  steps_begun=$(date +%s)
  for steps in "$@"; do "$steps"; done
  printf '\n== summary (%d s)\n' $(($(date +%s) - steps_begun))
  awk '{ print; passed += $(NF - 5); failed += $(NF - 3) }
    END { printf "\n%d passed, %d failed\n", passed, failed; exit failed != 0 }' "$table"
}
