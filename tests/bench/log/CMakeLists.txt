if(NOT TARGET concordat_dep::benchmark)
    return() # `scripts/setup campaigns` installs it
endif()
concordat_add_executable(
    log_bench
    SOURCES log_bench.cpp
    PRIVATE concordat::log concordat::core concordat_dep::benchmark concordat_dep::gtest)
