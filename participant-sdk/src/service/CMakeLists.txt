concordat_add_library(
    concordat_service
    ALIAS concordat::service
    SOURCES callees.cpp joining.cpp joining_messages.cpp open_parts.cpp own_tables.cpp part.cpp part_runner.cpp
            registration.cpp service.cpp service_settings.cpp settings.cpp tickets.cpp
    PUBLIC concordat::postgres concordat::client
    PRIVATE concordat_tracing concordat::transport concordat::wire concordat_dep::fmt
    PUBLIC_HEADERS ../../include
    INSTALL service)
