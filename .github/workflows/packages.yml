# Checks every change. A tag is tested with the extended tier, then packaged and published.
# `tools/check workflows` runs the steps locally.
name: packages
on:
  pull_request:
  push:
    branches: [main]
    tags: ['*']
permissions: {contents: read}

jobs:
  check:
    runs-on: ubuntu-24.04
    # Tests create network namespaces and mount file systems. Detached servers need an init
    # process to reap them, and the simulator keeps its databases in /dev/shm.
    container: {image: 'debian:12', options: --privileged --init --shm-size=2g}
    timeout-minutes: 350
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        # The stage previous_release takes its tests from the history.
        with: {fetch-depth: 0}
      - run: git config --global --add safe.directory "$PWD"
      - if: github.ref_type == 'tag'
        run: .ci/check-tag "$GITHUB_REF_NAME"
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: tools/toolchain tests
      - if: github.ref_type != 'tag'
        run: .ci/run
      - if: github.ref_type == 'tag'
        run: tools/check extended tidy

  package:
    if: github.ref_type == 'tag'
    needs: check
    strategy:
      matrix:
        debian: [12, 13]
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    container: debian:${{ matrix.debian }}
    steps:
      # The image copies glibc and OpenSSL from here, so they must have their security updates.
      - run: apt-get update && apt-get upgrade -y && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: tools/toolchain
      - run: .ci/package
      - if: matrix.debian == 12 && matrix.machine == 'ubuntu-24.04'
        run: .ci/sources
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.machine }}-debian-${{ matrix.debian }}
          path: build/packages
          if-no-files-found: error

  release:
    needs: package
    runs-on: ubuntu-24.04
    permissions: {contents: write, packages: write}
    env:
      GH_TOKEN: ${{ github.token }}
      # The context does not name GitHub's container registry.
      REGISTRY: ghcr.io
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {path: build/packages, merge-multiple: true}
      - run: .ci/publish
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag build/packages/*
