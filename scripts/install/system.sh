# Part of scripts/demo and scripts/test: decides whether they need a container. It also runs in the bash 3.2 of macOS.
# shellcheck shell=bash

is_supported_debian() { # os-release
    # shellcheck disable=SC1090
    [[ -r "$1" ]] && (ID='' VERSION_ID='' && source "$1" && [[ "$ID $VERSION_ID" == debian\ 1[23] ]])
}

runs_without_container() {
    case "${CONCORDAT_ENGINE:-}" in
        none) true ;;
        "") [[ "$(uname -s)" == Linux ]] && is_supported_debian /etc/os-release ;;
        *) false ;;
    esac
}
