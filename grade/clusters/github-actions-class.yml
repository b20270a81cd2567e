# Grades a class on GitHub Actions, divided into 8 shards. This file is valid by the schema, but has not been run.
#
# Copy it to .github/workflows/class.yml in a private repository: the artifacts contain the grades and the secret. The
# branch `submissions` has the students' work, and the repository's secret GRADE_SECRET decides the seeds.
name: class
on: workflow_dispatch
permissions:
  contents: read
jobs:
  grade:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8]
    env:
      GRADE_SHARD_INDEX: ${{ strategy.job-index }}
      GRADE_SHARD_COUNT: ${{ strategy.job-total }}
    steps:
      - uses: actions/checkout@v7
        with: { path: raftlab, persist-credentials: false }
      - uses: actions/checkout@v7
        with: { path: submissions, ref: submissions, persist-credentials: false }
      - run: printenv SECRET > secret
        env:
          SECRET: ${{ secrets.GRADE_SECRET }}
      # --quiet keeps students' text out of the log. Status 1 means that a grade is not final; the last job reports that.
      - working-directory: raftlab
        run: >-
          cargo run --locked -p grade -- run ../submissions/* --secret-file ../secret --quiet
          --build ../build --out ../shard || test $? -eq 1
      - uses: actions/upload-artifact@v7
        with: { name: "shard-${{ matrix.part }}", path: shard }
  merge:
    needs: grade
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: { path: shards, pattern: "shard-*" }
      - run: cargo run --locked -p grade -- merge shards/* --out graded
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: graded, path: graded }
