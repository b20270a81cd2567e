#!/usr/bin/env bash
# Grades one submission. PrairieLearn runs this as /grade/tests/run.sh, and reads the results only if it exits with 0.
set -euo pipefail
settings=$(cd "$(dirname "$0")" && pwd)
job=$(dirname "$settings")
# shellcheck source=SCRIPTDIR/../../../scripts/environment
. "${AUTOGRADER_ROOT:-/autograder}/source/environment"

# Only root may read the secret and the hidden tests.
chmod -R o= "$settings"

# The image has the hand-out of the course. Make it the workspace of this question.
cd "$root/source/workspace"
cp -R "$settings/workspace/." .
present() { find . -type f -printf '%P\n' | LC_ALL=C sort; }
present | LC_ALL=C comm -23 - "$settings/files" | xargs -r -d '\n' rm --
find . -type d -empty -delete
if ! present | cmp -s - "$settings/files"; then
    echo 'the image lacks files that this question needs: build and push it again' >&2
    exit 1
fi
cd "$job"

grade "$settings" "$job/student" --prairielearn "$job/results/results.json"
