# shellcheck shell=sh
# tools/lib/status.sh — records the result of each part of the full tier, for `tools/dev test --full --status`.
# Sourced by tools/dev after gate.sh.
#
# The records belong to the user, not to a checkout, so that every clone on the machine sees them. PART.passed holds a
# part's last pass. PART.failed holds its last run, if that did not pass. Each is one line: `COMMIT DATE SECONDS SKIPS`.
: "${root:?}"

status_dir=${XDG_STATE_HOME:-${HOME:-$root/build-gate}/.local/state}/quorate/full-tier

# The commit that is checked out, followed by -dirty if the files differ from it.
tested_commit() {
  commit=$(git -C "$root" rev-parse --short=12 HEAD 2>/dev/null) || commit=unknown
  [ -z "$(git -C "$root" status --porcelain 2>/dev/null)" ] || commit=$commit-dirty
  echo "$commit"
}

# run_part PART — runs its steps, inside run_steps, and records the result.
run_part() {
  part_commit=$(tested_commit)
  part_begun=$(date +%s)
  first_row=$(($(wc -l <"${table:?}") + 1))
  "part_$(printf '%s' "$1" | tr - _)"
  [ "$(tested_commit)" = "$part_commit" ] || part_commit=${part_commit%-dirty}-dirty
  # shellcheck disable=SC2046  # three numbers
  set -- "$1" $(totals "$first_row")
  result=passed
  [ "$3" -eq 0 ] || result=failed
  # A part that could not run one of its steps has neither passed nor failed.
  if [ "$result" = passed ] && tail -n "+$first_row" "$table" | grep -q '^skipped'; then return; fi
  { mkdir -p "$status_dir" && rm -f "$status_dir/$1.failed" &&
    echo "$part_commit $(date +%F) $(($(date +%s) - part_begun)) $4" >"$status_dir/$1.$result"; } ||
    echo "tools/dev: cannot record the result of $1 in $status_dir" >&2
}

# run_parts PART...
run_parts() {
  for part in "$@"; do
    shift
    set -- "$@" "run_part $part"
  done
  run_steps "$@"
}

# distance_from_head COMMIT
distance_from_head() {
  if ! git -C "$root" merge-base --is-ancestor "${1%-dirty}" HEAD 2>/dev/null; then
    echo 'not an ancestor of HEAD'
    return
  fi
  behind=$(git -C "$root" rev-list --count "${1%-dirty}..HEAD")
  if [ "$behind" -eq 0 ]; then echo HEAD; else echo "$behind behind HEAD"; fi
}

# print_status PART...
print_status() {
  printf '%-12s %-9s %s\n' part 'last run' 'last pass on this machine'
  for part in "$@"; do
    result='not run' last_pass=never
    if [ -s "$status_dir/$part.passed" ]; then
      read -r commit day seconds skips <"$status_dir/$part.passed"
      result=passed last_pass="$commit ($(distance_from_head "$commit")), $day, $seconds s, $skips skipped"
    fi
    if [ -s "$status_dir/$part.failed" ]; then
      read -r commit day _ <"$status_dir/$part.failed"
      result=FAILED last_pass="$last_pass; failed at $commit, $day"
    fi
    printf '%-12s %-9s %s\n' "$part" "$result" "$last_pass"
  done
}
