# The client of docs/guides/hot-rows.md.
concordat_add_executable(
    sale_client
    SOURCES programs/sale_client.cpp
    PRIVATE concordat::client concordat_dep::json)
