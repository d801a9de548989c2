# What the programs' command lines share.
concordat_add_library(
    concordat_command_line
    SOURCES command_line.cpp
    SMALL "."
    PUBLIC concordat_dep::cli11
    PRIVATE concordat_wire)
