name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The test hosts need root on Debian. They are containers themselves, with their own mounts, networks and cgroups.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
      - run: bash .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: target/test/attempts
