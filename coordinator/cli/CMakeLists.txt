# concordat: the operator's command line.

concordat_add_library(
    concordat_certificates
    SOURCES certificates.cpp
    SMALL "."
    PRIVATE concordat_dep::openssl)

# The checks of `concordat participant check` are data, which libraries in other languages test themselves with.
set(vectors "${PROJECT_SOURCE_DIR}/participant-sdk/contract/vectors.json")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${vectors}")
file(READ "${vectors}" CONTRACT_VECTORS)
configure_file(check/contract_vectors.cpp.in contract_vectors.cpp @ONLY)

concordat_add_library(
    concordat_cli
    SOURCES access_command.cpp
            age_indexes.cpp
            arguments.cpp
            audit_command.cpp
            check_command.cpp
            child_command.cpp
            cluster_commands.cpp
            completion_command.cpp
            dated_backups.cpp
            documents.cpp
            grants.cpp
            group_findings.cpp
            group_survey.cpp
            json_members.cpp
            lock_commands.cpp
            lock_watch_command.cpp
            nodes_command.cpp
            participant_commands.cpp
            recheck_command.cpp
            resize_command.cpp
            retry_abort_commands.cpp
            save_command.cpp
            schema_command.cpp
            selftest_command.cpp
            session.cpp
            table.cpp
            tls_command.cpp
            transaction_commands.cpp
            transaction_filters.cpp
            transaction_list_commands.cpp
            wait_commands.cpp
            written_file.cpp
            check/contract_answers.cpp
            check/contract_check.cpp
            check/contract_peers.cpp
            check/contract_texts.cpp
            check/participant_check_command.cpp
            cuts/cut.cpp
            cuts/cut_commands.cpp
            cuts/databases.cpp
            cuts/owners.cpp
            cuts/restore_point.cpp
            cuts/sagas_file.cpp
            cuts/snapshot.cpp
            cuts/wal_servers.cpp
            groups/adding.cpp
            groups/group_commands.cpp
            groups/listed_groups.cpp
            groups/registrations.cpp
            inbox/inbox_commands.cpp
            inbox/inbox_database.cpp
            inbox/inbox_on_mysql.cpp
            inbox/inbox_status.cpp
            init/folders.cpp
            init/init_command.cpp
            init/plan.cpp
            init/secret_store.cpp
            init/secrets_command.cpp
            lock_run/done_once.cpp
            lock_run/lock_keeper.cpp
            lock_run/lock_run.cpp
            lock_run/locked_command.cpp
            lock_run/process_tree.cpp
            outbox/dead_replay.cpp
            outbox/outbox_commands.cpp
            outbox/outbox_documents.cpp
            "${CMAKE_CURRENT_BINARY_DIR}/contract_vectors.cpp"
    SMALL "."
    PUBLIC concordat_command_line
    PRIVATE concordat::client concordat_certificates concordat_transport concordat_wire concordat_dep::fmt concordat_dep::json concordat_dep::openssl
            concordat_backup_file concordat_mysql concordat_mysql_schema concordat_postgres concordat_dep::pq concordat_dep::pqxx)

concordat_add_executable(
    concordat
    OUTPUT concordat
    SOURCES main.cpp
    SMALL "."
    PRIVATE concordat_cli concordat_dep::fmt
    INSTALL daemon)
target_compile_definitions(concordat PRIVATE CONCORDAT_VERSION="${PROJECT_VERSION}")

# The commands wait for the network, and their code is a large part of the archive and the image.
foreach(target concordat concordat_cli concordat_certificates concordat_command_line)
    target_compile_options(${target} PRIVATE $<$<CONFIG:RelWithDebInfo>:-Os>)
endforeach()
