name: release

# Started by hand, this is a rehearsal: its files are in the artifact "release", and no release is created.
on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build-jvm:
    uses: ./.github/workflows/build.yml
    with:
      runtime: jvm

  build-native:
    uses: ./.github/workflows/build.yml
    with:
      runtime: native

  test-jvm:
    needs: build-jvm
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: jvm
          path: /tmp/release
      - run: sudo apt-get update -qq
      - run: sudo bash packaging/smoke-test.sh /tmp/release/*.deb
        timeout-minutes: 15

  # An update of the JDK can break the binary in ways that only show at run time.
  test-native:
    needs: build-native
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: native
          path: /tmp/release
      # Ubuntu's etcd is built with an old Go, whose TLS lacks the key exchange on which the binary has failed before.
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: stable
          cache: false
      - run: sudo apt-get update -qq
      - run: |
          . packaging/setup.sh
          etcd=$(etcd_directory 3.6)
          sudo bash packaging/smoke-test.sh /tmp/release/*.deb "$etcd"
        timeout-minutes: 15

  # A separate job, so that neither Maven nor the packages run with permission to write.
  # If a native job has failed, the run fails too, but the release still gets the JVM files.
  release:
    needs: [test-jvm, test-native]
    if: ${{ !cancelled() && needs.test-jvm.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write # to create the release
      id-token: write # to sign the attestation
      attestations: write # to store it
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: jvm
          path: /tmp/release
      - if: needs.test-native.result == 'success'
        uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: native
          path: /tmp/release
      - run: bash packaging/release.sh finish /tmp/release
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release
          path: /tmp/release
          overwrite: true
      - if: github.event_name == 'push'
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: bash packaging/release.sh draft /tmp/release
      # A private repository has attestations only with GitHub Enterprise Cloud.
      - if: ${{ !github.event.repository.private }}
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: /tmp/release/SHA256SUMS
