# Part of scripts/setup: installs Debian's packages, and enables backports where the release needs them.
# shellcheck shell=bash

# Sets $codename, and $boost to the package that is at least Boost 1.81 on this release.
identify_release() {
    [[ -r /etc/os-release ]] || fail "/etc/os-release is missing; Debian 12 or 13 is needed, and scripts/container provides one"
    # shellcheck disable=SC1091
    source /etc/os-release
    [[ "${ID:-}" == debian ]] || fail "this is ${ID:-an unknown system}; Debian 12 or 13 is needed, and scripts/container provides one"
    codename="${VERSION_CODENAME:-}"
    case "$codename" in
        bookworm) boost=libboost1.81-dev ;; # plain libboost-dev is 1.74 there
        *) boost=libboost-dev ;;
    esac
}

is_installed() { [[ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" == installed ]]; }

is_wanted_libraft() { [[ "$1" == "$libraft_version"-* ]]; }

libraft_is_installed() {
    is_installed libraft-dev && is_wanted_libraft "$(dpkg-query -W -f '${Version}' libraft-dev)"
}

missing_packages() { # package...
    local package installed
    installed="$(dpkg-query -W -f '${db:Status-Status} ${Package}\n')"$'\n'
    for package in "$@"; do
        if [[ "$package" == libraft-dev ]]; then
            libraft_is_installed || printf '%s\n' "$package"
        elif [[ $'\n'"$installed" != *$'\n'"installed $package"$'\n'* ]]; then
            printf '%s\n' "$package"
        fi
    done
}

as_root() {
    if [[ "$(id -u)" == 0 ]]; then
        "$@"
    else
        sudo "$@"
    fi
}

# Prints only errors: dpkg writes three lines for each package.
quiet_apt() {
    local output
    output="$(as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=5 \
        -o DPkg::Lock::Timeout=300 "$@" 2>&1)" || { tail -n 30 <<<"$output" >&2; return 1; }
}

apt() { download "apt-get $1" quiet_apt "$@"; }

# Prints the machine's own entry for the release (deb822 form) with the backports suite in its place.
backports_from_deb822() {
    local file
    for file in /etc/apt/sources.list.d/*.sources; do
        [[ -r "$file" ]] || continue
        awk -v release="$codename" '
            BEGIN { RS = ""; FS = "\n" }
            {
                ours = 0; disabled = 0; stanza = ""
                for (i = 1; i <= NF; i++) {
                    line = $i
                    if (line ~ /^#/) continue
                    if (line ~ /^[Ee]nabled:[ \t]*(no|false)/) disabled = 1
                    if (line ~ /^[Ss]uites:/) {
                        count = split(line, suites, /[ \t]+/)
                        for (s = 2; s <= count; s++) if (suites[s] == release) ours = 1
                        line = "Suites: " release "-backports"
                    }
                    if (line ~ /^[Tt]ypes:/) line = "Types: deb"
                    stanza = stanza line "\n"
                }
                if (ours && !disabled) { printf "%s", stanza; exit }
            }' "$file"
    done | awk '/^[Tt]ypes:/ && seen++ { exit } { print }'
}

# The same for the one-line form of /etc/apt/sources.list.
backports_from_list() {
    local files=() file
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
        [[ -r "$file" && "$file" != *concordat-backports.list ]] && files+=("$file")
    done
    ((${#files[@]})) || return 0
    awk -v release="$codename" '
        $1 == "deb" {
            for (i = 2; i <= NF; i++) if ($i == release) { $i = release "-backports"; print; exit }
        }' "${files[@]}"
}

# Prints the version that is recent enough; nothing when the enabled suites have none.
offered_libraft() {
    local version
    while read -r version; do
        if is_wanted_libraft "$version"; then
            printf '%s\n' "$version"
            return
        fi
    done < <(apt-cache madison libraft-dev 2>/dev/null | awk '{ print $3 }')
}

offer_backports() {
    local entry
    if [[ -n "$(offered_libraft)" ]] && apt-cache show opentelemetry-cpp-dev >/dev/null 2>&1; then
        return
    fi
    say "libraft $libraft_version or OpenTelemetry is not in the enabled suites; adding $codename-backports"
    entry="$(backports_from_deb822)"
    if [[ -n "$entry" ]]; then
        printf '%s\n' "$entry" | as_root tee /etc/apt/sources.list.d/concordat-backports.sources >/dev/null
    else
        entry="$(backports_from_list)"
        [[ -n "$entry" ]] || fail "no apt entry for $codename to copy; enable $codename-backports by hand"
        printf '%s\n' "$entry" | as_root tee /etc/apt/sources.list.d/concordat-backports.list >/dev/null
    fi
    apt update || fail "apt-get update failed after adding $codename-backports"
    [[ -n "$(offered_libraft)" ]] || fail "libraft-dev $libraft_version is not in $codename-backports"
}

# Debian enables and starts the server of a package when it installs it. The tests start servers of their own instead.
enabled_servers() {
    local server
    for server in postgresql pgbouncer nginx haproxy prometheus krb5-kdc krb5-admin-server; do
        [[ ! -L "/etc/systemd/system/multi-user.target.wants/$server.service" ]] || printf '%s\n' "$server"
    done
}

disable_server() {
    command -v systemctl >/dev/null || return 0
    say "disabling the service $1, which its new package has enabled"
    as_root systemctl --quiet disable "$1.service" 2>/dev/null
    [[ ! -d /run/systemd/system ]] || as_root systemctl stop "$1.service"
}

install_debian_packages() { # package...
    local missing removed enabled_before server
    mapfile -t missing < <(missing_packages "$@")
    ((${#missing[@]})) || return 0
    [[ "$(id -u)" == 0 ]] || command -v sudo >/dev/null || fail "run as root, or install sudo, to install ${missing[*]}"
    say "installing these packages of Debian, which may take some minutes: ${missing[*]}"
    if ! apt update; then
        apt-cache show hello >/dev/null 2>&1 || fail "apt-get update failed, and apt has no lists of packages"
        say "apt-get update failed; going on with the lists at hand"
    fi
    # Both are in the main suite from Debian 13 on; 12 has them in backports.
    if [[ " ${missing[*]} " =~ \ (libraft-dev|opentelemetry-cpp-dev)\  ]]; then
        offer_backports
        # The version is named: what is in backports is no candidate otherwise.
        missing=("${missing[@]/#libraft-dev/libraft-dev=$(offered_libraft)}")
    fi
    # Debian allows the headers of only one Boost, for example.
    removed="$(apt-get --simulate install --no-install-recommends "${missing[@]}" 2>/dev/null | awk '$1 == "Remv" { printf " %s", $2 }')" || true
    [[ -z "$removed" ]] || say "apt removes these packages, which conflict with the new ones:$removed"
    enabled_before=" $(enabled_servers | paste -s -d ' ') "
    apt install -y --no-install-recommends "${missing[@]}" || fail "packages could not be installed"
    for server in $(enabled_servers); do
        [[ "$enabled_before" == *" $server "* ]] || disable_server "$server"
    done
    mapfile -t missing < <(missing_packages "$@")
    ((${#missing[@]} == 0)) || fail "still missing after the installation: ${missing[*]}"
}
