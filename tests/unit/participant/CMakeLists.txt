concordat_add_test(
    unit_participant
    SOURCES acceptor_test.cpp answer_limit_test.cpp batch_test.cpp branch_routes_test.cpp connection_string_test.cpp error_test.cpp
            database_check_test.cpp named_operations_test.cpp stopping_server_test.cpp typed_rows_test.cpp typed_values_test.cpp
            callers_test.cpp clean_up_test.cpp joining_test.cpp participant_test.cpp places_test.cpp postgres_branch_test.cpp recovery_test.cpp registration_test.cpp repetitions_test.cpp retry_pauses_test.cpp service_signals_test.cpp
            service_settings_test.cpp service_tasks_test.cpp service_work_test.cpp slow_commits_test.cpp statement_text_test.cpp terminator_test.cpp typed_test.cpp
            worker_pool_test.cpp
    PRIVATE concordat::client concordat::participant concordat::service concordat::wire concordat::transport concordat_certificates
            concordat_dep::json concordat_dep::pq concordat_dep::pqxx
    LABEL unit)
