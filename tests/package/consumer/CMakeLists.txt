# A service of somebody else: nothing from the source tree, only the installed package.
cmake_minimum_required(VERSION 4.4)
project(consumer CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(concordat 0.1 CONFIG REQUIRED COMPONENTS participant client postgres mysql mysql_inbox outbox inbox service opentelemetry)

add_executable(consumer main.cpp)
add_library(documented OBJECT ${DOCUMENTED}) # the programs of the documentation
foreach(target consumer documented)
    # What libpqxx 7 wants in place of exec_params, that of Debian 12 does not have.
    target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror
                                             -Wno-error=deprecated-declarations)
    target_link_libraries(
        ${target}
        PRIVATE concordat::participant
                concordat::client
                concordat::postgres
                concordat::mysql
                concordat::mysql_inbox
                concordat::outbox
                concordat::inbox
                concordat::service
                concordat::opentelemetry)
endforeach()
