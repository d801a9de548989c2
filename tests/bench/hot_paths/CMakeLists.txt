concordat_add_executable(
    hot_paths
    SOURCES hot_paths.cpp
    PRIVATE concordat_api concordat::log concordat::core concordat_wire)
