# Runs when a package is made: its changelogs, and the manual pages of its programs.
#
#   package    concordatd
#   programs   files, each with an entry in manual/ that names its section and what it is
#   source, binary, version, contact, documents, manual

function(install_compressed file folder name)
    set(compressed "${binary}/packages/${package}/${name}.gz")
    execute_process(
        COMMAND gzip --best --no-name --stdout "${file}" OUTPUT_FILE "${compressed}" COMMAND_ERROR_IS_FATAL ANY)
    file(INSTALL "${compressed}" DESTINATION "${CMAKE_INSTALL_PREFIX}/${folder}")
endfunction()

file(MAKE_DIRECTORY "${binary}/packages/${package}")
install_compressed("${source}/CHANGELOG.md" "${documents}" NEWS)
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC) # SOURCE_DATE_EPOCH, if it is set
file(CONFIGURE OUTPUT "${binary}/packages/${package}/changelog" @ONLY CONTENT [[
@package@ (@version@) unstable; urgency=medium

  * Made from the source tree; what is new stands in NEWS.gz.

 -- @contact@  @now@
]])
install_compressed("${binary}/packages/${package}/changelog" "${documents}" changelog)

find_program(help2man help2man)
if(programs AND NOT help2man)
    message(STATUS "help2man is not installed: the package has no manual pages")
    return()
endif()
foreach(program IN LISTS programs)
    cmake_path(GET program FILENAME name)
    file(GLOB about "${source}/cmake/package/manual/${name}.[18]")
    cmake_path(GET about EXTENSION section)
    string(REPLACE "." "" section "${section}")
    execute_process(
        COMMAND "${help2man}" --no-info "--section=${section}" "--include=${about}" --source=Concordat "${program}"
        OUTPUT_FILE "${binary}/packages/${package}/${name}.${section}" COMMAND_ERROR_IS_FATAL ANY)
    install_compressed("${binary}/packages/${package}/${name}.${section}" "${manual}/man${section}" "${name}.${section}")
endforeach()
