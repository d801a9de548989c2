concordat_add_executable(
    shipping_service
    OUTPUT shipping-service
    SOURCES main.cpp
    PRIVATE concordat::inbox concordat::service concordat_daemon concordat_dep::fmt
            concordat_dep::json)
target_compile_definitions(shipping_service PRIVATE CONCORDAT_VERSION="${PROJECT_VERSION}")

# The program of docs/sdk/cpp.md.
concordat_add_executable(
    shipping-consumer
    SOURCES consumer.cpp
    PRIVATE concordat::inbox concordat_dep::json)
