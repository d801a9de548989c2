# A later version of the coordinator, as far as upgrades are concerned. Its own copy of levels.cpp is linked before the library's.
concordat_add_executable(
    concordatd_next
    OUTPUT concordatd-next
    SOURCES $<TARGET_OBJECTS:concordatd> programs/next_level.cpp
    PRIVATE $<TARGET_PROPERTY:concordatd,LINK_LIBRARIES>)

# The last release's order service, built with today's SDK. Today's example cannot run beside that release's replicas or nodes.
# A tree without that history gets today's source instead, and the tests that need the program skip.
file(STRINGS "${PROJECT_SOURCE_DIR}/tests/harness/released.py" releases REGEX "^    Release\\(")
list(POP_BACK releases release)
string(REGEX REPLACE ".*, \"([0-9a-f]+)\".*" "\\1" commit "${release}")
set(earlier "${CMAKE_CURRENT_BINARY_DIR}/${commit}")
execute_process(
    COMMAND git archive --output "${earlier}.tar" ${commit} participant-sdk/examples
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
    RESULT_VARIABLE failure
    ERROR_QUIET)
if(failure)
    set(earlier "${PROJECT_SOURCE_DIR}")
else()
    file(ARCHIVE_EXTRACT INPUT "${earlier}.tar" DESTINATION "${earlier}")
endif()
concordat_add_executable(
    earlier_order_service
    OUTPUT earlier-order-service
    SOURCES "${earlier}/participant-sdk/examples/order/main.cpp"
    PRIVATE $<TARGET_PROPERTY:order_service,LINK_LIBRARIES>)
target_include_directories(earlier_order_service BEFORE PRIVATE "${earlier}")
target_compile_definitions(earlier_order_service PRIVATE CONCORDAT_VERSION="${PROJECT_VERSION}")
set_target_properties(earlier_order_service PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # no linter reads it
