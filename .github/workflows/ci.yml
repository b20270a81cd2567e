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
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        # Every stage of .ci/run. Those of one job share a build.
        stages:
          - test
          - e2e
          - lint
          - determinism seeds browser
          - mutants
          - book
    env:
      CARGO_INCREMENTAL: "0"
    steps:
      - uses: actions/checkout@v7
      - name: The toolchain that the workspace declares
        run: |
          rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt
          rustup default 1.100
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Tools that are built
        uses: actions/cache@v6
        with:
          path: ~/.cargo/raftlab-tools
          key: cargo-${{ matrix.stages }}-${{ hashFiles('.ci/run') }}
      - name: Tools that are installed
        run: sudo apt-get update -qq && sudo apt-get install -y -qq gdb strace shellcheck mypy pyflakes3
      - run: .ci/run ${{ matrix.stages }}
  # What students and instructors run on a Mac. The sandbox there has only resource limits.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - name: The toolchain that the workspace declares
        run: |
          rustup toolchain install 1.100 --profile minimal --component clippy
          rustup default 1.100
      - name: The graded tests
        run: cargo test --locked
      - name: The runtime, with its watchdog
        run: |
          cargo test --locked -p labrt -p labrpc -p labgob -p labfs -p kvraft
          cargo test --locked -p labrt --test integration -- --ignored destructors:: scope::
      - name: Grading
        run: |
          cargo test --locked -p grade --lib --test run --test outputs -- --include-ignored
          cargo run --locked -p grade -- doctor
          cargo run --locked -p grade -- run . --tests 3A --allow-unconfined --out target/graded
          grep -E '^[^:]+: ([1-9][0-9]*) of \1 points' target/graded/*/feedback/report.txt
  # What students run on Windows.
  windows:
    runs-on: windows-2025
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal --component clippy --component rustfmt
      - run: rustup default 1.100
      - run: cargo test --locked
      - run: cargo test --locked -p labrt -p labrpc -p labgob -p labfs -p kvraft
      - run: "cargo test --locked -p labrt --test integration -- --ignored scope::"
      - run: cargo doctor
      - run: cargo learn ../my-labs --labs 3
      - run: cargo submit
        working-directory: ../my-labs
