#!/usr/bin/env bash
# Grades one submission. PrairieLearn runs this as /grade/tests/run.sh, and reads the results only if it exits with 0.
set -euo pipefail
settings=$(cd "$(dirname "$0")" && pwd)
job=$(dirname "$settings")
# shellcheck source=SCRIPTDIR/../../../scripts/environment
. "${AUTOGRADER_ROOT:-/autograder}/source/environment"

# Tests run as other users, who must not read the secret even where the kernel has no Landlock.
chmod -R o= "$settings"
if [ -d "$settings/workspace" ]; then cp -R "$settings/workspace/." "$root/source/workspace"; fi

grade "$settings" "$job/student" --prairielearn "$job/results/results.json"
