set(migrations "${PROJECT_SOURCE_DIR}/migrations/participant")
file(GLOB migration_files CONFIGURE_DEPENDS "${migrations}/*.up.sql")
set(texts "${migrations}.sql" "${PROJECT_SOURCE_DIR}/migrations/installed.sql")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/migrations.cpp")
add_custom_command(
    OUTPUT "${generated}"
    COMMAND "${CMAKE_COMMAND}" -DSTORE=postgres -DHEADER=postgres/schema/migrations.hpp
            "-DFOLDER=${migrations}" "-DTEXTS=${texts}" "-DOUTPUT=${generated}" -P
            "${CMAKE_CURRENT_SOURCE_DIR}/../store/EmbedMigrations.cmake"
    DEPENDS ${migration_files} ${texts} ../store/EmbedMigrations.cmake "${PROJECT_SOURCE_DIR}/cmake/CppLiterals.cmake"
    COMMENT "Embedding the participant's migrations"
    VERBATIM)

concordat_add_library(
    concordat_postgres
    ALIAS concordat::postgres
    SOURCES
        connection.cpp
        connection_pool.cpp
        fence.cpp
        joined_branches.cpp
        libpq/branch_work.cpp
        libpq/examinations.cpp
        libpq/libpq_connection.cpp
        libpq/pipeline.cpp
        libpq/pqxx_errors.cpp
        libpq/session_settings.cpp
        libpq/statement_cache.cpp
        libpq/statement_text.cpp
        local_database.cpp
        protocol/acceptor_store.cpp
        protocol/branch_store.cpp
        protocol/first_phase.cpp
        protocol/identity_store.cpp
        protocol/lock_waits.cpp
        protocol/prepared_branches.cpp
        protocol/reserved_branches.cpp
        protocol/result_store.cpp
        protocol/shared_steps.cpp
        resources.cpp
        schema/schema.cpp
        schema/schema_upgrade.cpp
        temporary_database.cpp
        testing.cpp
        ../store/torment.cpp
    PUBLIC concordat::participant concordat_dep::pqxx concordat_dep::pq
    PRIVATE concordat::wire concordat_dep::fmt
    INSTALL postgres)
target_sources(concordat_postgres PRIVATE "${generated}")
