# A template for the test tiers on GitHub Actions. It does nothing until you copy it to
# .github/workflows/test.yml.
#
# A change then runs the gate. The nightly run gives each part of every tier, the soak tier included, a machine of its own.
# The containers are privileged because tests create network namespaces and mounts; --init reaps the nodes that they kill.
name: test
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

jobs:
  gate:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update -qq && apt-get install -qq -y git ca-certificates bzip2
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: tools/ci/install_toolchain.sh
      - uses: actions/cache@v6
        with:
          path: ~/.cache # ccache and the results of clang-tidy
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        part: [gate, nodes, disk-faults, bare-debian,
               simulations, package, operations, libraries, applications, etcd, kubernetes, patroni, rabbitmq, slurm,
               upgrade, sanitizers, determinism, nodes-asan, nodes-tsan, mutants,
               simulations-soak, beyond, package-soak, operations-soak, applications-soak, etcd-soak, kubernetes-soak,
               sanitizers-soak, nodes-tsan-soak, models-soak, non-unity, mutants-soak]
    steps:
      - run: apt-get update -qq && apt-get install -qq -y git ca-certificates bzip2
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: tools/ci/install_toolchain.sh
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          tools/dev test --full ${{ matrix.part }}
