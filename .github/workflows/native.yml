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
      - uses: actions/checkout@v5
      - name: Install the JDK for Maven
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates openjdk-17-jdk-headless
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
          check-latest: true
      # One scenario upgrades to etcd 3.6, which is built from source.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      # The native build finds its JDK in /usr/lib/jvm. With CI=true, which the runner sets, a skipped job fails.
      - name: Build the packages, and test the native one on hosts
        run: |
          ln -s "$JAVA_HOME" /usr/lib/jvm/temurin-25
          export JAVA_HOME=/usr/lib/jvm/java-17-openjdk-amd64
          bash packaging/test.sh --job debian
          bash packaging/test.sh --job package-lint
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: target/test/attempts
