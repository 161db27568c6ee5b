name: release

on:
  push:
    tags: ['v*']

permissions: {}

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    # A binary that is linked on a newer distribution can need a newer glibc than the README states.
    container: debian:12
    steps:
      # Without git, the checkout is not a repository, which release.sh requires.
      - name: Install the tools
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends binutils ca-certificates curl gcc git libc6-dev maven \
              openjdk-17-jdk-headless python3 rpm unzip
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          . packaging/setup.sh
          version=$(pom_value version)
          [ "$GITHUB_REF_NAME" = "v$version" ] || die "the tag is $GITHUB_REF_NAME, but pom.xml has version $version"
      # release.sh refuses a JDK that lacks the latest security update.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
          check-latest: true
      # Maven uses JAVA_HOME, and the native build finds its JDK in /usr/lib/jvm.
      - name: Build
        run: |
          ln -s "$JAVA_HOME" /usr/lib/jvm/temurin-25
          JAVA_HOME=/usr/lib/jvm/java-17-openjdk-amd64 bash packaging/release.sh
      # release.sh checks only the JDK's libraries.
      - name: Check that glibc 2.34 is enough
        run: |
          . packaging/setup.sh
          glibc=$(dpkg-deb --field packaging/target/release/etcd-agent_*_amd64.deb Depends | grep -oP 'libc6 \(>= \K[0-9.]+')
          dpkg --compare-versions "$glibc" le 2.34 || die "the native package needs glibc $glibc"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: packaging/target/release/*
          if-no-files-found: error

  # A separate job, so that no code of the build runs with permission to write.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - name: Attach the files to the release
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
              gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes 'See CHANGELOG.md.'
          gh release upload "$GITHUB_REF_NAME" release/* --clobber
