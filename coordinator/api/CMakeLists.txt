# The REST API that a node serves, and its console.

file(GLOB console_files CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/coordinator/console/*")
set(console "${CMAKE_CURRENT_BINARY_DIR}/console_files.cpp")
add_custom_command(
    OUTPUT "${console}"
    COMMAND "${CMAKE_COMMAND}" "-DFOLDER=${PROJECT_SOURCE_DIR}/coordinator/console" "-DOUTPUT=${console}" -P
            "${CMAKE_CURRENT_SOURCE_DIR}/console/EmbedFiles.cmake"
    DEPENDS ${console_files} console/EmbedFiles.cmake
    COMMENT "Embedding the console"
    VERBATIM)

concordat_add_library(
    concordat_api
    SOURCES access.cpp
            admission.cpp
            api.cpp
            audit_notes.cpp
            body_reading.cpp
            event_streams.cpp
            file_download.cpp
            forwarder.cpp
            forwarding.cpp
            leader_probe.cpp
            leader_wait.cpp
            overload.cpp
            problem.cpp
            query_reading.cpp
            reply_text.cpp
            request_headers.cpp
            request_metrics.cpp
            routes.cpp
            check/advice_rules.cpp
            check/check_routes.cpp
            check/facts.cpp
            check/flow_rules.cpp
            check/group_rules.cpp
            check/inspector.cpp
            check/report.cpp
            check/service_rules.cpp
            console/console_answer.cpp
            cluster/cluster_replies.cpp
            cluster/cluster_requests.cpp
            cluster/cluster_routes.cpp
            cluster/current_state.cpp
            cluster/history_reply.cpp
            cuts/cut_routes.cpp
            cuts/restore_point_routes.cpp
            groups/changes.cpp
            groups/checks.cpp
            groups/courier.cpp
            groups/cuts.cpp
            groups/group_routes.cpp
            groups/homes.cpp
            groups/lists.cpp
            groups/rechecks.cpp
            groups/routing.cpp
            groups/search.cpp
            groups/submissions.cpp
            locks/lock_replies.cpp
            locks/lock_requests.cpp
            locks/lock_routes.cpp
            registry/registry_replies.cpp
            registry/registry_requests.cpp
            registry/registry_routes.cpp
            transactions/list_query.cpp
            transactions/result_search.cpp
            transactions/saga_requests.cpp
            transactions/transaction_replies.cpp
            transactions/transaction_requests.cpp
            transactions/transaction_routes.cpp
            transactions/wait_routes.cpp
    SMALL "^(audit|check|cluster|console|cuts|event|file|registry|groups/(ch|cuts|group_routes|lists|rechecks))|list_query|wait_routes"
    PUBLIC concordat_calls concordat_core concordat_transport concordat_tracing
    PRIVATE concordat_wire concordat_dep::fmt concordat_dep::json)
target_sources(concordat_api PRIVATE "${console}")
