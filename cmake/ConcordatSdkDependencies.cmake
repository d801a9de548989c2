# The libraries that the SDK is linked with. Installed next to the package's configuration file, which
# includes it: a project that uses the SDK finds the same libraries under the same names.
#
# CONCORDAT_COMPONENTS names the parts of the SDK that are used, and so what is needed; empty: all of them but mysql,
# mysql_inbox and opentelemetry. Libraries of headers are needed to build the SDK, not to use an installed one.

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)

# concordat_pkg_config_dependency(<name> <pkg-config module expression>)
function(concordat_pkg_config_dependency name module)
    if(NOT TARGET concordat_dep::${name})
        pkg_check_modules(CONCORDAT_PKG_${name} REQUIRED IMPORTED_TARGET GLOBAL "${module}")
        add_library(concordat_dep::${name} INTERFACE IMPORTED GLOBAL)
        target_link_libraries(concordat_dep::${name} INTERFACE PkgConfig::CONCORDAT_PKG_${name})
    endif()
endfunction()

# concordat_dependency(<name> <library>...)
function(concordat_dependency name)
    if(NOT TARGET concordat_dep::${name})
        add_library(concordat_dep::${name} INTERFACE IMPORTED GLOBAL)
        target_link_libraries(concordat_dep::${name} INTERFACE ${ARGN})
    endif()
endfunction()

# OpenTelemetry's headers: those of the project, or else those of the system. Before version 1.21, its CMake package asks
# for gRPC's headers. Debian has such a version, whose pkg-config files also name folders that do not exist.
function(concordat_opentelemetry_dependency)
    if(NOT TARGET opentelemetry-cpp::api)
        find_package(opentelemetry-cpp 1.21 CONFIG QUIET COMPONENTS api)
    endif()
    if(TARGET opentelemetry-cpp::api)
        concordat_dependency(opentelemetry opentelemetry-cpp::api)
        return()
    endif()
    find_path(CONCORDAT_OPENTELEMETRY_HEADERS opentelemetry/trace/provider.h REQUIRED)
    find_package(absl REQUIRED)
    concordat_dependency(opentelemetry absl::variant)
    set_target_properties(
        concordat_dep::opentelemetry
        PROPERTIES INTERFACE_COMPILE_DEFINITIONS "HAVE_ABSEIL;OPENTELEMETRY_ABI_VERSION_NO=1"
                   INTERFACE_INCLUDE_DIRECTORIES "${CONCORDAT_OPENTELEMETRY_HEADERS}")
endfunction()

concordat_dependency(threads Threads::Threads)
concordat_dependency(openssl OpenSSL::SSL OpenSSL::Crypto)
if(NOT CONCORDAT_IS_INSTALLED)
    if(POLICY CMP0167)
        cmake_policy(SET CMP0167 NEW) # use Boost's own package; CMake 3.30 and newer warn otherwise
    endif()
    find_package(Boost 1.81 REQUIRED)
    concordat_dependency(boost Boost::headers Threads::Threads)
    # Asio's functions are in the archives, and a linker takes one of each name. So the SDK's Boost has a name of its own:
    # a service may use another version, or other settings. The name is a macro; headers that Boost includes through macros
    # would be looked for under it, and the last two definitions leave them out.
    set_target_properties(
        concordat_dep::boost
        PROPERTIES INTERFACE_COMPILE_DEFINITIONS
                   "BOOST_ASIO_NO_DEPRECATED;boost=concordat_boost;BOOST_NO_USER_CONFIG;BOOST_ASIO_DISABLE_BOOST_DATE_TIME")
    # This function has C linkage, and so no namespace. Boost's versions disagree on who frees its argument.
    # Boost 1.91 has the second name.
    target_compile_definitions(
        concordat_dep::boost INTERFACE boost_asio_detail_posix_thread_function=concordat_asio_thread_function
                                       asio_detail_posix_thread_function=concordat_asio_thread_function)
endif()
if(CONCORDAT_IS_INSTALLED)
    # The archives have their own copy. A project written for 0.7 may rely on the SDK to link the system's.
    concordat_dependency(fmt "$<TARGET_NAME_IF_EXISTS:fmt::fmt>")
elseif(NOT CONCORDAT_COMPONENTS OR CONCORDAT_COMPONENTS MATCHES "participant|postgres|outbox|inbox|service|mysql")
    find_package(fmt 9 REQUIRED)
    concordat_dependency(fmt fmt::fmt)
endif()
if(NOT CONCORDAT_COMPONENTS OR CONCORDAT_COMPONENTS MATCHES "postgres|outbox|(^|;)inbox|service")
    concordat_pkg_config_dependency(pqxx "libpqxx>=6.4")
    concordat_pkg_config_dependency(pq "libpq")
    if(NOT CONCORDAT_IS_INSTALLED)
        concordat_require_usable_pqxx("${CONCORDAT_PKG_pqxx_VERSION}")
    endif()
endif()
if(NOT CONCORDAT_IS_INSTALLED AND (NOT CONCORDAT_COMPONENTS OR CONCORDAT_COMPONENTS MATCHES "outbox|inbox|mysql"))
    find_package(nlohmann_json 3.11 REQUIRED)
    concordat_dependency(json nlohmann_json::nlohmann_json)
endif()
if("opentelemetry" IN_LIST CONCORDAT_COMPONENTS OR "opentelemetry" IN_LIST concordat_FIND_COMPONENTS)
    concordat_opentelemetry_dependency()
endif()
if(NOT CONCORDAT_COMPONENTS OR CONCORDAT_COMPONENTS MATCHES "inbox")
    concordat_pkg_config_dependency(rdkafka "rdkafka>=2.0")
endif()
if(CONCORDAT_COMPONENTS MATCHES "mysql" OR concordat_FIND_COMPONENTS MATCHES "mysql")
    concordat_pkg_config_dependency(mariadb "libmariadb>=3.1")
endif()
