# The participant that the pytest files of this folder drive. It links nothing of PostgreSQL.
concordat_add_executable(
    concordat_mysql_service
    OUTPUT mysql_service
    SOURCES programs/mysql_service.cpp
    PRIVATE concordat::mysql concordat::service concordat_dep::json concordat_dep::fmt)
