# Runs .ci/run on Linux, for the other workflows.
name: ci-run

on:
  workflow_call:
    inputs:
      arguments:
        type: string
        default: ""
      minutes:
        type: number
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade suites build the last release.
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
          cache: npm
      - if: inputs.arguments == '--release'
        uses: actions/checkout@v4
        with:
          repository: tulios/kafkajs
          ref: v2.2.4
          path: .work/kafkajs
          persist-credentials: false
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      # .ci/run installs the other tools. Mounts and network namespaces need root, and some tests start the program as
      # the user nobody.
      - env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: |
          chmod o+x "$HOME"
          sudo git config --system safe.directory '*'
          read -ra arguments <<< "$ARGUMENTS"
          sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" CI=true "MOLDAU_KAFKAJS_CLONE=$PWD/.work/kafkajs" \
            .ci/run "${arguments[@]}"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: results ${{ inputs.arguments }}
          path: .work/results
          include-hidden-files: true
