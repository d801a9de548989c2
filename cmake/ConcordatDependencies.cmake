# Third-party libraries, all of them from the system. Only a missing libraft is downloaded.
#
# Target                      Library                                   Use it for
# concordat_dep::threads      POSIX threads
# concordat_dep::boost        Boost >= 1.81, headers only                Asio, Beast
# concordat_dep::openssl      OpenSSL 3 (ssl and crypto)                TLS, SHA-256
# concordat_dep::raft         libraft 0.22.1, static                    consensus; only coordinator/log
# concordat_dep::jemalloc     jemalloc 5, optional                      the allocator of concordatd
# concordat_dep::zlib         zlib                                      compressed answers; only coordinator/calls
# concordat_dep::iconv        iconv                                     charsets of answers; only coordinator/calls
# concordat_dep::isal         ISA-L                                     CRC-32C; only coordinator/log
# concordat_dep::pqxx         libpqxx 6.4, or >= 7.7.1                  PostgreSQL, C++
# concordat_dep::pq           libpq                                     PostgreSQL, binary results
# concordat_dep::mariadb      MariaDB Connector/C                       MySQL and MariaDB; only participant-sdk/src/mysql
# concordat_dep::rdkafka      librdkafka C API                          Kafka
# concordat_dep::protobuf     protobuf                                  log encoding
# concordat_dep::json         nlohmann/json (single-header)             JSON bodies; few .cpp files only
# concordat_dep::spdlog       spdlog on the external fmt                logging
# concordat_dep::fmt          fmt 9 or newer                            formatting
# concordat_dep::prometheus   prometheus-cpp core (no HTTP part)        metrics
# concordat_dep::cli11        CLI11                                     flags of the programs
# concordat_dep::yaml         yaml-cpp                                  configuration files
# concordat_dep::opentelemetry  OpenTelemetry's API, headers only          spans; only participant-sdk/src/opentelemetry
# concordat_dep::otlp         OpenTelemetry's SDK and OTLP exporter      sending them; only participant-sdk/base/daemon
# concordat_dep::gtest        GoogleTest with main, and gmock           tests (added by concordat_add_test)
# concordat_dep::benchmark    Google Benchmark, optional                tests/bench

include("${CMAKE_CURRENT_LIST_DIR}/ConcordatSdkDependencies.cmake")

# From version 22 on, protobuf needs Abseil's libraries, and only its own package names them. Debian has no such package.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND OR Protobuf_VERSION VERSION_LESS 3.21)
    find_package(Protobuf 3.21 REQUIRED)
endif()
find_package(spdlog 1.10 REQUIRED)
find_package(prometheus-cpp CONFIG REQUIRED COMPONENTS core)
find_package(CLI11 2 REQUIRED)
find_package(yaml-cpp REQUIRED)

include(ConcordatRaft)

# jemalloc must replace all functions that allocate, or its free() gets memory of the C library and crashes.
# The build of conda-forge lacks aligned_alloc.
pkg_check_modules(CONCORDAT_PKG_jemalloc QUIET IMPORTED_TARGET GLOBAL "jemalloc>=5")
set(jemalloc_symbols "")
if(CONCORDAT_PKG_jemalloc_FOUND)
    list(GET CONCORDAT_PKG_jemalloc_LINK_LIBRARIES 0 jemalloc_file)
    execute_process(COMMAND "${CMAKE_NM}" --dynamic --defined-only "${jemalloc_file}" OUTPUT_VARIABLE jemalloc_symbols ERROR_QUIET)
endif()
if(jemalloc_symbols MATCHES " aligned_alloc[\n@]")
    concordat_dependency(jemalloc PkgConfig::CONCORDAT_PKG_jemalloc)
elseif(CONCORDAT_REQUIRE_JEMALLOC)
    message(FATAL_ERROR "This build needs a shared jemalloc 5 with aligned_alloc, which `scripts/setup build` installs.")
else()
    message(STATUS "There is no shared jemalloc 5 with aligned_alloc, so concordatd uses the system's slower allocator.")
    concordat_dependency(jemalloc)
endif()

concordat_pkg_config_dependency(zlib "zlib>=1.2")
find_package(Iconv REQUIRED) # a part of glibc, and a library of its own in conda-forge
concordat_dependency(iconv Iconv::Iconv)
concordat_pkg_config_dependency(isal "libisal>=2.30")
# Its lite runtime would do, but the exporter of spans loads the whole, and two in one process disagree.
concordat_dependency(protobuf protobuf::libprotobuf)
concordat_pkg_config_dependency(mariadb "libmariadb>=3.1")
concordat_opentelemetry_dependency()
set(otlp_libraries "")
foreach(library exporter_otlp_http trace resources common)
    find_library(CONCORDAT_OPENTELEMETRY_${library} opentelemetry_${library} REQUIRED)
    list(APPEND otlp_libraries "${CONCORDAT_OPENTELEMETRY_${library}}")
endforeach()
concordat_dependency(otlp concordat_dep::opentelemetry ${otlp_libraries})
concordat_dependency(spdlog spdlog::spdlog)
concordat_dependency(prometheus prometheus-cpp::core)
concordat_dependency(cli11 CLI11::CLI11)
if(TARGET yaml-cpp::yaml-cpp) # its name since version 0.8
    concordat_dependency(yaml yaml-cpp::yaml-cpp)
else()
    concordat_dependency(yaml yaml-cpp)
endif()

if(CONCORDAT_PKG_pqxx_VERSION VERSION_GREATER_EQUAL 7)
    # It deprecates what both it and libpqxx 6 have.
    target_compile_options(concordat_dep::pqxx INTERFACE -Wno-deprecated-declarations)
endif()

if(CONCORDAT_BUILD_TESTS)
    find_package(GTest 1.12 QUIET)
    if(NOT TARGET GTest::gmock AND NOT CMAKE_DISABLE_FIND_PACKAGE_GTest)
        message(STATUS "The tests need GoogleTest and GoogleMock 1.12. `scripts/setup gtest` installs them.")
    endif()
    # The programs build without these libraries, also those below tests/ that the demo uses.
    foreach(library gtest gmock gtest_main)
        if(NOT TARGET GTest::${library})
            add_library(GTest::${library} INTERFACE IMPORTED)
        endif()
    endforeach()
    concordat_dependency(gtest GTest::gtest GTest::gmock)
    concordat_dependency(gtest_main GTest::gtest GTest::gmock GTest::gtest_main)
    find_package(benchmark QUIET)
    if(benchmark_FOUND)
        concordat_dependency(benchmark benchmark::benchmark)
    endif()
endif()
