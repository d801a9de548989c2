# Part of scripts/setup: the Python environment. All clones of a user share it, and build/venv is a link to it.
# It grows by the packages that are asked for. tests/requirements.txt fixes their versions.
# shellcheck shell=bash

requirements="$root/tests/requirements.txt"

install_python_packages() { # package...
    local environment key
    # Another interpreter or another version of any package makes a new environment.
    key="$({ python3 --version; cat "$requirements"; } | sha256sum | cut -c 1-16)"
    environment="$cache/python-$key"
    locked "$environment" complete_environment "$environment" "$@"
    if [[ "$(readlink "$root/build/venv")" != "$environment" ]]; then
        mkdir -p "$root/build"
        rm -rf "$root/build/venv"
        ln -s "$environment" "$root/build/venv"
    fi
}

# The file "installed" lists the packages whose installation has succeeded.
complete_environment() { # folder package...
    local folder="$1" package missing=()
    if [[ ! -e "$folder/installed" || ! -x "$folder/bin/python" ]]; then
        python3 -I -m venv --clear "$folder"
        touch "$folder/installed"
    fi
    for package in "${@:2}"; do
        grep -qxF "$package" "$folder/installed" || missing+=("$package")
    done
    ((${#missing[@]})) || return 0
    say "installing Python packages into $folder: ${missing[*]}"
    pip_install "$folder" --constraint "$requirements" "${missing[@]}" || fail "the Python packages could not be installed"
    printf '%s\n' "${missing[@]}" >>"$folder/installed"
}

# With -I pip does not count the packages on the user's PYTHONPATH as installed.
pip_install() { # environment argument...
    download pip "$1/bin/python" -I -m pip install --quiet --disable-pip-version-check --retries 5 "${@:2}"
}
