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
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade suites build the last release.
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - if: inputs.arguments == '--release'
        uses: actions/checkout@v7
        with:
          repository: tulios/kafkajs
          ref: v2.2.4
          path: .work/kafkajs
          persist-credentials: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v3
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
        uses: actions/upload-artifact@v7
        with:
          name: results ${{ inputs.arguments }}
          path: .work/results
          include-hidden-files: true
