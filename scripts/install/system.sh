# Part of scripts/demo, scripts/test and scripts/setup: chooses between Debian's packages, a container and conda-forge.
# It also runs in the bash 3.2 of macOS.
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

# Prints the path of micromamba, mamba or conda. Where one is a function of the user's shell, only a variable names it.
conda_program() {
    local name
    for name in micromamba mamba "${MAMBA_EXE:-}" conda "${CONDA_EXE:-}"; do
        ! type -P "$name" || return 0
    done
    return 1
}

# Never asks for a password.
may_become_root() {
    local answer
    [[ "$(id -u)" == 0 ]] || answer="$(LC_ALL=C sudo -nv 2>&1)" || [[ "$answer" == *"password is required"* ]]
}

an_engine_answers() { docker ps --quiet &>/dev/null || podman ps --quiet &>/dev/null; }
