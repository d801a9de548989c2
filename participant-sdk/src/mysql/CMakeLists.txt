set(migrations "${PROJECT_SOURCE_DIR}/migrations/participant-mysql")
set(embed "${CMAKE_CURRENT_SOURCE_DIR}/../store/EmbedMigrations.cmake")
file(GLOB migration_files CONFIGURE_DEPENDS "${migrations}/*.up.sql")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/migrations.cpp")
add_custom_command(
    OUTPUT "${generated}"
    COMMAND "${CMAKE_COMMAND}" -DSTORE=mysql -DHEADER=mysql/migrations.hpp
            "-DFOLDER=${migrations}" "-DTEXTS=${migrations}.sql"
            "-DOUTPUT=${generated}" -P "${embed}"
    DEPENDS ${migration_files} "${migrations}.sql" "${embed}" "${PROJECT_SOURCE_DIR}/cmake/CppLiterals.cmake"
    COMMENT "Embedding the migrations for MySQL"
    VERBATIM)

# The text of the migrations needs no client library.
concordat_add_library(
    concordat_mysql_schema
    SOURCES schema.cpp
    PRIVATE concordat_dep::fmt
    PUBLIC_HEADERS ../../include)
target_sources(concordat_mysql_schema PRIVATE "${generated}")

concordat_add_library(
    concordat_mysql
    ALIAS concordat::mysql
    SOURCES
        address.cpp
        branch_rows.cpp
        branch_work.cpp
        clean_up.cpp
        database.cpp
        facts.cpp
        hooks.cpp
        identity.cpp
        joined_parts.cpp
        outbox.cpp
        reservation_resource.cpp
        server_check.cpp
        session.cpp
        session_pool.cpp
        sql_text.cpp
        xa_resource.cpp
    PUBLIC concordat::participant
    PRIVATE concordat_mysql_schema concordat::transport concordat::wire concordat_dep::fmt concordat_dep::mariadb
            concordat_tracing concordat_dep::json
    INSTALL mysql)
# The relay uses only sessions. With a section for each function, the linker leaves the embedded migrations out of it.
target_compile_options(concordat_mysql PRIVATE -ffunction-sections)
