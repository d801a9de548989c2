concordat_add_library(
    concordat_client
    ALIAS concordat::client
    SOURCES background.cpp client.cpp cut.cpp dev_node.cpp documents.cpp exchange.cpp group_list.cpp groups.cpp
            interactive_saga.cpp lease.cpp lock_documents.cpp lock_follower.cpp locks.cpp saga_run.cpp
    PUBLIC concordat::wire
    PRIVATE concordat_tracing concordat::transport
    PUBLIC_HEADERS ../../include
    INSTALL client)
