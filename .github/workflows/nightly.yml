# Each night, the random tests with fresh seeds. A failure prints the command that repeats it. Each week, the full and the
# release set.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fresh-seeds:
    if: github.event.schedule != '17 3 * * 1'
    uses: ./.github/workflows/ci-run.yml
    with:
      arguments: simulator-long simulator-modes applications crashes-long kills fuzz
      minutes: 120

  sets:
    if: github.event.schedule != '17 2 * * *'
    strategy:
      fail-fast: false
      matrix:
        set: [full, release]
    uses: ./.github/workflows/ci-run.yml
    with:
      arguments: --${{ matrix.set }}
      minutes: 360
