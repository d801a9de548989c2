cmake_minimum_required(VERSION 4.4)

project(
    concordat
    VERSION 0.10.0
    DESCRIPTION "Distributed transaction coordinator with a replicated decision log"
    LANGUAGES C CXX)

# Within another project (FetchContent, add_subdirectory), and where its parts are named, only the SDK is built.
set(CONCORDAT_COMPONENTS "" CACHE STRING "Parts of the SDK to build, without the programs; empty: everything")
if(PROJECT_IS_TOP_LEVEL AND NOT CONCORDAT_COMPONENTS)
    set(CONCORDAT_SDK_ALONE OFF)
    set(werror ON)
else()
    set(CONCORDAT_SDK_ALONE ON)
    set(werror OFF)
endif()
option(CONCORDAT_BUILD_TESTS "Build the C++ test layers below tests/" ON)
option(CONCORDAT_FAULT_PROGRAMS "Build the test programs with crash points and seeded bugs, which need more units" ON)
option(CONCORDAT_PROGRAM_PER_TEST_FILE "Add a target for each file of unit and golden tests" OFF)
option(CONCORDAT_WERROR "Treat compiler warnings as errors" ${werror})
option(CONCORDAT_INSTALL "Install the SDK with the project" ${PROJECT_IS_TOP_LEVEL})
set(CONCORDAT_TOGETHER 16 CACHE STRING "Sources compiled as one unit: 1 is quickest after a change, more from scratch")
option(CONCORDAT_COVERAGE "Instrument for gcov line coverage" OFF)
set(CONCORDAT_SANITIZER none CACHE STRING "address (with undefined behaviour), thread or none")
set_property(CACHE CONCORDAT_SANITIZER PROPERTY STRINGS none address thread)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
include(ConcordatRequirements)
include(ConcordatBuildType)
include(ConcordatTargets)
if(CONCORDAT_SDK_ALONE)
    include(ConcordatSdkDependencies)
    if(CONCORDAT_PKG_pqxx_VERSION VERSION_GREATER_EQUAL 7)
        # It deprecates what both it and libpqxx 6 have. The option stays within the SDK's own targets.
        target_compile_options(concordat_build_options INTERFACE -Wno-deprecated-declarations)
    endif()
    add_subdirectory(participant-sdk)
    if(CONCORDAT_INSTALL)
        include(ConcordatInstall)
    endif()
    return()
endif()
include(ConcordatDependencies)
if(CONCORDAT_BUILD_TESTS AND CONCORDAT_FAULT_PROGRAMS AND CONCORDAT_SANITIZER STREQUAL "none")
    include(ConcordatMutated)
endif()

# The order matters only for readers: libraries before the programs that use them.
add_subdirectory(participant-sdk)
add_subdirectory(coordinator)

if(CONCORDAT_BUILD_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()

include(ConcordatInstall)
include(ConcordatPackage)
