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
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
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
      # The image copies glibc and OpenSSL from here, so they must have their security updates.
      - run: apt-get update && apt-get upgrade -y && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$PWD"
      # Under a name that stays: so the newest one has an address of its own.
      - run: cp "$(tools/package)" "topod-debian${{ matrix.debian }}-$(dpkg --print-architecture).deb"
      - run: cp build/release/topod-dbgsym_*.deb "topod-dbgsym-debian${{ matrix.debian }}-$(dpkg --print-architecture).deb"
      # Debian 12 has the older glibc, so its binaries run on more distributions.
      - name: Build the tarball and the image
        if: matrix.debian == 12
        run: |
          architecture=$(dpkg --print-architecture)
          cp "$(tools/package --tarball)" "topod-linux-$architecture.tar.gz"
          cp "$(tools/package --image)" "topod-linux-$architecture.oci.tar"
      - name: Run both on this architecture
        if: matrix.debian == 12
        run: |
          mkdir unpacked layout
          tar -C unpacked --strip-components=1 -xf topod-linux-*.tar.gz
          unpacked/bin/topoctl init --address 127.0.0.1 > /dev/null
          topoctl put /hello world
          tar -C layout -xf topod-linux-*.oci.tar
          umoci raw unpack --image "layout:${GITHUB_REF_NAME#v}" root
          chroot root topod --version
      - name: Download the source that the licences require
        if: matrix.debian == 12 && matrix.machine == 'ubuntu-24.04'
        run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
          mkdir sources
          (cd sources && xargs apt-get source --download-only) < root/usr/share/doc/topod/third-party/SOURCES
          tar -cf topod-third-party-sources.tar sources
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.machine }}-debian-${{ matrix.debian }}
          path: topod-*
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
        with: {path: packages, merge-multiple: true}
      - name: Publish one image for both architectures
        run: |
          version=${GITHUB_REF_NAME#v}
          podman login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<< "$GH_TOKEN"
          podman manifest create topod
          for archive in packages/*.oci.tar; do podman manifest add topod "oci-archive:$archive"; done
          podman manifest push --all topod "docker://$REGISTRY/${GITHUB_REPOSITORY,,}:$version"
      - name: Publish the chart, which names that image
        run: |
          IMAGE=$REGISTRY/${GITHUB_REPOSITORY,,} \
            yq --inplace '.image.repository = strenv(IMAGE)' conf/kubernetes/chart/values.yaml
          helm package conf/kubernetes/chart --destination packages
          helm registry login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<< "$GH_TOKEN"
          helm push packages/topod-*.tgz "oci://$REGISTRY/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - run: sha256sum -- topod-* > SHA256SUMS
        working-directory: packages
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag packages/*
