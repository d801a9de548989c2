concordat_add_test(
    relay_unit_test
    LABEL unit
    SOURCES
        batch_test.cpp
        envelope_test.cpp
        holds_test.cpp
        isolation_test.cpp
        misread_text_test.cpp
        options_test.cpp
        partitions_test.cpp
        producer_test.cpp
        read_cursor_test.cpp
        refused_writes_test.cpp
        routes_test.cpp
        row_table_test.cpp
        settled_ids_test.cpp
        sweep_test.cpp
        topic_settings_test.cpp
    PRIVATE concordat_relay_postgres)
