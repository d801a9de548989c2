# What tests/bench/orders.py measures beside the orders: their databases alone.
concordat_add_executable(
    concordat_orders_ceiling
    OUTPUT orders_ceiling
    SOURCES orders_ceiling.cpp
    PRIVATE concordat_load_parts concordat_command_line concordat_dep::fmt concordat_dep::pq)

# Its second baseline: two services without a coordinator.
concordat_add_executable(
    orders_by_hand
    SOURCES orders_by_hand.cpp
    PRIVATE concordat::participant concordat::transport concordat_command_line concordat_dep::json concordat_dep::pq)

# The order as a saga.
concordat_add_executable(
    saga_orders
    SOURCES saga_orders.cpp
    PRIVATE concordat::service concordat::outbox concordat_daemon concordat_dep::json)
target_compile_definitions(saga_orders PRIVATE CONCORDAT_VERSION="${PROJECT_VERSION}")
