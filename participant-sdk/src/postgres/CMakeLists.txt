set(migrations "${PROJECT_SOURCE_DIR}/migrations/participant")
file(GLOB migration_files CONFIGURE_DEPENDS "${migrations}/*.up.sql")
set(texts "${migrations}.sql" "${PROJECT_SOURCE_DIR}/migrations/installed.sql")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/migrations.cpp")
add_custom_command(
    OUTPUT "${generated}"
    COMMAND "${CMAKE_COMMAND}" -DSTORE=postgres "-DFOLDER=${migrations}" "-DTEXTS=${texts}" "-DOUTPUT=${generated}" -P
            "${CMAKE_CURRENT_SOURCE_DIR}/../store/EmbedMigrations.cmake"
    DEPENDS ${migration_files} ${texts} ../store/EmbedMigrations.cmake "${PROJECT_SOURCE_DIR}/cmake/CppLiterals.cmake"
    COMMENT "Embedding the participant's migrations"
    VERBATIM)

concordat_add_library(
    concordat_postgres
    ALIAS concordat::postgres
    SOURCES
        acceptor_store.cpp
        branch_store.cpp
        branch_work.cpp
        connection.cpp
        connection_pool.cpp
        fence.cpp
        identity_store.cpp
        joined_branches.cpp
        libpq_connection.cpp
        libpq_guard.cpp
        libpq_pipeline.cpp
        lock_waits.cpp
        postgres_resource.cpp
        prepared_statements.cpp
        reservation_resource.cpp
        schema.cpp
        schema_upgrade.cpp
        testing.cpp
        ../store/torment.cpp
    PUBLIC concordat::participant concordat_dep::pqxx concordat_dep::pq
    PRIVATE concordat::wire concordat_dep::fmt
    INSTALL postgres)
target_sources(concordat_postgres PRIVATE "${generated}")
