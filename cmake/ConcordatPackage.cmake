# Debian packages, made by `cpack --config build/release/CPackConfig.cmake`:
#
#   concordatd             the coordinator node with its systemd unit, and the operator's command line
#   concordat-relay        the outbox relay with its systemd unit
#   concordat-sdk-dev      libraries, headers and CMake package of the participant SDK, and its migrations
#
# cmake/package/NAME has what only the package NAME holds.

# The file `copyright` has the owner's choices: docs/internals/releasing.md.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS cmake/package/copyright)
file(STRINGS cmake/package/copyright concordat_contact ENCODING UTF-8 REGEX "^Upstream-Contact: ")
string(REPLACE "Upstream-Contact: " "" concordat_contact "${concordat_contact}")
file(STRINGS cmake/package/copyright concordat_homepage ENCODING UTF-8 REGEX "^Source: ")
string(REPLACE "Source: " "" concordat_homepage "${concordat_homepage}")

function(concordat_package_documents package component)
    set(folder "${CMAKE_INSTALL_DATADIR}/doc/${package}")
    install(FILES "${PROJECT_SOURCE_DIR}/cmake/package/copyright" DESTINATION "${folder}" COMPONENT ${component})
    set(programs "")
    foreach(target IN LISTS ARGN)
        list(APPEND programs "$<TARGET_FILE:${target}>")
    endforeach()
    install(
        CODE "
            set(package ${package})
            set(programs \"${programs}\")
            set(source \"${PROJECT_SOURCE_DIR}\")
            set(binary \"${PROJECT_BINARY_DIR}\")
            set(version ${PROJECT_VERSION})
            set(contact \"${concordat_contact}\")
            set(documents \"${folder}\")
            set(manual \"${CMAKE_INSTALL_MANDIR}\")
            include(\"${PROJECT_SOURCE_DIR}/cmake/package/documents.cmake\")"
        COMPONENT ${component})
endfunction()

# Debian's libstdc++ is older than the compiler's, so each package has a copy that only its own programs load.
function(concordat_package_standard_library package component)
    execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -print-file-name=libstdc++.so OUTPUT_VARIABLE library
                    OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    file(REAL_PATH "${library}" library)
    install(FILES "${library}" DESTINATION "lib/${package}" RENAME libstdc++.so.6 COMPONENT ${component})
    set_property(TARGET ${ARGN} APPEND PROPERTY INSTALL_RPATH "$ORIGIN/../lib/${package}")
    set_property(TARGET ${ARGN} PROPERTY INSTALL_REMOVE_ENVIRONMENT_RPATH ON) # the compiler may add its own folder
endfunction()

concordat_package_standard_library(concordatd daemon concordatd concordat)
concordat_package_standard_library(concordat-relay relay concordat_relay)
concordat_package_documents(concordatd daemon concordatd concordat)
concordat_package_documents(concordat-relay relay concordat_relay)
concordat_package_documents(concordat-sdk-dev sdk)

install(
    FILES "${PROJECT_SOURCE_DIR}/cmake/package/concordatd/concordatd.service"
    DESTINATION lib/systemd/system
    COMPONENT daemon)
install(
    FILES "${PROJECT_SOURCE_DIR}/cmake/package/concordat-relay/concordat-relay.service"
    DESTINATION lib/systemd/system
    COMPONENT relay)
install(
    FILES "${PROJECT_SOURCE_DIR}/docs/reference/concordatd.yaml"
    DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/concordatd/examples"
    COMPONENT daemon)
install(
    FILES "${PROJECT_SOURCE_DIR}/cmake/package/concordat-relay/relay.yaml"
    DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/concordat-relay/examples"
    COMPONENT relay)
install(
    DIRECTORY "${PROJECT_SOURCE_DIR}/docs/operating" "${PROJECT_SOURCE_DIR}/docs/reference"
    DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/concordatd"
    COMPONENT daemon
    FILES_MATCHING PATTERN "*.md")

# The archive for any Linux (scripts/package programs) starts its programs through this launcher.
concordat_add_executable(concordat_launcher SOURCES cmake/package/archive/launcher.cpp)
target_link_options(concordat_launcher PRIVATE -static -Wl,--gc-sections)
set_target_properties(concordat_launcher PROPERTIES EXCLUDE_FROM_ALL ON)

# Packaging takes what is built; it does not build the tests first.
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME concordat)
set(CPACK_PACKAGE_VENDOR "The Concordat maintainers")
set(CPACK_PACKAGE_CONTACT "${concordat_contact}")
set(CPACK_DEBIAN_PACKAGE_HOMEPAGE "${concordat_homepage}")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_PACKAGE_DIRECTORY "${PROJECT_BINARY_DIR}/packages")
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS "${PROJECT_SOURCE_DIR}/cmake/package/strip_libraries.cmake")
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_COMPONENTS_ALL daemon relay sdk)

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_DAEMON_PACKAGE_NAME concordatd)
set(CPACK_DEBIAN_DAEMON_DESCRIPTION
    "Distributed transaction coordinator\n\
A node of a cluster that carries transactions through several services by two- or\n\
three-phase commit, and keeps every decision in a replicated log. With the\n\
operator's command line, concordat.")
set(CPACK_DEBIAN_RELAY_PACKAGE_NAME concordat-relay)
set(CPACK_DEBIAN_RELAY_DESCRIPTION
    "Relay of outbox messages from PostgreSQL, MySQL or MariaDB to Kafka\n\
Publishes the events that services wrote with their transactions: none is lost,\n\
and the events of a key stay in order.")
set(CPACK_DEBIAN_SDK_PACKAGE_NAME concordat-sdk-dev)
set(CPACK_DEBIAN_SDK_DESCRIPTION
    "C++ libraries to take part in Concordat's transactions\n\
Static libraries, headers and a CMake package: participants on PostgreSQL,\n\
MySQL and MariaDB, clients, outbox and inbox.")
set(CPACK_DEBIAN_SDK_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_SDK_PACKAGE_SHLIBDEPS OFF)
set(CPACK_DEBIAN_SDK_PACKAGE_DEPENDS
    "libboost1.81-dev | libboost-dev (>= 1.81), libssl-dev, libpqxx-dev, libpq-dev, librdkafka-dev, nlohmann-json3-dev, libfmt-dev, pkg-config")
set(CPACK_DEBIAN_SDK_PACKAGE_SUGGESTS "opentelemetry-cpp-dev, libabsl-dev, libmariadb-dev")
foreach(component DAEMON RELAY)
    string(TOLOWER "${CPACK_DEBIAN_${component}_PACKAGE_NAME}" package)
    file(GLOB scripts "${PROJECT_SOURCE_DIR}/cmake/package/${package}/p*")
    # dpkg-shlibdeps passes over libraries without a version in their name.
    set(CPACK_DEBIAN_${component}_PACKAGE_DEPENDS "adduser, opentelemetry-cpp")
    set(CPACK_DEBIAN_${component}_PACKAGE_CONTROL_STRICT_PERMISSION ON)
    set(CPACK_DEBIAN_${component}_PACKAGE_CONTROL_EXTRA "${scripts}")
endforeach()

include(CPack)
