# The stages of `.ci/run release`, at full size.
name: Slow checks
on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
permissions:
  contents: read
env:
  RUSTUP_TOOLCHAIN: "1.100"
  FULL: "yes"
jobs:
  sharded:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        stage:
          - all-mutants
          - truth
          - false-positives
          - fairness
          - compare
          - services
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal
      - run: SHARD=${{ matrix.shard }}/8 .ci/run ${{ matrix.stage }}
  whole:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        stage:
          - soak
          - sweep
          - third-party
          - same-runs
          - all-solutions
          - full-marks
          - dead-faults
          - book-commands
          - attacks
          - class-trials
          - real-clients
          - ext4
          - growth
          - handout
          - newcomer
          - examples
          - install
          - newest-rust
          - macos
          - macos-link
          - wine
          - wine-traces
          - mingw-traces
          - arm-traces
          - fixtures
          - gradescope
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt
      - if: startsWith(matrix.stage, 'wine')
        name: micromamba, which downloads Microsoft's runtime
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Run as root, which the full sandbox and the installation of tools need
        run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.stage }}
