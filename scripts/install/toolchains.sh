# Part of scripts/setup: the compilers and runtimes, which Debian has only in older versions.
#
# The machine's own are used if they are recent enough. Otherwise they are installed from conda-forge into the user's cache.
# $links gets a link to each program, and environment.sh puts that folder first on the PATH.
# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/setup sets cache and links

# Prints the user's own program of this name. An older one of Debian may come before it on the scripts' PATH.
own() { PATH="${PATH_OF_USER//"$links:"/}" type -P "$1"; }

# Each of these prints the version of the program that it is given.
version_of_python3() { "$1" -I -S -c 'import platform; print(platform.python_version())'; }
version_of_g++() { "$1" -dumpfullversion; }
version_of_cmake() { "$1" --version; }
version_of_javac() { "$1" --version; }
version_of_mvn() { "$1" --version --quiet; }
version_of_go() { GOTOOLCHAIN=local "$1" env GOVERSION; }
version_of_node() { "$1" --version; }

is_recent() { # command program least-version
    [[ "$(cd / && "version_of_$1" "$2" 2>/dev/null)" =~ [0-9]+(\.[0-9]+)* ]] &&
        dpkg --compare-versions "${BASH_REMATCH[0]}" ge "$3"
}

# The first command tells the version. The others lie beside it, or beside the file to which it is a link.
provide() { # title version conda-package command...
    local program name folder
    ! is_recent "$4" "$links/$4" "$2" || return 0
    if ! program="$(own "$4")" || ! is_recent "$4" "$program" "$2"; then
        conda_program >/dev/null || fail "$1 $2 or newer is needed. Put its $4 on the PATH, or else micromamba, which installs it"
        install_once "$3-$2" from_conda_forge "$3=$2"
        [[ "$4" != g++ ]] || adapt_conda_gcc "$cache/$3-$2"
        program="$cache/$3-$2/bin/$4"
    fi
    # The program of a version manager chooses by the current folder, and starts slowly.
    [[ "$4" != python3 ]] || program="$(cd / && "$program" -I -c 'import os, sys; print(os.path.realpath(sys.executable))')"
    for name in "${@:5}"; do
        folder="${program%/*}"
        [[ -e "$folder/$name" ]] || folder="$(dirname "$(realpath "$program")")"
        ln -sf "$folder/$name" "$links/$name"
    done
    ln -sf "$program" "$links/$4"
}

write_script() { # file command
    printf '#!/bin/sh\nexec %s "$@"\n' "$2" >"$1.new"
    chmod +x "$1.new"
    if cmp --quiet "$1.new" "$1"; then rm "$1.new"; else mv "$1.new" "$1"; fi # ccache compares the date
}

# By itself this compiler would use the C library and zlib of conda-forge, and find none of Debian's libraries.
adapt_conda_gcc() { # folder
    local name runtime options debian="$HOSTTYPE-linux-gnu" prefix="$1/bin/$HOSTTYPE-conda-linux-gnu"
    runtime="$(dirname "$("$prefix-gcc" -print-libgcc-file-name)")"
    rm -f "$runtime/specs"
    options="--sysroot=/ -B/usr/lib/$debian -idirafter /usr/include/$debian -Wl,--disable-new-dtags,-rpath,'$runtime'"
    for name in gcc g++; do
        write_script "$1/bin/$name" "'$prefix-$name' $options"
    done
}

install_python() { provide Python 3.15 python python3; }
install_cmake() { provide CMake 4.4 cmake cmake cpack ctest; }
install_java() { provide Java 25 openjdk javac jar java javadoc javap keytool; }
install_maven() { provide Maven 3.10 maven mvn; }
install_go() { provide Go 1.27 go-nocgo go gofmt; }
install_node() { provide Node.js 26 nodejs node npm npx; }

install_gcc() {
    provide GCC 16 gxx_impl_linux-"${HOSTTYPE/x86_64/64}" g++ gcc
    ln -sf gcc "$links/cc"
    ln -sf g++ "$links/c++"
}

# Debian's clang would take the older standard library of Debian's g++. With -B it still takes Debian's linker.
install_clang() {
    local name runtime options
    install_gcc
    runtime="$(dirname "$(realpath "$("$links/g++" -print-file-name=libstdc++.so)")")"
    options="--start-no-unused-arguments --gcc-install-dir='$(dirname "$("$links/g++" -print-libgcc-file-name)")'"
    options+=" -B/usr/bin -Wl,--disable-new-dtags,-rpath,'$runtime' --end-no-unused-arguments"
    for name in clang-19 clang++-19; do
        write_script "$links/$name" "/usr/bin/$name $options"
    done
}
