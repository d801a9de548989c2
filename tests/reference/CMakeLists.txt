add_executable(delay_line programs/delay_line.cpp)
target_link_libraries(delay_line PRIVATE concordat::build_options)
set_target_properties(delay_line PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")

add_library(concordat_slow_syncs MODULE programs/slow_syncs.cpp)
target_link_libraries(concordat_slow_syncs PRIVATE concordat::build_options)
set_target_properties(concordat_slow_syncs PROPERTIES PREFIX "" OUTPUT_NAME slow_syncs
                                                      LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
