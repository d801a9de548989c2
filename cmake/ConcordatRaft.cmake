# Defines concordat_dep::raft. It is the first of these that exists:
#
# 1. the source archive that CONCORDAT_RAFT_SOURCE names, as a variable of CMake or of the environment;
# 2. the system's static library, if it is the right release;
# 3. upstream's archive of that release, downloaded into the build directory.
#
# coordinator/log/consensus writes libraft's own fields, so only the release that it was read against will do.
# It must be built without assertions, because the engine starts without its term.
# It is linked statically, because an update of the system could replace a shared library.

set(CONCORDAT_RAFT_SOURCE "" CACHE FILEPATH "libraft's source archive, instead of the system's library or a download")

set(raft_version 0.22.1)
# The first hash covers the files below src/ and include/, because the archives of upstream and of Debian pack them
# differently. The second is that of the raft.h which the release installs by default.
set(raft_source_sha256 8843388337190e4fa4d55dbc342a8baedf68f1c0f9360c3e046c69cd92b3372b)
set(raft_header_sha256 32d5863b81c05160f890e5b6e0d2c10f95de1b01de5b2f0ea9c0d61e8ea83975)
set(raft_url "https://github.com/cowsql/raft/archive/refs/tags/v${raft_version}.tar.gz")
set(raft_directory "${PROJECT_BINARY_DIR}/libraft")

# Returns the hash of what sha256sum prints for the sorted files.
function(concordat_hash_raft_sources result root)
    file(GLOB_RECURSE names RELATIVE "${root}" "${root}/include/*" "${root}/src/*")
    set(lines "")
    foreach(name IN LISTS names)
        file(SHA256 "${root}/${name}" hash)
        string(APPEND lines "${hash}  ${name}\n")
    endforeach()
    string(SHA256 ${result} "${lines}")
    return(PROPAGATE ${result})
endfunction()

# Defines nothing if the system's library does not fit.
function(concordat_use_system_raft)
    find_path(raft_headers raft.h NO_CACHE)
    if(NOT raft_headers)
        return()
    endif()
    # The header speaks only for a library that was installed with it.
    cmake_path(SET prefix NORMALIZE "${raft_headers}/..")
    find_library(raft_library libraft.a PATHS "${prefix}" PATH_SUFFIXES "lib/${CMAKE_LIBRARY_ARCHITECTURE}" lib64 lib
                 NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
    if(NOT raft_library)
        return()
    endif()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${raft_headers}/raft.h")
    # Upstream's main branch has the same version number but frees memory differently. Its header differs too.
    file(SHA256 "${raft_headers}/raft.h" hash)
    file(STRINGS "${raft_library}" assertions REGEX "__assert_fail" LIMIT_COUNT 1)
    if(NOT hash STREQUAL raft_header_sha256 OR assertions)
        message(STATUS "${raft_library} is not used, because it is not release ${raft_version} without assertions.")
        return()
    endif()
    concordat_dependency(raft "${raft_library}")
    target_include_directories(concordat_dep::raft INTERFACE "${raft_headers}")
endfunction()

function(concordat_download_raft archive)
    if(EXISTS "${archive}")
        return()
    endif()
    set(status "FETCHCONTENT_FULLY_DISCONNECTED is set")
    if(NOT FETCHCONTENT_FULLY_DISCONNECTED)
        message(STATUS "Downloading ${raft_url}")
        file(DOWNLOAD "${raft_url}" "${archive}.part" STATUS status TLS_VERIFY ON INACTIVITY_TIMEOUT 30 TIMEOUT 300)
    endif()
    if(NOT status MATCHES "^0;")
        message(FATAL_ERROR "libraft ${raft_version} is not installed and was not downloaded (${status}). "
                            "Get ${raft_url}, and set CONCORDAT_RAFT_SOURCE to its path.")
    endif()
    # This fails for the login page of a proxy, which must not be kept.
    file(ARCHIVE_EXTRACT INPUT "${archive}.part" DESTINATION "${raft_directory}")
    file(RENAME "${archive}.part" "${archive}")
endfunction()

function(concordat_compile_raft archive)
    set(root "${raft_directory}/raft-${raft_version}")
    # The files keep their dates, so unpacking them again compiles nothing again.
    file(REMOVE_RECURSE "${root}")
    if(EXISTS "${archive}" AND NOT IS_DIRECTORY "${archive}")
        file(ARCHIVE_EXTRACT INPUT "${archive}" DESTINATION "${raft_directory}")
    endif()
    concordat_hash_raft_sources(hash "${root}")
    if(NOT hash STREQUAL raft_source_sha256)
        message(FATAL_ERROR "${archive} is missing or is not the source archive of libraft ${raft_version}.")
    endif()
    set(enable_v0 "") # This default gives the structures the same fields as in Debian's build.
    configure_file("${root}/include/raft.h.in" "${raft_directory}/raft.h" @ONLY)
    file(COPY "${raft_directory}/raft.h" DESTINATION "${root}/include") # with its date
    # Concordat has its own disk and network code.
    file(GLOB sources "${root}/src/*.c")
    list(FILTER sources EXCLUDE REGEX "/(uv[a-z_]*|compress|fixture|syscall)\\.c$")
    add_library(concordat_raft STATIC ${sources})
    set_target_properties(concordat_raft PROPERTIES C_STANDARD 11 EXPORT_COMPILE_COMMANDS OFF)
    target_compile_definitions(concordat_raft PRIVATE NDEBUG _GNU_SOURCE)
    target_compile_options(concordat_raft PRIVATE -w -fexceptions)
    target_include_directories(concordat_raft SYSTEM INTERFACE "${root}/include")
    concordat_dependency(raft concordat_raft)
endfunction()

if(NOT CONCORDAT_RAFT_SOURCE AND NOT "$ENV{CONCORDAT_RAFT_SOURCE}" STREQUAL "")
    # It is remembered, because a later build may configure again in another environment.
    file(REAL_PATH "$ENV{CONCORDAT_RAFT_SOURCE}" raft_source)
    set_property(CACHE CONCORDAT_RAFT_SOURCE PROPERTY VALUE "${raft_source}")
endif()
if(CONCORDAT_RAFT_SOURCE)
    concordat_compile_raft("${CONCORDAT_RAFT_SOURCE}")
else()
    concordat_use_system_raft()
endif()
if(NOT TARGET concordat_dep::raft)
    concordat_download_raft("${raft_directory}/source.tar.gz")
    concordat_compile_raft("${raft_directory}/source.tar.gz")
endif()
