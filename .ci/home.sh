# shellcheck shell=bash
# Prints the folder of a lab's crate in the checkout that is the current directory, as `Root::locate` does.
home() { # CRATE
    if [[ -f labs/$1/Cargo.toml ]]; then echo "labs/$1"; else echo "$1"; fi
}
