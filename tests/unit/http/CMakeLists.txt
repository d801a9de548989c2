concordat_add_test(
    http_test
    SOURCES access_test.cpp
            admission_test.cpp
            allowed_networks_test.cpp
            batch_pause_test.cpp
            gathering_test.cpp
            api_test.cpp
            call_answers_test.cpp
            circuit_breaker_test.cpp
            effects_test.cpp
            leader_probe_test.cpp
            overload_test.cpp
            participant_caller_test.cpp
            plain_answer_body_test.cpp
            plain_answers_test.cpp
            plain_functions_test.cpp
            plain_requests_test.cpp
            plain_secrets_test.cpp
            problem_test.cpp
            registry_requests_test.cpp
            reply_text_test.cpp
            request_headers_test.cpp
            routes_test.cpp
            transaction_replies_test.cpp
            transaction_requests_test.cpp
    PRIVATE concordat_http concordat_wire
    LABEL unit)
