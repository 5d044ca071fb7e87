# Looks up known vulnerabilities of the runtime dependencies. Most have exact versions, so users get their fixes only
# through a release.
name: audit

on:
  push:
    branches: [main]
    paths: [package.json, package-lock.json]
  pull_request:
    paths: [package.json, package-lock.json]
  schedule:
    - cron: "41 4 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # For the tag of the last release.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # The console's script contains two development dependencies, so these count too, if the severity is high.
      - name: This commit
        run: npm audit --package-lock-only --omit=dev && npm audit --package-lock-only --audit-level=high
      - name: The last release
        if: ${{ !cancelled() && github.event_name == 'schedule' }}
        run: |
          tag=$(git tag --list 'v*' --sort=-version:refname | grep -v -m 1 -e - || true)
          git checkout "${tag:-HEAD}" -- package.json package-lock.json
          npm audit --package-lock-only --omit=dev
