# The services and terminals of the workload that is derived from TPC-C. ../tpcc_runs.py starts them.
concordat_add_executable(
    tpcc_service
    SOURCES service.cpp
    PRIVATE concordat::service concordat_dep::json)

concordat_add_executable(
    tpcc_terminals
    SOURCES terminals.cpp
    PRIVATE concordat::service concordat_load_parts concordat_command_line concordat_dep::json concordat_dep::fmt)
