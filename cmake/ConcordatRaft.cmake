# Defines concordat_dep::raft. It is the first of these that exists:
#
# 1. the source archive that CONCORDAT_RAFT_SOURCE names, as a variable of CMake or of the environment;
# 2. the system's static library, if it is the right release;
# 3. the same source archive, downloaded into the build directory.
#
# coordinator/log/consensus writes libraft's own fields, so only the release that it was read against will do.
# It must be built without assertions, because the engine starts without its term.
# It is linked statically, because an update of the system could replace a shared library.

set(CONCORDAT_RAFT_SOURCE "" CACHE FILEPATH "libraft's source archive, instead of the system's library or a download")

set(raft_version 0.22.1)
# These are the hashes of the archive in Debian's source package, and of the raft.h that it installs by default.
set(raft_source_sha256 7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a)
set(raft_header_sha256 32d5863b81c05160f890e5b6e0d2c10f95de1b01de5b2f0ea9c0d61e8ea83975)
set(raft_urls "https://github.com/cowsql/raft/archive/refs/tags/v${raft_version}.tar.gz")
set(raft_directory "${PROJECT_BINARY_DIR}/libraft")

function(concordat_has_sha256 result path wanted)
    set(found "")
    if(EXISTS "${path}" AND NOT IS_DIRECTORY "${path}")
        file(SHA256 "${path}" found)
    endif()
    string(COMPARE EQUAL "${found}" "${wanted}" ${result})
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
    concordat_has_sha256(is_release "${raft_headers}/raft.h" ${raft_header_sha256})
    file(STRINGS "${raft_library}" assertions REGEX "__assert_fail" LIMIT_COUNT 1)
    if(NOT is_release OR assertions)
        message(STATUS "${raft_library} is not used, because it is not release ${raft_version} without assertions.")
        return()
    endif()
    concordat_dependency(raft "${raft_library}")
    target_include_directories(concordat_dep::raft INTERFACE "${raft_headers}")
endfunction()

function(concordat_download_raft archive)
    concordat_has_sha256(complete "${archive}" ${raft_source_sha256})
    foreach(url IN LISTS raft_urls)
        if(NOT complete AND NOT FETCHCONTENT_FULLY_DISCONNECTED)
            message(CHECK_START "Downloading ${url}")
            file(DOWNLOAD "${url}" "${archive}" STATUS status INACTIVITY_TIMEOUT 30 TIMEOUT 300)
            concordat_has_sha256(complete "${archive}" ${raft_source_sha256})
            if(complete)
                message(CHECK_PASS "done")
            else()
                message(CHECK_FAIL "the expected archive did not arrive (${status})")
            endif()
        endif()
    endforeach()
    if(NOT complete)
        list(GET raft_urls 0 url)
        message(FATAL_ERROR "libraft ${raft_version} is not installed and was not downloaded. "
                            "Get ${url}, and set CONCORDAT_RAFT_SOURCE to its path.")
    endif()
endfunction()

function(concordat_compile_raft archive)
    concordat_has_sha256(is_release "${archive}" ${raft_source_sha256})
    if(NOT is_release)
        message(FATAL_ERROR "${archive} is missing or is not the source archive of libraft ${raft_version}, "
                            "whose SHA-256 is ${raft_source_sha256}.")
    endif()
    # The files keep their dates, so unpacking them again compiles nothing again.
    file(ARCHIVE_EXTRACT INPUT "${archive}" DESTINATION "${raft_directory}")
    set(root "${raft_directory}/raft-${raft_version}")
    set(enable_v0 "") # This default gives the structures the same fields as in Debian's build.
    configure_file("${root}/include/raft.h.in" "${root}/include/raft.h" @ONLY)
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
