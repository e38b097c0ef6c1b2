name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  mutations:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:13 # see ci.yml
      options: --init --shm-size 4g
    steps:
      - name: Install the build tools
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates git maven openjdk-25-jdk-headless
      - uses: actions/checkout@v7
      - run: .ci/maven >>"$GITHUB_PATH"
      - name: Check that the simulation finds every known bug
        run: |
          git config --global --add safe.directory "$PWD"
          scripts/mutate.sh --seed "${GITHUB_RUN_ID}000" --minutes 60
  disturbed:
    strategy:
      fail-fast: false
      matrix:
        disturbance: [one-core, busy, pauses]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:13 # see ci.yml
      options: --privileged --init
    steps:
      - name: Install the programs that the default tests need
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates gcc git libc6-dev maven \
              openjdk-25-jdk-headless openssl procps
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: .ci/maven >>"$GITHUB_PATH"
      - run: scripts/test.sh --disturb ${{ matrix.disturbance }} --runs 3
      - name: Save the test output
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-runs-${{ matrix.disturbance }}
          path: target/test-runs

  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 280
    container:
      image: debian:13 # see ci.yml
      options: --privileged --init
    steps:
      - name: Install the programs that only the full tier needs
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends binutils ca-certificates curl git jq maven openjdk-25-jdk \
              patroni postgresql prometheus promtool protobuf-compiler python3-etcd python3-grpcio python3-protobuf
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # RollingUpgradeIT builds the previous release
          persist-credentials: false
      - run: .ci/maven >>"$GITHUB_PATH"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: kubernetes
        uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: kubernetes
          create-args: kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4.2
          init-shell: none
      - name: Put Kubernetes and Helm on the path
        shell: bash
        run: ln -s "${{ steps.kubernetes.outputs.environment-path }}"/bin/{kube*,helm} /usr/local/bin/
      - id: seaweedfs
        uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: seaweedfs
          create-args: seaweedfs=4.18
          init-shell: none
      - name: Put SeaweedFS on the path
        run: ln -s "${{ steps.seaweedfs.outputs.environment-path }}"/bin/weed /usr/local/bin/
      - run: .ci/run -Pfull
      - name: Build and check a release
        if: ${{ !cancelled() }}
        run: |
          git config --global --add safe.directory "$PWD"
          scripts/release.sh
          scripts/verify-release.sh
      - name: Run the torture test with a new seed
        if: ${{ !cancelled() }}
        run: scripts/torture.sh --seed "$GITHUB_RUN_ID" --minutes 20 --report target/torture
      - name: Simulate new seeds
        if: ${{ !cancelled() }}
        run: |
          scripts/simulate.sh --seed "${GITHUB_RUN_ID}000" --minutes 30
          mvn -B -ntp -pl :rdb-kv -am test -Dtest=StateMachineSimulationTest -Dsurefire.failIfNoSpecifiedTests=false \
              -Dflaredb.simulation.seed="${GITHUB_RUN_ID}000" -Dflaredb.simulation.seeds=50
      - name: Save the test output
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-output
          path: |
            **/target/test-output
            **/target/*-reports
            **/target/torture
