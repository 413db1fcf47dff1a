# Checks every change. A tag is tested with the extended tier, then packaged and published.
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
    timeout-minutes: 180
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD"
      - name: Refuse a tag that differs from the version
        if: github.ref_type == 'tag'
        run: |
          version=$(sed -n "s/^  version : '\(.*\)',$/\1/p" meson.build)
          if [ "${GITHUB_REF_NAME#v}" != "$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but meson.build has $version. Use the tag v$version." >&2
            exit 1
          fi
      - run: .ci/run
      - if: github.ref_type == 'tag'
        run: tools/check --extended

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
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD"
      # Under a name that stays: so the newest one has an address of its own.
      - run: cp "$(tools/package)" "topod-debian${{ matrix.debian }}-$(dpkg --print-architecture).deb"
      - run: cp build/release/topod-dbgsym_*.deb "topod-dbgsym-debian${{ matrix.debian }}-$(dpkg --print-architecture).deb"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.machine }}-debian-${{ matrix.debian }}
          path: topod-*.deb
          if-no-files-found: error

  release:
    needs: package
    runs-on: ubuntu-24.04
    permissions: {contents: write}
    steps:
      - uses: actions/download-artifact@v8
        with: {path: packages, merge-multiple: true}
      - run: sha256sum -- *.deb > SHA256SUMS
        working-directory: packages
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag packages/*
        env: {GH_TOKEN: '${{ github.token }}'}
