# shellcheck shell=bash
# Functions with which .ci/run runs the README's commands as they are written, and checks that it has missed none.

readme_ran=$PWD/target/readme-ran.txt
mkdir -p target
: > "$readme_ran"

readme() { # COMMAND...
    echo "$*" >> "$readme_ran"
    "$@"
}

readme_all_have_run() {
    local commands
    # The student suite types the learner's commands.
    grep -oE '"make [^"]*"' staff/selftest/e2e/student.rs | tr -d '"' >> "$readme_ran"
    # The stages test and e2e each run one half of the first. The release run has the second.
    printf '%s\n' 'make e2e' 'make example' >> "$readme_ran"
    # shellcheck disable=SC2016 # the backticks are those of Markdown
    commands=$(grep -oE '(^|`)(cargo|make) [^`#]*[^`# ]' README.md | tr -d '`' | sort -u)
    if grep -vxFf "$readme_ran" <<< "$commands"; then
        echo 'CI has not run these commands of the README'
        return 1
    fi
}

# Waits until the cluster has a leader, and stops it.
readme_cluster() (
    rm -f target/cluster.log
    set -m # a process group
    readme make cluster < /dev/null > target/cluster.log 2>&1 &
    cluster=$! deadline=$((SECONDS + 600))
    trap 'cat target/cluster.log; kill -- "-$cluster"' EXIT
    until grep -qsE '^S[0-9].* lead' target/cluster.log; do
        kill -0 "$cluster" && ((SECONDS < deadline)) || exit
        sleep 1
    done
)
