# shellcheck shell=sh
# tools/lib/gate.sh — runs and times the steps of a test tier (tiers.sh). Sourced by tools/dev after setup.sh.
#
# A failed step does not stop the others, so one run shows every problem. The output ends with lists of the
# skipped and the failed tests, a table of the steps and the line `N passed, N failed, N skipped`.

gate_dir=$root/build-gate # not in build/, which is deleted when its options change
skipped=77                # the exit code of a step that cannot run on this machine

# step NAME COMMAND... — counts as one check, unless the command writes `PASSED FAILED SKIPPED` to $step_dir/cases,
# followed by lines that name the skipped cases. $niceness lowers its priority.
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
    [ -z "${niceness-}" ] || sh -c 'renice -n "$1" -p "$PPID"' sh "$niceness" >/dev/null
    "$@"
  )
  code=$?
  set -e
  seconds=$(($(date +%s) - begun))
  passed=0 failed=0 skips=0
  if [ -s "$step_dir/cases" ]; then
    read -r passed failed skips <"$step_dir/cases"
    tail -n +2 "$step_dir/cases" >>"$table.skipped"
    [ "$code" -eq 0 ] || [ "$failed" -ne 0 ] || failed=1
  elif [ "$code" -eq 0 ]; then
    passed=1
  elif [ "$code" -eq "$skipped" ]; then
    skips=1
    printf 'the step "%s"\n' "$step_name" >>"$table.skipped"
  else
    failed=1
  fi
  [ ! -s "$step_dir/failures" ] || cat "$step_dir/failures" >>"$table.failed"
  rm -rf "$step_dir"
  word=ok
  [ "$passed" -ne 0 ] || word=skipped
  [ "$failed" -eq 0 ] || word=FAILED
  printf '%-7s %-46s %5d passed %4d failed %3d skipped %5d s\n' "$word" "$step_name" "$passed" "$failed" "$skips" "$seconds" >>"$table"
  printf -- '-- %s: %s (%d s)\n' "$step_name" "$word" "$seconds"
}

# side_by_side FIRST SECOND — runs two functions at once; the output of SECOND follows that of FIRST.
# A pipeline rather than `&`: background jobs ignore SIGINT, and so would the tests that they start.
side_by_side() {
  "$2" 2>&1 | {
    "$1" </dev/null
    cat
  }
}

# run_suites DIRECTORY ARGUMENT... — `meson test`, counting GoogleTest's cases one by one. For use in a step.
run_suites() {
  folder=$1
  shift
  log=$(printf 'testlog %s' "$step_name" | tr -cs 'a-zA-Z0-9' -)
  rm -f "$folder/meson-logs/$log-with_report.sh.json"
  code=0
  REPORTS=$step_dir meson test -C "$folder" --no-rebuild --print-errorlogs --no-stdsplit --logbase "$log" \
    --wrapper "$root/tools/lib/with_report.sh" "$@" || code=$?
  python3 tools/lib/count_cases.py "$folder/meson-logs/$log-with_report.sh.json" "$step_dir" >"$step_dir/cases"
  return "$code"
}

# Lists the checkout without its build directories and hidden files.
checkout_files() (
  cd "$root" && find . \( -path './build*' -o -name '.?*' \) -prune -o -print
)

# check_no_new_files LIST — fails, and names them, if the checkout has files that this output of checkout_files lacks.
check_no_new_files() {
  printf '%s\n' "$1" >"$step_dir/files"
  ! checkout_files | grep -vxFf "$step_dir/files"
}

# totals FIRST_ROW — prints `PASSED FAILED SKIPPED`, summed over the table from that row on.
totals() {
  awk -v first="$1" 'NR >= first { passed += $(NF - 7); failed += $(NF - 5); skips += $(NF - 3) }
    END { print passed + 0, failed + 0, skips + 0 }' "$table"
}

new_table() {
  mkdir -p "$gate_dir"
  table=$(mktemp "$gate_dir/table.XXXXXX") # its own: a test may call tools/dev while the gate runs
  trap 'rm -f "$table" "$table.skipped" "$table.failed"' EXIT
  steps_begun=$(date +%s)
}

# run_steps COMMAND... — calls functions that consist of steps, then prints the summary. Fails if a step failed.
# A COMMAND is a function's name, and any arguments after spaces.
# A caller that prints one summary for several runs names its table in DEV_TEST_TABLE.
run_steps() {
  callers_table=${DEV_TEST_TABLE-}
  unset DEV_TEST_TABLE
  table=$callers_table
  [ -n "$table" ] || new_table
  for steps in "$@"; do $steps; done
  if [ -z "$callers_table" ]; then
    print_summary
  elif grep -q '^FAILED' "$table"; then
    return 1
  fi
}

# Fails if a step failed.
print_summary() {
  for list in skipped failed; do
    [ -s "$table.$list" ] || continue
    printf '\n== %s\n' "$list"
    cat "$table.$list"
  done
  printf '\n== summary (%d s)\n' $(($(date +%s) - steps_begun))
  cat "$table"
  [ ! -s "$table.failed" ] || grep '^[^ ]' "$table.failed" # the names again, for a reader who sees only the end of the log
  totals 1 | awk '{ printf "\n%d passed, %d failed, %d skipped\n", $1, $2, $3; exit $2 != 0 }'
}
