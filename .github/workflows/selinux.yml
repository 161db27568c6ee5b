name: selinux

# Runs the smoke test with the RPMs on AlmaLinux 9. The release workflow does not wait for it.
on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        runtime: [jvm, native]
    uses: ./.github/workflows/build.yml
    with:
      runtime: ${{ matrix.runtime }}

  test:
    needs: build
    # If one build has failed, the other package is still tested.
    if: ${{ !cancelled() }}
    strategy:
      fail-fast: false
      matrix:
        runtime: [jvm, native]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: ${{ matrix.runtime }}
          path: /tmp/release
      # etcd is built from source.
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: stable
          cache: false
      - run: sudo env "PATH=$PATH" bash packaging/tests/selinux.sh /tmp/release/*.rpm
