# CPack strips only programs. The debug information of libraries names folders of the build machine.
file(GLOB_RECURSE libraries "${CPACK_TEMPORARY_DIRECTORY}/*.a" "${CPACK_TEMPORARY_DIRECTORY}/libstdc++.so.6")
foreach(library IN LISTS libraries)
    execute_process(COMMAND strip --strip-debug --enable-deterministic-archives "${library}" COMMAND_ERROR_IS_FATAL ANY)
endforeach()
