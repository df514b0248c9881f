# A template for a sharded simulation suite on GitHub Actions. It does nothing until you copy it to
# .github/workflows/simulate.yml.
#
# The simulator is built once and shared by all shards, with its libraries, so all jobs need the same Debian release.
# A push or pull request derives its seeds from the commit. The scheduled run draws random seeds and adds
# scenarios/nightly. The job "build" and the summary show the seeds and scenarios.
# The job "merge" gives the verdict: a shard that finds a failure still succeeds.
name: simulate
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

env:
  SHARDS: "4" # must match the matrix below
  QUORATE_SIM: program/quorate-sim

jobs:
  build:
    runs-on: ubuntu-latest
    container: debian:12
    outputs:
      first_seed: ${{ steps.plan.outputs.first_seed }}
      seeds: ${{ steps.plan.outputs.seeds }}
      scenarios: ${{ steps.plan.outputs.scenarios }}
    steps:
      - run: apt-get update -qq && apt-get install -qq -y git ca-certificates bzip2
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: tools/ci/install_gcc.sh ~/gcc-16
      - name: Plan
        id: plan
        env:
          EVENT: ${{ github.event_name }}
          COMMIT: ${{ github.event.pull_request.head.sha || github.sha }}
        run: |
          case $EVENT in
            schedule | workflow_dispatch)
              first_seed=$(tools/ci/seed_of_commit.sh --fresh) seeds=100000
              scenarios='scenarios/smoke scenarios/nightly'
              ;;
            *)
              first_seed=$(tools/ci/seed_of_commit.sh "$COMMIT") seeds=4000
              scenarios=scenarios/smoke
              ;;
          esac
          printf '%s\n' "first_seed=$first_seed" "seeds=$seeds" "scenarios=$scenarios" >>"$GITHUB_OUTPUT"
          echo "$seeds seeds from $first_seed: $scenarios" | tee -a "$GITHUB_STEP_SUMMARY"
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          CXX=~/gcc-16/bin/g++ tools/dev build sim/quorate-sim
          tools/ci/bundle.sh build/sim/quorate-sim program
      - uses: actions/upload-artifact@v7
        with:
          name: program
          path: program

  shard:
    needs: build
    runs-on: ubuntu-latest
    container: debian:12
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3]
    steps:
      - run: apt-get update -qq && apt-get install -qq -y git ca-certificates
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: program
          path: program
      - name: Run
        env:
          LD_LIBRARY_PATH: program
          SHARD: ${{ matrix.shard }}
          SEEDS: ${{ needs.build.outputs.seeds }}
          FIRST_SEED: ${{ needs.build.outputs.first_seed }}
          SCENARIOS: ${{ needs.build.outputs.scenarios }}
        run: |
          chmod +x "$QUORATE_SIM"
          # shellcheck disable=SC2086  # a list of words
          tools/ci/shard.sh "$SHARD" "$SHARDS" "$SEEDS" "$FIRST_SEED" results $SCENARIOS
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: results

  merge:
    needs: [build, shard]
    if: always() && needs.build.result == 'success'
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update -qq && apt-get install -qq -y git ca-certificates
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: program
          path: program
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: results
          merge-multiple: true
      - name: Merge
        env:
          LD_LIBRARY_PATH: program
        run: |
          chmod +x "$QUORATE_SIM"
          tools/ci/merge.sh results
      - name: Summary
        if: always()
        run: |
          if [ -f results/report.txt ]; then
            { echo '```'; cat results/report.txt; echo '```'; } >>"$GITHUB_STEP_SUMMARY"
          fi
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: suite
          path: results
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: pages
          path: results/out-*/*/report.html
          if-no-files-found: ignore
