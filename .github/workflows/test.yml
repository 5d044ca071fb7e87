# For each change: .ci/run on Linux, the short set and the main job on other systems and versions of Node.js, and the image.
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
        include:
          - { os: macos-latest, node: 24 }
          - { os: windows-latest, node: 24 }
          - { os: ubuntu-latest, node: 20 }
          - { os: ubuntu-latest, node: 26 }
          - { os: ubuntu-24.04-arm, node: 24 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm run build
      - name: One broker, the package's functions, and three brokers
        run: node build/test/interop/systems/main-job-here.js
      - run: npm test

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
