# What has to pass before a change lands: the same script everywhere.
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - name: The toolchain that the workspace declares
        run: |
          rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt
          rustup default 1.95
      - name: Tools that are built
        uses: actions/cache@v4
        with:
          path: ~/.cargo/raftlab-tools
          key: cargo-${{ hashFiles('.ci/run') }}
      - run: .ci/run
