#!/usr/bin/env bash
# Creates the pages that the browser tests open, in the given folder: for fresh failures of Labs 3 to 6, for stored
# recordings, for runs that pass, for a test that fails on purpose, for two runs side by side, for the
# variants of `variants.mjs`, and for a grading.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
mkdir -p "$1"
pages=$(cd "$1" && pwd)
mark=$pages/.browser-pages
if [[ $pages != "$root/target/timeline-pages" && ! -e $mark && -n $(ls -A "$pages") ]]; then
    echo "$pages has other files: use an empty folder" >&2
    exit 1
fi
touch "$mark"
rm -rf "$pages"/*.html "$pages/stored"
cd "$root"
cargo build --quiet --workspace --bin timeline --bin mutants
timeline() { "${CARGO_TARGET_DIR:-target}/debug/timeline" "$@"; }

# These mutants share one build with each other, and with `make smoke`.
"${CARGO_TARGET_DIR:-target}/debug/mutants" --only R50,R73,R80,R99,K05,S08,X15 smoke --timelines "$pages"

runs=harness/timeline/browser/runs
node harness/timeline/browser/variants.mjs "$pages"
mkdir "$pages/stored"
cp "$runs"/*.json "$pages/stored"
mv "$pages"/stored/{channel-deadlock,vote-lost-in-a-crash,lock-held-in-a-call,match-index,old-reply}.json "$pages"
for release in $(sed -n '1p;$p' staff/stored/order.txt); do
    tar -xzf "staff/stored/$release/runs.tar.gz" -C "$pages/stored" --wildcards '*.json' --transform "s|^\(\./\)\?|$release-|"
done
for run in "$pages"/{,stored/}*.json; do timeline "$run" --html "${run%.json}.html"; done
rm "$pages"/{,stored/}*.json

# The first test is that of figure-8.json, with the same seed and a correct server.
seed=0x46b3647
tests=(raft_3C::old_terms::copies_of_an_old_entry_commit_nothing raft_3A::many_elections raft_3C::figure_8_unreliable kvraft_4B::snapshot_size)
LAB_TRACE=always LAB_SEED=$seed cargo test --quiet --workspace --test lab -- --exact "${tests[@]}"
for test in "${tests[@]}"; do mv "${CARGO_TARGET_DIR:-target}/lab/${test//::/.}-$seed.html" "$pages/${test##*::}.html"; done
passed=$pages/${tests[0]##*::}.html
timeline compare "$runs/figure-8.json" "$passed" --html "$pages/compared.html"
rm "$passed"

if cargo test --quiet --workspace --test selftest -- recorder::fails_on_purpose --exact --ignored > "$pages/failed.txt" 2>&1; then
    echo 'the test that fails on purpose passed' >&2
    exit 1
fi
page=$(awk '$1 == "timeline" { sub(/^ *timeline +/, ""); print; exit }' "$pages/failed.txt")
mv "$page" "$pages/fails_on_purpose.html" || { cat "$pages/failed.txt"; exit 1; }

# An invented class, moved away from where it was merged, with real timelines.
cargo test --quiet --workspace --test commands -- page::every_report
rm -rf "$pages/grading"
mv "${CARGO_TARGET_DIR:-target}/tmp/page/graded" "$pages/grading"
find "$pages/grading" -path '*/feedback/*.html' -exec cp "$pages/deadlock.html" {} ';'
