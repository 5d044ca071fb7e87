# For each change: .ci/run on Linux, the short set and the main job on other systems, and the image.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: true

jobs:
  linux:
    uses: ./.github/workflows/ci-run.yml
    with:
      minutes: 60

  short:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run build
      - name: One broker, the package's functions, and three brokers
        run: node test/interop/systems/main-job-here.ts
      - run: npm test

  # level has no binary for this system, and without scripts none is compiled.
  windows-on-arm:
    runs-on: windows-11-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci --ignore-scripts
      - run: npm run build
      - run: node test/interop/systems/main-job-here.ts

  containers:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Both compose files become healthy, and serve the console
        run: |
          for file in compose.yaml compose.three.yaml; do
            docker compose -f "$file" up --build --wait
            curl --fail http://localhost:8080/api/topics
            docker compose -f "$file" down --volumes
          done
      - name: Alpine
        run: >-
          docker run --rm --init -v "$PWD:/source" -w /source node:26-alpine
          sh -c 'npm ci && npm run build && node test/interop/systems/main-job-here.ts'
