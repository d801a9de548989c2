concordat_add_test(
    calls_test
    SOURCES allowed_networks_test.cpp
            batch_pause_test.cpp
            call_answers_test.cpp
            circuit_breaker_test.cpp
            gathering_test.cpp
            participant_caller_test.cpp
            plain_answer_body_test.cpp
            plain_answers_test.cpp
            plain_functions_test.cpp
            plain_requests_test.cpp
            plain_secrets_test.cpp
    PRIVATE concordat_api concordat_calls concordat_wire
    LABEL unit)
