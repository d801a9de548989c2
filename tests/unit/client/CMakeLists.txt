concordat_add_test(
    unit_client
    SOURCES asio_test.cpp background_test.cpp client_test.cpp documents_test.cpp lease_test.cpp saga_test.cpp status_test.cpp
    PRIVATE concordat::client concordat::transport concordat_tracing concordat_certificates concordat_dep::boost concordat_dep::json
    LABEL unit)
target_compile_definitions(
    unit_client PRIVATE CONCORDAT_LEASE_VECTORS="${PROJECT_SOURCE_DIR}/participant-sdk/contract/lease-vectors.json"
                        CONCORDAT_EVENT_VECTORS="${PROJECT_SOURCE_DIR}/participant-sdk/contract/event-vectors.json")
