name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  verify:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # Debian 13 packages JDK 25 and Chromium. The fault tests need root, network namespaces and mounts.
      image: debian:13
      options: --privileged --init
    steps:
      - name: Install Git
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/cache@v6
        with:
          path: /root/.m2/repository
          key: maven-${{ hashFiles('**/pom.xml') }}
          restore-keys: maven-
      - run: .ci/run
      - name: Save the test output
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-output
          path: |
            **/target/test-output
            **/target/*-reports

  # The client and the embedded store. Servers are supported only on Linux.
  libraries:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - name: Allow long paths
        run: git config --global core.longpaths true
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
          cache: maven
      - run: >-
          PATH=$(.ci/maven):$PATH mvn -B package -am -pl :flaredb-spring-boot-starter -Dsurefire.failIfNoSpecifiedTests=false
          -Dtest='io/flaredb/client/**/*Test,io/flaredb/embedded/**/*Test,io/flaredb/junit/*Test,io/flaredb/spring/*Test,!**/*$*'
