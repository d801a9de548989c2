# The participant that the pytest files of this folder drive.
concordat_add_executable(
    concordat_branch_service
    OUTPUT branch_service
    SOURCES programs/branch_service.cpp
    PRIVATE concordat::outbox concordat::participant concordat::postgres concordat_command_line
            concordat_dep::json concordat_dep::fmt)
# The C++ service of tests/scenes.
concordat_add_executable(
    concordat_scene_service
    OUTPUT scene_service
    SOURCES programs/scene_service.cpp
    PRIVATE concordat::mysql concordat::outbox concordat::service concordat::transport concordat_dep::json)
# The program of docs/sdk/cpp.md.
concordat_add_executable(
    concordat_joined_bank
    OUTPUT joined_bank
    SOURCES programs/joined_bank.cpp
    PRIVATE concordat::service concordat_dep::json)
concordat_add_executable(
    concordat_tormented_service
    OUTPUT tormented_service
    SOURCES programs/tormented_service.cpp
    PRIVATE concordat::client concordat::postgres concordat_dep::json)
concordat_add_executable(
    concordat_handler_table
    OUTPUT handler_table
    SOURCES programs/handler_table.cpp
    PRIVATE concordat::outbox concordat::service concordat_dep::json)
concordat_add_executable(
    concordat_differential
    OUTPUT differential
    SOURCES programs/differential.cpp
    PRIVATE concordat::postgres concordat::wire concordat_dep::json concordat_dep::fmt)
