# shellcheck shell=sh
# tools/lib/status.sh — records the result of each part of the full tier, for `tools/dev test --full --status`.
# Sourced by tools/dev after gate.sh.
#
# The records belong to the user, not to a checkout, so that every clone on the machine sees them. PART.passed holds a
# part's last pass. PART.failed holds its last run, if that did not pass. Each is one line: `COMMIT DATE SECONDS SKIPS`.
# `--record` copies passes into the git history, as trailers of an empty commit, so that other machines see them too.
: "${root:?}"

status_dir=${XDG_STATE_HOME:-${HOME:-$root/build-gate}/.local/state}/quorate/full-tier
pass_trailer=Full-Tier-Passed # followed by `: PART COMMIT DATE SECONDS SKIPS`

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

# recorded_passes PART — the latest ones in the history of HEAD, one per line.
recorded_passes() {
  git -C "$root" log -20 --format=%B --grep="^$pass_trailer: $1 " 2>/dev/null | sed -n "s/^$pass_trailer: $1 //p"
}

# last_pass PART — of the recorded passes and this machine's, the closest to HEAD. If none is of an ancestor, this machine's.
last_pass() {
  own=$(cat "$status_dir/$1.passed" 2>/dev/null) || own=
  closest=$({ recorded_passes "$1" && echo "$own"; } | while read -r pass; do
    ! behind=$(changes_since "${pass%% *}") || echo "$behind $pass"
  done | sort -s -n -k 1,1 | sed -n '1s/^[0-9]* //p')
  echo "${closest:-$own}"
}

# print_status PART...
print_status() {
  printf '%-12s %-9s %s\n' part 'last run' 'last pass'
  for part in "$@"; do
    result='not run' text=never
    read -r commit day seconds skips <<RECORD
$(last_pass "$part")
RECORD
    [ -z "$commit" ] || result=passed text="$commit ($(distance_from_head "$commit")), $day, $seconds s, $skips skipped"
    if [ -s "$status_dir/$part.failed" ]; then
      read -r commit day _ <"$status_dir/$part.failed"
      result=FAILED text="$text; failed at $commit, $day"
    fi
    printf '%-12s %-9s %s\n' "$part" "$result" "$text"
  done
}

# record_passes PART... — commits those of this machine's passes that are of a clean checkout, newer than the recorded ones, and
# not followed by a failure. Staged changes stay out of the commit.
record_passes() {
  trailers=$(
    for part in "$@"; do
      pass=$(last_pass "$part")
      case $pass in '' | *-dirty\ *) continue ;; esac
      ! recorded_passes "$part" | grep -qxF "$pass" || continue
      [ ! -e "$status_dir/$part.failed" ] || continue
      changes_since "${pass%% *}" >/dev/null || continue
      echo "$pass_trailer: $part $pass"
    done
  )
  if [ -z "$trailers" ]; then
    echo 'tools/dev: no new pass of a clean checkout to record' >&2
    return
  fi
  git -C "$root" commit --quiet --allow-empty --only -m 'Record passes of the full test tier' \
    -m 'With these trailers, "tools/dev test --full --status" shows them in every clone.' -m "$trailers"
  printf '%s\n' "$trailers"
}
