# Stops the configuration with one sentence where a compiler or library would later fail with pages of errors.

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
   OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19))
    message(FATAL_ERROR "Concordat needs at least g++ 16 or clang 19, "
                        "but ${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

function(concordat_require_usable_pqxx version)
    if(NOT version MATCHES "^7\\.")
        return()
    endif()
    if(version VERSION_LESS 7.7.1)
        message(FATAL_ERROR "libpqxx ${version} cannot borrow a connection of libpq, so use 6.4, or 7.7.1 or newer.")
    endif()
    # From C++20 on, the constructors of its exceptions have one more argument.
    try_compile(links
                SOURCE_FROM_CONTENT main.cpp "#include <pqxx/except>\nint main() { throw pqxx::usage_error(\"\"); }"
                NO_CACHE LINK_LIBRARIES concordat_dep::pqxx concordat_dep::pq)
    if(NOT links)
        message(FATAL_ERROR "This libpqxx ${version} does not link with C++23, so use one that was built as C++20 or newer.")
    endif()
endfunction()
