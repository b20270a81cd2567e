# Runs every graded test on 1,000 seeds on GitHub Actions, divided into 8 shards. The summary of the workflow run shows
# the merged table. Copy this file to .github/workflows/sweep.yml.
name: sweep
on:
  workflow_dispatch:
    inputs:
      runs:
        description: seeds of each test
        default: "1000"
permissions:
  contents: read
jobs:
  sweep:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8]
    env:
      # The index of this shard, from 0, and the number of shards.
      GRADE_SHARD_INDEX: ${{ strategy.job-index }}
      GRADE_SHARD_COUNT: ${{ strategy.job-total }}
      RUNS: ${{ inputs.runs }}
    steps:
      - uses: actions/checkout@v7
      # Exit status 1 means that tests failed. The last job counts these failures.
      - run: cargo run --locked -p grade -- sweep --runs "$RUNS" --out sweep.json || test $? -eq 1
      - uses: actions/upload-artifact@v7
        with:
          name: sweep-${{ matrix.part }}
          path: sweep.json
  merge:
    needs: sweep
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: parts
      - run: |
          set -o pipefail
          { echo '```text'; cargo run --locked -q -p grade -- merge parts/*/sweep.json --out sweep.json || true; echo '```'; } \
            | tee -a "$GITHUB_STEP_SUMMARY"
          jq -e '[.tests[].failures] | add == 0' sweep.json
