concordat_add_library(
    concordat_service
    ALIAS concordat::service
    SOURCES
        ../joining/callees.cpp
        ../joining/joining.cpp
        ../joining/joining_messages.cpp
        ../joining/open_parts.cpp
        ../joining/part.cpp
        ../joining/part_runner.cpp
        ../joining/tickets.cpp
        named_operations.cpp
        own_tables.cpp
        registration.cpp
        service.cpp
        service_settings.cpp
        settings.cpp
    PUBLIC concordat::postgres concordat::client
    PRIVATE concordat_tracing concordat::transport concordat::wire concordat_dep::fmt
    PUBLIC_HEADERS ../../include
    INSTALL service)
