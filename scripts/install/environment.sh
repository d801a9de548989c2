# Makes this shell use the tools and libraries that scripts/setup installs, whatever else the machine has: conda, pyenv,
# another JDK, libraries in /usr/local. The scripts and the tutorial source it.
# Settings that downloads need, such as proxies, mirrors and certificates, stay.
# shellcheck shell=bash

export PATH_OF_USER="${PATH_OF_USER:-$PATH}" # toolchains.sh looks there for compilers and runtimes
export PATH_OF_TOOLS="${PATH_OF_TOOLS:-${XDG_CACHE_HOME:-${HOME:-$PWD/build}/.cache}/concordat/bin}"
export PATH="$PATH_OF_TOOLS:/usr/sbin:/usr/bin:$PATH"

unset CC CXX CPP AR LD LDSHARED CFLAGS CXXFLAGS CPPFLAGS LDFLAGS GCC_EXEC_PREFIX COMPILER_PATH NINJA_STATUS
unset CPATH C_INCLUDE_PATH CPLUS_INCLUDE_PATH LIBRARY_PATH LD_LIBRARY_PATH LD_RUN_PATH
unset "${!CMAKE_@}" "${!PKG_CONFIG@}" "${!BOOST@}" "${!Boost_@}" "${!OPENSSL_@}" CONDA_PREFIX
unset PYTHONHOME PYTHONPATH PYTHONSAFEPATH PYTHONOPTIMIZE PYTHONWARNINGS "${!_PYTHON_@}" PIP_TARGET PIP_PREFIX
unset JAVA_HOME CLASSPATH "${!PG@}" "${!MYSQL_@}" "${!MARIADB_@}"
unset "${!_OLD_VIRTUAL_@}" # the next virtual environment would restore the earlier PATH
export PIP_USER=false PSQLRC=/dev/null

# These settings belong to the user's own nodes and services.
unset CONCORDAT_{SERVER,COORDINATORS,RELAY,DATABASE,CERTIFICATE,KEY} CONCORDAT_{CA,TOKEN,SECRET}{,_FILE}
# shellcheck disable=SC2046
unset "${!SERVICE_@}" "${!OTEL_@}" $(compgen -e -X '!CONCORDAT_*__*')

unset CONCORDAT_TEST_PACKAGES # it would put an old librdkafka into a release

# A proxy cannot reach the servers on this machine.
no_proxy="${no_proxy:-${NO_PROXY:-}}"
[[ "$no_proxy" == "*" ]] || no_proxy="127.0.0.1,localhost${no_proxy:+,$no_proxy}"
export no_proxy NO_PROXY="$no_proxy"

# The loader prefers a library in /usr/local to Debian's of the same name. Debian's may be installed only later.
if compgen -G '/usr/local/lib/*.so.*' >/dev/null || compgen -G '/usr/local/lib/*-linux-gnu/*.so.*' >/dev/null; then
    export LD_LIBRARY_PATH="/usr/lib/$HOSTTYPE-linux-gnu"
fi
