concordat_add_library(
    concordat_participant
    ALIAS concordat::participant
    SOURCES
        acceptor.cpp
        batch.cpp
        branch_routes.cpp
        callers.cpp
        clean_up.cpp
        database_check.cpp
        delivery.cpp
        facts.cpp
        header_value.cpp
        metrics.cpp
        operations.cpp
        outbound.cpp
        participant.cpp
        participant_server.cpp
        places.cpp
        preparers.cpp
        reasons.cpp
        recovery.cpp
        repetitions.cpp
        terminator.cpp
        worker_pool.cpp
        # What the resources of all databases share.
        ../store/branch_context.cpp
        ../store/branch_hooks.cpp
        ../store/call_headers.cpp
        ../store/joined_work.cpp
        ../store/service_work.cpp
    PUBLIC concordat::wire
    PRIVATE concordat_tracing concordat::transport concordat_dep::fmt
    PUBLIC_HEADERS ../../include
    INSTALL participant)
