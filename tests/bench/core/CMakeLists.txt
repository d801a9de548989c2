if(NOT TARGET concordat_dep::benchmark)
    return() # `scripts/setup campaigns` installs it
endif()
concordat_add_executable(
    core_bench
    SOURCES core_bench.cpp
    PRIVATE concordat::core concordat_dep::benchmark)
