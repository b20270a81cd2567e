#!/usr/bin/env bash
# Runs once, when the image is built, as root and with a network: installs a compiler, and builds the grader and
# everything that is the same for all submissions.
set -euo pipefail
. "${AUTOGRADER_ROOT:-/autograder}/source/environment"

if ! command -v cc > /dev/null || ! command -v curl > /dev/null; then
    if command -v apt-get > /dev/null; then
        apt-get update
        apt-get install -y --no-install-recommends ca-certificates curl gcc libc6-dev
    else
        # Fedora and Rocky. Naming the file accepts the curl-minimal that their images come with.
        dnf install -y ca-certificates /usr/bin/curl gcc glibc-devel
    fi
fi
if ! rustc --version 2> /dev/null | grep -q "^rustc ${rust%.*}\."; then
    curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs |
        sh -s -- -y --no-modify-path --profile minimal --default-toolchain "$rust"
fi

# No network from here on. One job at a time, because the compiler needs much memory.
mkdir -p "$CARGO_HOME"
rm -rf "$CARGO_HOME/vendor"
mv "$root/source/vendor" "$CARGO_HOME/vendor"
cat > "$CARGO_HOME/config.toml" << CONFIG
[build]
jobs = 1
[net]
offline = true
[source.crates-io]
replace-with = "vendored"
[source.vendored]
directory = "$CARGO_HOME/vendor"
CONFIG

# Only root may read tests, policy and results.
mkdir -p "$root/results"
chmod -R o= "$root/source" "$root/results"

cd "$root/source/workspace"
CARGO_TARGET_DIR=$root/grader cargo build --quiet --locked --release -p grade
# Grading the hand-out builds everything that submissions share. It is the staff's own code, so any machine will do.
"$root/grader/release/grade" run "$root/source/workspace" --root "$root/source/workspace" \
    --build "$root/build" --out "$root/warm" --allow-unconfined --tests "$(cat "$root/source/first-part")"
rm -rf "$root/warm"
