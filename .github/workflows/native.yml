name: native

# The native package takes too long to build for every change. It also contains its JDK, which changes by itself.
on:
  schedule:
    - cron: '23 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  native:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The test hosts are containers themselves, with their own mounts, networks and cgroups.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Install the JDK for Maven
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates openjdk-17-jdk-headless
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: '25'
          check-latest: true
          set-default: false
      - name: Link the JDK where the native build finds it
        run: ln -s "$JAVA_HOME_25_X64" /usr/lib/jvm/temurin-25
      # One scenario upgrades to etcd 3.6, which is built from source.
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: stable
          cache: false
      # With CI=true, which the runner sets, a skipped job fails.
      - name: Build the packages, and test the native one on hosts
        run: |
          bash packaging/test.sh --job debian
          bash packaging/test.sh --job package-lint
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs
          path: target/test/attempts
