name: build

# Builds the files of one runtime, and uploads them as an artifact of that name.
on:
  workflow_call:
    inputs:
      runtime:
        description: jvm or native
        type: string
        required: true

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    # A binary that is linked on a newer distribution can need a newer glibc than the README states.
    container: debian:12
    steps:
      # Without git, the checkout is not a repository, which release.sh requires. The scripts install their other tools.
      - name: Install git and the JDK for Maven
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git openjdk-17-jdk-headless
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # release.sh refuses a JDK that lacks the latest security update.
      - if: inputs.runtime == 'native'
        uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: '25'
          check-latest: true
          set-default: false
      - if: inputs.runtime == 'native'
        name: Link the JDK where the native build finds it
        run: ln -s "$JAVA_HOME_25_X64" /usr/lib/jvm/temurin-25
      - name: Build
        timeout-minutes: 60
        env:
          RUNTIME: ${{ inputs.runtime }}
        run: bash packaging/release.sh "$RUNTIME" /tmp/release
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ inputs.runtime }}
          path: /tmp/release
          if-no-files-found: error
          overwrite: true
