# Part of scripts/setup: the librdkafka that the archive, the wheel and the images bundle.
#
# Debian 12 has librdkafka 2.0.2, which cannot log in to Kafka 4 with SCRAM. The binary package of Debian 13 needs a newer
# glibc, so its source package is compiled here, against the libraries of Debian 12. The system's librdkafka stays as it is.
# build/tools/librdkafka gets the library, its copyright notice and a package record, for scripts/package_programs.py.
# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/setup sets root, cache and codename

install_librdkafka() {
    [[ "$codename" == bookworm ]] || return 0
    install_python # its configure script needs it
    install_once librdkafka-trixie compile_librdkafka librdkafka
    ln -sfn "$cache/librdkafka-trixie" "$root/build/tools/librdkafka"
}

# Unpacks a source package of Debian 13 into ./source. apt uses the machine's mirror and checks Debian's signature, but
# keeps its lists in the current folder.
fetch_source_of_trixie() { # package
    local as_source="s/$codename-backports/trixie/; s/^\(Types: \)\?deb\b/&-src/"
    local apt=(apt-get -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$PWD/entries"
        -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)")
    mkdir -p entries lists/partial
    backports_from_deb822 | sed "$as_source" >entries/trixie.sources
    [[ -s entries/trixie.sources ]] || backports_from_list | sed "$as_source" >entries/trixie.list
    download "apt-get update" "${apt[@]}" update --error-on=any &&
        download "apt-get source" "${apt[@]}" source --download-only "$1" &&
        dpkg-source --no-check --extract ./*.dsc source >/dev/null
}

# Each feature is named, so that a missing header stops the build. Otherwise the feature would silently be left out.
make_librdkafka() {
    export CC=/usr/bin/gcc CXX=/usr/bin/g++ # as Debian builds it
    eval "$(DEB_CFLAGS_STRIP=-g dpkg-buildflags --export=sh)" &&
        ./configure --no-download --disable-debug-symbols --disable-curl --enable-{ssl,gssapi,zlib,zstd,lz4-ext} &&
        make -C src -j "$(nproc)" librdkafka.so.1
}

compile_librdkafka() ( # folder package
    mkdir -p "$1/work" && cd "$1/work" && fetch_source_of_trixie "$2" && cd source || exit
    { make_librdkafka >../log 2>&1 || exit; } | report_progress "the compiler" || { tail -n 30 ../log >&2; exit 1; }
    strip --strip-unneeded -o "$1/librdkafka.so.1" src/librdkafka.so.1 && cp debian/copyright "$1" || exit
    cat >"$1/status" <<RECORD || exit
Package: librdkafka1
Status: install ok installed
Architecture: $(dpkg --print-architecture)
Source: librdkafka
Version: $(dpkg-parsechangelog --show-field Version)
Description: librdkafka of Debian 13, compiled for Debian 12
RECORD
    rm -rf "$1/work"
)
