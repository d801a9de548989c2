# Everything but main() and the databases, so that tests can use the parts.
concordat_add_library(
    concordat_relay_core
    SOURCES
        engine/batch.cpp
        engine/engine.cpp
        engine/holds.cpp
        engine/lease_keeper.cpp
        engine/misread_text.cpp
        engine/monitor.cpp
        engine/publisher.cpp
        engine/publisher_reset.cpp
        engine/publisher_watch.cpp
        engine/reader.cpp
        engine/row_table.cpp
        engine/sweeper.cpp
        kafka/broker_watch.cpp
        kafka/envelope.cpp
        kafka/login.cpp
        kafka/producer.cpp
        kafka/properties.cpp
        kafka/send_spans.cpp
        kafka/topic_prober.cpp
        kafka/topic_settings.cpp
        metrics.cpp
        option_checks.cpp
        options.cpp
        status_server.cpp
        telemetry.cpp
    SMALL "^(option|status_server|kafka/(login|properties|topic_))"
    PUBLIC concordat_dep::pq concordat_daemon concordat_kafka concordat_tracing concordat_transport
           concordat_dep::threads
    PRIVATE concordat_mysql concordat_wire concordat_dep::fmt concordat_dep::json concordat_dep::prometheus)

concordat_add_library(
    concordat_relay_postgres
    SOURCES
        postgres/admin.cpp
        postgres/connection.cpp
        postgres/connector.cpp
        postgres/database.cpp
        postgres/leases.cpp
        postgres/read_cursor.cpp
        postgres/reader.cpp
        postgres/rights.cpp
        postgres/source.cpp
    SMALL "admin|connector|leases|rights"
    PUBLIC concordat_relay_core concordat_dep::pq
    PRIVATE concordat_wire concordat_dep::fmt)

concordat_add_library(
    concordat_relay_mysql
    SOURCES
        mysql/admin.cpp
        mysql/connection.cpp
        mysql/database.cpp
        mysql/durability.cpp
        mysql/fragments.cpp
        mysql/leases.cpp
        mysql/poll.cpp
        mysql/reader.cpp
        mysql/readiness.cpp
        mysql/source.cpp
        mysql/worker.cpp
    SMALL "admin|durability|leases|readiness"
    PUBLIC concordat_relay_core concordat_mysql
    PRIVATE concordat_wire concordat_dep::fmt concordat_dep::json)

concordat_add_executable(
    concordat_relay
    OUTPUT concordat-relay
    SOURCES main.cpp
    SMALL "."
    PRIVATE concordat_relay_mysql concordat_relay_postgres concordat_command_line concordat_dep::fmt concordat_dep::pq
            concordat_dep::rdkafka
    INSTALL relay)
target_compile_definitions(concordat_relay PRIVATE CONCORDAT_VERSION="${PROJECT_VERSION}")
