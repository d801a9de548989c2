# The calls that a leader makes to participants and to external APIs.

concordat_add_library(
    concordat_calls
    SOURCES allowed_networks.cpp
            call_answers.cpp
            call_groups.cpp
            call_payloads.cpp
            call_requests.cpp
            call_troubles.cpp
            circuit_breaker.cpp
            fields.cpp
            gathering.cpp
            header_fields.cpp
            http_requests.cpp
            participant_caller.cpp
            participant_questions.cpp
            plain/answer_body.cpp
            plain/answers.cpp
            plain/bodies.cpp
            plain/defaults.cpp
            plain/function.cpp
            plain/paths.cpp
            plain/requests.cpp
            plain/secret_headers.cpp
            plain/secret_watch.cpp
            plain/secrets_in_use.cpp
            plain/templates.cpp
            plain/text_templates.cpp
            plain/verdicts.cpp
            plain/warnings.cpp
    SMALL "^plain/(defaults|function|secret_headers|secret_watch|warnings)"
    PUBLIC concordat_core concordat_transport concordat_tracing
    PRIVATE concordat_wire concordat_dep::fmt concordat_dep::iconv concordat_dep::zlib)
