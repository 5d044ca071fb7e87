# The README's set-up and the tests on Linux, macOS and Windows, and the image. Each week, the full and release sets on Linux.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: [20, 24]
        include:
          - { os: ubuntu-latest, node: 26 }
          - { os: ubuntu-24.04-arm, node: 24 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm run lint
      - run: npm run build
      - name: One broker, the package's functions, and three brokers
        run: node build/test/interop/systems/main-job-here.js
      - run: npm test -- --long

  # level has no binary for this system, and without scripts none is compiled.
  windows-on-arm:
    runs-on: windows-11-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci --ignore-scripts
      - run: npm run build
      - run: node build/test/interop/systems/main-job-here.js

  containers:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - name: Both compose files become healthy, and serve the console
        run: |
          for file in compose.yaml compose.three.yaml; do
            docker compose -f "$file" up --build --wait
            curl --fail http://localhost:8080/api/topics
            docker compose -f "$file" down --volumes
          done
      - name: Alpine
        run: >-
          docker run --rm --init -v "$PWD:/source" -w /source node:24-alpine
          sh -c 'npm ci && npm run build && node build/test/interop/systems/main-job-here.js'

  full:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        set: [full, release]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade suites build the releases.
      - uses: actions/setup-node@v4
        with:
          node-version: 20
          cache: npm
      - uses: actions/checkout@v4
        with:
          repository: tulios/kafkajs
          ref: v2.2.4
          path: .work/kafkajs
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      # .ci/run installs the other tools, and fails if one is missing. Mounts and network namespaces need root, and
      # some tests start the program as the user nobody.
      - run: |
          chmod o+x "$HOME"
          sudo git config --system safe.directory '*'
          sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" CI=true "MOLDAU_KAFKAJS_CLONE=$PWD/.work/kafkajs" \
            .ci/run --${{ matrix.set }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ matrix.set }}
          path: .work/results
          include-hidden-files: true
