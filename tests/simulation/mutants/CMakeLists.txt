# Seeded bugs: the real sources with every fragment of the catalogue as a choice at run time, and the proof that each
# is noticed. Without sanitizers: they would find the same and need minutes more.
if(NOT CONCORDAT_FAULT_PROGRAMS OR NOT CONCORDAT_SANITIZER STREQUAL "none")
    return()
endif()

set(generator "${CMAKE_CURRENT_SOURCE_DIR}/generate.py")
file(GLOB catalogue CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.py" "${CMAKE_CURRENT_SOURCE_DIR}/*.txt")

set(output "${CMAKE_CURRENT_BINARY_DIR}/mutated")
set(originals "${CONCORDAT_MUTATED}")
list(TRANSFORM originals PREPEND "${PROJECT_SOURCE_DIR}/")
set(mutated_copies "${CONCORDAT_MUTATED}")
list(TRANSFORM mutated_copies PREPEND "${output}/")
add_custom_command(
    OUTPUT ${mutated_copies} "${output}/table.cpp"
    COMMAND "${Python3_EXECUTABLE}" -B "${generator}" --source "${PROJECT_SOURCE_DIR}" --output "${output}"
    DEPENDS ${catalogue} ${originals}
    COMMENT "Seeding bugs"
    VERBATIM)

# The linker takes what it finds here first and leaves the libraries' originals alone (concordat_unity_build).
set(included "${CONCORDAT_MUTATED}")
list(TRANSFORM included PREPEND "mutated/")
concordat_write_together(mutated_sources mutants ${included})
set_source_files_properties(${mutated_sources} PROPERTIES OBJECT_DEPENDS "${mutated_copies}")

concordat_add_test(
    mutants_test
    NO_MAIN
    SOURCES
        ../../unit/core/lock_history.cpp
        ../../unit/log/consensus_cluster.cpp
        core_scene.cpp
        disk_scene.cpp
        group_scene.cpp
        hunt.cpp
        mutants_test.cpp
        scenes.cpp
        world_scene.cpp
    PRIVATE concordat_simulation
            concordat::core
            concordat::log
            concordat::participant
            concordat::postgres
            concordat::transport
            concordat_dep::boost
            concordat_dep::fmt
            concordat_dep::openssl
            concordat_dep::protobuf
            concordat_dep::raft
            concordat_dep::spdlog
    LABEL mutants
    PROCESSOR_SECONDS 900)
# The scene of the quorum speaks the participants' language, where `Outcome` is another type: it is compiled alone.
target_sources(mutants_test PRIVATE quorum_scene.cpp ${mutated_sources} "${output}/table.cpp")
target_include_directories(mutants_test PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
