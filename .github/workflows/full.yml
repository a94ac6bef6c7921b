# The parts of `npm run test:full`, each with a fresh seed. `containers` is left out, because it needs a privileged host,
# and `system`, because all these parts use Debian's servers.
name: Full tests

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [fast, integration, features, adapters, interfaces, clusters, chaos, packaging]
    container:
      image: python:3.15-bookworm
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.part == 'packaging'
        uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - if: matrix.part == 'packaging'
        uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.0
      - if: matrix.part == 'packaging'
        uses: actions/setup-go@v5
        with:
          go-version-file: examples/amqp/go/go.mod
          cache: false
      - if: matrix.part == 'packaging'
        uses: azure/setup-helm@v4
      - run: npm run test:full -- ${{ matrix.part }}
