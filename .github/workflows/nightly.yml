# Runs every stage of `tools/check --full`, with new seeds each night. No change waits for it.
name: nightly
on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:
permissions: {contents: read}

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs: {jobs: '${{ steps.list.outputs.jobs }}'}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v6
        with: {python-version-file: .python-version}
      - id: list
        run: echo "jobs=$(python3 tools/lib/check.py --nightly-jobs)" >> "$GITHUB_OUTPUT"
  full:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        stages: ${{ fromJSON(needs.plan.outputs.jobs) }}
    runs-on: ubuntu-24.04
    # Tests create network namespaces and mount file systems. Detached servers need an init
    # process to reap them, and the simulator keeps its databases in /dev/shm.
    container: {image: 'debian:12', options: --privileged --init --shm-size=2g}
    timeout-minutes: 350
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      # The stage upgrade builds the released versions from the history.
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: tools/toolchain tests
      - run: .ci/nightly ${{ matrix.stages }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ strategy.job-index }}
          path: |
            build/*/meson-logs/check*
            build/fuzz/tests/fuzz/*.corpus/crash-*
