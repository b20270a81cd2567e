# The checks that are too slow for .ci/run, or that depend on the date. They must pass before a release.
name: Slow checks
on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
permissions:
  contents: read
env:
  RUSTUP_TOOLCHAIN: "1.95"
jobs:
  sharded:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        target: [mutants, truth, false-positives]
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install 1.95 --profile minimal
      - run: make ${{ matrix.target }} SHARD=${{ matrix.shard }}/8
  whole:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command:
          - make soak
          - make sweep RUNS=30 ONLY="1A 1B 2A 2B 3A 3B 3C 3D 4A 4B 4C 4D 5A 5B 5C 6A 6B 6C 6D"
          - make determinism
          - make released-solution
          - .ci/newest-rust
          - make attacks
          - make newcomer
          - make packages
          - make book-test
          - make other-systems
          - make dead-faults
          - make record-release COMMIT=HEAD
          - .ci/gradescope
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq gdb strace redis-tools
      - name: Run as root, which the full sandbox and the emulators' installation need
        run: sudo --preserve-env env "PATH=$PATH" ${{ matrix.command }}
