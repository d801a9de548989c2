# Service::query() beside libpq. ../orders.py --reads starts it.
concordat_add_executable(
    reads_bench
    SOURCES reads_bench.cpp
    PRIVATE concordat::service concordat_dep::json concordat_dep::pq)
