# The programs with failpoints (participant-sdk/base/failpoint/failpoint.hpp): what contains points is compiled once
# more and linked before the libraries, whose own copy of it the linker then leaves out. Never installed.
if(NOT CONCORDAT_FAULT_PROGRAMS)
    return()
endif()

set(sdk "${PROJECT_SOURCE_DIR}/participant-sdk")
set(coordinator "${PROJECT_SOURCE_DIR}/coordinator")

function(concordat_add_failpoint_objects target)
    cmake_parse_arguments(ARG "" "" "SOURCES;PRIVATE" ${ARGN})
    concordat_unity_build(sources ${target} REPLACED ${ARG_SOURCES})
    add_library(${target} OBJECT "${sdk}/base/failpoint/failpoint.cpp" ${sources})
    target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}")
    target_compile_definitions(${target} PRIVATE CONCORDAT_FAILPOINTS=1)
    target_link_libraries(${target} PRIVATE ${ARG_PRIVATE} concordat::build_options)
endfunction()

concordat_add_failpoint_objects(
    concordat_coordinator_failpoints
    SOURCES "${coordinator}/app/core_loop.cpp" "${coordinator}/app/replicated_coordinator.cpp"
            "${coordinator}/calls/participant_caller.cpp"
            "${coordinator}/log/storage/disk_thread.cpp" "${coordinator}/log/node_log_disk.cpp"
            "${coordinator}/log/replica/replica_obligations.cpp" "${coordinator}/log/replica/replica_snapshots.cpp"
    PRIVATE concordat_app concordat_wire concordat_dep::fmt concordat_dep::spdlog)
concordat_add_executable(
    concordatd_failpoints
    OUTPUT concordatd-failpoints
    SOURCES $<TARGET_OBJECTS:concordatd> $<TARGET_OBJECTS:concordat_coordinator_failpoints>
    PRIVATE $<TARGET_PROPERTY:concordatd,LINK_LIBRARIES>)

concordat_add_failpoint_objects(
    concordat_participant_failpoints
    SOURCES "${sdk}/src/participant/delivery.cpp" "${sdk}/src/participant/operations.cpp"
            "${sdk}/src/participant/participant.cpp" "${sdk}/src/participant/recovery.cpp"
            "${sdk}/src/postgres/protocol/acceptor_store.cpp" "${sdk}/src/postgres/protocol/prepared_branches.cpp"
            "${sdk}/src/postgres/protocol/first_phase.cpp"
    PRIVATE concordat_postgres concordat_dep::fmt)
foreach(service order inventory)
    concordat_add_executable(
        ${service}_service_failpoints
        OUTPUT ${service}-service-failpoints
        SOURCES $<TARGET_OBJECTS:${service}_service> $<TARGET_OBJECTS:concordat_participant_failpoints>
        PRIVATE $<TARGET_PROPERTY:${service}_service,LINK_LIBRARIES>)
endforeach()
