# What test_lock_client.py runs: the SDK's locks as a service uses them.
concordat_add_executable(
    concordat_lock_client
    OUTPUT lock_client
    SOURCES programs/lock_client.cpp
    PRIVATE concordat::client concordat_dep::fmt)

# What harness/sleep.py loads into a program.
add_library(concordat_sleeping_clock MODULE programs/sleeping_clock.cpp)
target_link_libraries(concordat_sleeping_clock PRIVATE concordat::build_options)
target_include_directories(concordat_sleeping_clock PRIVATE "${PROJECT_SOURCE_DIR}")
set_target_properties(concordat_sleeping_clock PROPERTIES PREFIX "" OUTPUT_NAME sleeping_clock
                                                          LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")

# What test_gateways_and_names.py loads into a node.
add_library(concordat_slow_names MODULE programs/slow_names.cpp)
target_link_libraries(concordat_slow_names PRIVATE concordat::build_options ${CMAKE_DL_LIBS})
target_include_directories(concordat_slow_names PRIVATE "${PROJECT_SOURCE_DIR}")
set_target_properties(concordat_slow_names PROPERTIES PREFIX "" OUTPUT_NAME slow_names
                                                      LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
