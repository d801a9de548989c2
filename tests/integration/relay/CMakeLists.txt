# Programs that the pytest files of this folder drive.
concordat_add_executable(
    concordat_kafka_probe
    OUTPUT kafka_probe
    SOURCES programs/kafka_probe.cpp
    PRIVATE concordat_wire concordat_dep::rdkafka concordat_dep::fmt concordat_dep::json)

concordat_add_executable(
    concordat_outbox_writer
    OUTPUT outbox_writer
    SOURCES programs/outbox_writer.cpp
    PRIVATE concordat_outbox concordat_dep::pqxx concordat_dep::fmt concordat_command_line
            concordat_dep::threads)

concordat_add_executable(
    concordat_inbox_worker
    OUTPUT inbox_worker
    SOURCES programs/inbox_worker.cpp
    PRIVATE concordat_inbox concordat_mysql_inbox concordat_dep::pqxx concordat_dep::fmt concordat_command_line
            concordat_dep::threads)
