# The inventory as a reservation. ../sale.py starts it.
concordat_add_executable(
    reserving_inventory
    SOURCES reserving_inventory.cpp
    PRIVATE concordat::service concordat_dep::json)
