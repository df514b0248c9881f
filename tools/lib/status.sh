# shellcheck shell=sh
# tools/lib/status.sh — records the result of each part of the test tiers, for `tools/dev test --full --status`.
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
  part_number=$((part_number + 1))
  [ "$part_count" -eq 1 ] || announce "tools/dev: part $part_number of $part_count, $1," "$1"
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
  part_count=$# part_number=0
  for part in "$@"; do
    shift
    set -- "$@" "run_part $part"
  done
  run_steps "$@"
}

# changes_since COMMIT — prints the number of later commits that change files. Fails unless COMMIT is HEAD or an ancestor.
changes_since() {
  git -C "$root" merge-base --is-ancestor "${1%-dirty}" HEAD 2>/dev/null &&
    git -C "$root" rev-list --count "${1%-dirty}..HEAD" -- .
}

# distance_from_head COMMIT
distance_from_head() {
  if ! behind=$(changes_since "$1"); then
    echo 'not an ancestor of HEAD'
  elif [ "$behind" -eq 0 ]; then
    echo HEAD
  else
    echo "$behind behind HEAD"
  fi
}

# last_checked_commit PART — the ancestor at which it last passed, or else the parent of HEAD, or else HEAD.
last_checked_commit() {
  for commit in "$(cut -d ' ' -f 1 "$status_dir/$1.passed" 2>/dev/null)" HEAD~1 HEAD; do
    ! changes_since "$commit" >/dev/null || break
  done
  echo "${commit%-dirty}"
}

# print_status PART...
print_status() {
  printf '%-17s %-9s %s\n' part 'last run' 'last pass'
  for part in "$@"; do
    result='not run' text=never
    if [ -s "$status_dir/$part.passed" ]; then
      read -r commit day seconds skips <"$status_dir/$part.passed"
      result=passed text="$commit ($(distance_from_head "$commit")), $day, $seconds s, $skips skipped"
    fi
    if [ -s "$status_dir/$part.failed" ]; then
      read -r commit day _ <"$status_dir/$part.failed"
      result=FAILED text="$text; failed at $commit, $day"
    fi
    printf '%-17s %-9s %s\n' "$part" "$result" "$text"
  done
}
