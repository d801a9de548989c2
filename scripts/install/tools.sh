# Part of scripts/setup: MySQL and other tools that Debian lacks, and the environments of scripts/conda-forge.
# They are installed into the user's cache, and $links gets a link to each program.
# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/setup sets root, cache and links

has_micromamba() { command -v micromamba >/dev/null; }

# Without micromamba the tests of MySQL cannot run. scripts/needs.py reports that.
install_mysql() {
    if [[ -z "${CONCORDAT_MYSQL:-}" ]] && { has_micromamba || [[ -e "$cache/mysql-8.4.complete" ]]; }; then
        install_once mysql-8.4 from_conda_forge mysql-server=8.4
        link mysql-8.4 mysqld=bin/mysqld
    fi
}

# The oldest PostgreSQL that the manual promises. Debian has only one version.
install_old_postgres() {
    if has_micromamba || [[ -e "$cache/postgres-13.complete" ]]; then
        install_once postgres-13 from_conda_forge postgresql=13
        link postgres-13 old-postgres=bin/postgres
    fi
}

install_helm() {
    if has_micromamba; then
        install_once helm-3.19 from_conda_forge kubernetes-helm=3.19
    else
        install_once helm-3.19 from_go_module helm.sh/helm/v3/cmd/helm@v3.19.0
    fi
    link helm-3.19 helm=bin/helm
}

# For scripts/reference. Doxygen comes from Debian, Javadoc from Maven, and `go doc` with Go.
install_reference_tools() {
    install_once pdoc-16.0.0 from_pypi pdoc==16.0.0
    install_once typedoc-0.28.20-node-26 from_npm 'typedoc@0.28.20 typescript@6.0.3 @types/node@26.6.13' # it cannot use TypeScript 7
    ln -sfn "$cache/pdoc-16.0.0" "$root/build/tools/pdoc"
    ln -sfn "$cache/typedoc-0.28.20-node-26/node_modules" "$root/build/tools/typedoc"
}

# For scripts/manual. The site bundles Mermaid's small build. The full package brings the licences of the libraries in it.
install_site_tools() {
    install_once sphinx-9.2.0 from_pypi 'sphinx==9.2.0 myst-parser==5.2.1 furo==2025.12.19'
    install_once mermaid-12.4.0 from_npm '@mermaid-js/tiny@12.4.0 mermaid@12.4.0'
    ln -sfn "$cache/sphinx-9.2.0" "$root/build/tools/sphinx"
    ln -sfn "$cache/mermaid-12.4.0/node_modules" "$root/build/tools/mermaid"
}

install_once() { # name source package
    locked "$cache/$1" install_unless_complete "$cache/$1" "$2" "$3"
}

install_unless_complete() { # folder source package
    [[ ! -e "$1.complete" || ! -d "$1" ]] || return 0
    say "installing $3 into $1"
    rm -rf "$1" "$1.complete"
    "$2" "$1" "$3" || fail "$3 could not be installed"
    touch "$1.complete"
}

# Installs an environment of conda-forge.txt, and prints its folder. Another list of packages makes a new environment.
install_conda_environment() { # name
    local wanted name
    wanted="$(sed -n "s/^$1  *//p" "$root/scripts/install/conda-forge.txt" | paste -s -d ' ')"
    [[ -n "$wanted" ]] || fail "scripts/install/conda-forge.txt has no environment '$1'"
    name="conda-$1-$(sha256sum <<<"$wanted" | cut -c 1-8)"
    [[ "$(id -u)" != 0 ]] || cache=/var/cache/concordat # PostgreSQL runs as another user, who cannot enter root's home
    install_once "$name" from_conda_forge "$wanted"
    printf '%s\n' "$cache/$name"
}

from_conda_forge() { # folder packages
    local program wanted
    program="$(conda_program)" || fail "put micromamba, mamba or conda on the PATH"
    read -ra wanted <<<"$2"
    download "${program##*/}" env -u LD_LIBRARY_PATH "$program" create --yes --quiet --prefix "$1" \
        --override-channels --channel conda-forge "${wanted[@]}"
}

from_go_module() { download go env GOBIN="$1/bin" go install "$2"; } # folder package

from_pypi() { # folder packages
    local wanted
    read -ra wanted <<<"$2"
    install_python_packages
    pip_install "$root/build/venv" --target "$1" "${wanted[@]}"
}

from_npm() { # folder packages
    local wanted
    read -ra wanted <<<"$2"
    download npm npm install --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel=error "${wanted[@]}"
}

link() { # folder command=file...
    local entry
    for entry in "${@:2}"; do
        chmod +x "$cache/$1/${entry#*=}"
        [[ "$(readlink "$links/${entry%=*}")" == "$cache/$1/${entry#*=}" ]] || ln -sf "$cache/$1/${entry#*=}" "$links/${entry%=*}"
    done
}
