# shellcheck shell=bash
# Lets a script skip work that it has already done on identical files.

declare -A seen_contents

# Succeeds if no earlier call had this label and the same files. The pattern selects paths within the folder.
is_new() { # LABEL FOLDER [PATTERN]
    local digest
    digest=$(cd "$2" && find . -type f -path "./${3:-*}" -exec cksum {} + | sort | git hash-object --stdin) || exit
    [[ -z ${seen_contents[$1 $digest]:-} ]] && seen_contents[$1 $digest]=1
}
