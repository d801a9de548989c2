# Files for pkg-config, one for each component of the SDK:
#
#   g++ -std=c++23 service.cpp $(pkg-config --cflags --libs concordat-client)
#
# All libraries of the SDK are archives, so each file names those that its component stands on, in the order in which a
# linker needs them.

# Modules of pkg-config that stand for the libraries of ConcordatSdkDependencies.cmake. Those without one are named here
# by their flags.
set(CONCORDAT_MODULE_OF_openssl openssl)
set(CONCORDAT_MODULE_OF_fmt fmt) # any version will do; a service written for 0.7 may rely on getting it here
set(CONCORDAT_MODULE_OF_pqxx libpqxx)
set(CONCORDAT_MODULE_OF_pq libpq)
set(CONCORDAT_MODULE_OF_mariadb libmariadb)
set(CONCORDAT_MODULE_OF_rdkafka rdkafka)
if(TARGET opentelemetry-cpp::api)
    set(CONCORDAT_MODULE_OF_opentelemetry opentelemetry_api)
else()
    set(CONCORDAT_MODULE_OF_opentelemetry absl_variant)
    set(CONCORDAT_FLAGS_OF_opentelemetry "-DHAVE_ABSEIL -DOPENTELEMETRY_ABI_VERSION_NO=1")
endif()

# Prepends to the variable `archives` what the target stands on, and the target itself before that; adds to `modules` and
# `flags` what those need.
macro(concordat_collect_archives target)
    get_target_property(links_of_${target} ${target} LINK_LIBRARIES)
    foreach(link IN LISTS links_of_${target})
        if(link MATCHES "^concordat_dep::(.+)$")
            list(APPEND modules ${CONCORDAT_MODULE_OF_${CMAKE_MATCH_1}})
            list(APPEND flags ${CONCORDAT_FLAGS_OF_${CMAKE_MATCH_1}})
        elseif(TARGET ${link})
            get_target_property(aliased ${link} ALIASED_TARGET)
            if(NOT aliased)
                set(aliased ${link})
            endif()
            if(NOT "-l${aliased}" IN_LIST archives)
                concordat_collect_archives(${aliased})
            endif()
        endif()
    endforeach()
    list(PREPEND archives "-l${target}")
endmacro()

# For an archive that is a component; others get no file.
function(concordat_install_pkg_config target)
    string(REGEX REPLACE "^concordat_" "" component ${target})
    if(NOT component MATCHES "^(participant|client|postgres|mysql|mysql_inbox|outbox|inbox|service|opentelemetry)$")
        return()
    endif()
    set(archives "")
    set(modules "")
    set(flags "")
    concordat_collect_archives(${target})
    list(REMOVE_DUPLICATES modules)
    string(JOIN " " archives ${archives})
    string(JOIN " " modules ${modules})
    string(JOIN " " flags ${flags})
    set(folder "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
    file(RELATIVE_PATH up "/${folder}" "/")
    string(REGEX REPLACE "/$" "" up "${up}")
    configure_file("${PROJECT_SOURCE_DIR}/cmake/concordat.pc.in" "${PROJECT_BINARY_DIR}/concordat-${component}.pc" @ONLY)
    install(FILES "${PROJECT_BINARY_DIR}/concordat-${component}.pc" DESTINATION "${folder}" COMPONENT sdk)
endfunction()
