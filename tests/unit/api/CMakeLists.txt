concordat_add_test(
    api_test
    SOURCES access_test.cpp
            admission_test.cpp
            api_test.cpp
            effects_test.cpp
            leader_probe_test.cpp
            overload_test.cpp
            problem_test.cpp
            registry_requests_test.cpp
            reply_text_test.cpp
            request_headers_test.cpp
            routes_test.cpp
            transaction_replies_test.cpp
            transaction_requests_test.cpp
    PRIVATE concordat_api concordat_wire
    LABEL unit)
