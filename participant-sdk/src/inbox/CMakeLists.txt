# The consumer without a database.
concordat_add_library(
    concordat_inbox_loop
    SOURCES checkpoint.cpp cursors.cpp dead_letter.cpp functions.cpp inbox.cpp kafka_source.cpp metrics.cpp
            options.cpp record.cpp upkeep.cpp warnings.cpp
    PUBLIC_HEADERS ../../include
    PRIVATE concordat_kafka concordat_tracing concordat_transport concordat_wire concordat_dep::fmt concordat_dep::json
            concordat_dep::openssl)

if(NOT CONCORDAT_COMPONENTS OR "inbox" IN_LIST CONCORDAT_COMPONENTS)
    concordat_add_library(
        concordat_inbox
        ALIAS concordat::inbox
        SOURCES postgres/database.cpp postgres/partitions.cpp postgres/postgres_store.cpp postgres/skipped.cpp
        PUBLIC_HEADERS ../../include
        PUBLIC concordat_dep::pqxx
        PRIVATE concordat_inbox_loop concordat_wire concordat_dep::fmt concordat_dep::pq concordat_dep::rdkafka
        INSTALL inbox)
endif()

if(NOT CONCORDAT_SDK_ALONE OR "mysql_inbox" IN_LIST CONCORDAT_COMPONENTS)
    concordat_add_library(
        concordat_mysql_inbox
        ALIAS concordat::mysql_inbox
        SOURCES mysql/mysql_store.cpp
        PUBLIC concordat::mysql
        PRIVATE concordat_inbox_loop concordat_dep::fmt concordat_dep::rdkafka
        INSTALL mysql_inbox)
endif()
