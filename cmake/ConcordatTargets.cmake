# Functions with which every folder declares its targets. They put warnings, sanitizers and the include
# root (the top of the source tree) on the target, so that a folder's CMakeLists.txt is a list of files
# and a list of libraries.
#
#   concordat_add_library(<target>
#       [ALIAS concordat::name]       name for other folders and for the installed package
#       SOURCES file...               .cpp files (headers are found through the include root)
#       [SMALL regex]                 those of them that seldom run; releases optimise them for size
#       [PUBLIC library...]           libraries whose types appear in the headers
#       [PRIVATE library...]          libraries used only by the .cpp files
#       [PUBLIC_HEADERS dir]          folder of installed headers, e.g. ../../include; used as <concordat/x.hpp>
#       [INSTALL component])          part of the installed SDK package, in that component
#
#   concordat_add_executable(<target> [OUTPUT name] SOURCES file... [SMALL regex] PRIVATE library... [INSTALL component])
#       The program lands in <build>/bin.
#
#   concordat_add_test(<target> SOURCES file... PRIVATE library...
#       LABEL unit|golden|simulation|mutants|fuzz|bench [PROCESSOR_SECONDS limit] [ARGS argument...] [NO_MAIN])
#       One GoogleTest program, one ctest entry of the same name. With NO_MAIN the sources bring their own main().
#
#   concordat_add_protobuf(<target> FILES file.proto...)
#       Adds generated lite-runtime sources to an existing target. A file coordinator/log/x.proto is
#       included as "coordinator/log/x.pb.h".

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/lib")

function(concordat_add_existing_subdirectories)
    foreach(folder IN LISTS ARGN)
        if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
            add_subdirectory(${folder})
        endif()
    endforeach()
endfunction()

function(concordat_require_arguments function_name)
    if(ARG_UNPARSED_ARGUMENTS)
        message(FATAL_ERROR "${function_name}: unknown arguments ${ARG_UNPARSED_ARGUMENTS}")
    endif()
    if(NOT ARG_SOURCES)
        message(FATAL_ERROR "${function_name}: SOURCES is missing")
    endif()
endfunction()

# concordat_unity_build(<variable> <target> [REPLACED] file...)
#
# Sets the variable to what is compiled instead of the files: each CONCORDAT_TOGETHER of them become one source that
# includes them. Half of the time of a compiler goes into headers and templates that every source repeats. The names
# that a source keeps to itself must therefore be its own within a target. Generated files stay alone.
#
# Two kinds of tests have copies of some sources and link them before the libraries: those with crash points, and those
# with seeded bugs (CONCORDAT_MUTATED). The linker leaves an object of a library out only as a whole, so sources are
# joined only with what is replaced at the same time. REPLACED: these are the copies.
function(concordat_unity_build variable target)
    cmake_parse_arguments(ARG "REPLACED" "" "" ${ARGN})
    set(written "")
    foreach(kind together points mutated mutated_points)
        set(${kind} "")
    endforeach()
    foreach(file IN LISTS ARG_UNPARSED_ARGUMENTS)
        get_filename_component(absolute "${file}" ABSOLUTE)
        cmake_path(IS_PREFIX PROJECT_BINARY_DIR "${absolute}" is_generated)
        if(CONCORDAT_TOGETHER LESS 2 OR is_generated OR NOT EXISTS "${absolute}" OR NOT file MATCHES "\\.cpp$")
            list(APPEND written "${file}")
            continue()
        endif()
        # Relative to the include root: the text is the same in every clone, and ccache knows it again.
        file(RELATIVE_PATH relative "${PROJECT_SOURCE_DIR}" "${absolute}")
        set(kind "")
        if(CONCORDAT_FAULT_PROGRAMS AND NOT ARG_REPLACED AND NOT CONCORDAT_SDK_ALONE) # the SDK alone has no such tests
            file(STRINGS "${absolute}" points_of_file REGEX "CONCORDAT_FAILPOINT\\(" LIMIT_COUNT 1)
            if(relative IN_LIST CONCORDAT_MUTATED)
                list(APPEND kind mutated)
            endif()
            if(points_of_file)
                list(APPEND kind points)
            endif()
        endif()
        list(JOIN kind "_" kind)
        if(NOT kind)
            set(kind together)
        endif()
        list(APPEND ${kind} "${relative}")
    endforeach()
    foreach(kind together points mutated mutated_points)
        string(REGEX REPLACE "_together$" "" name "${target}_${kind}")
        concordat_write_together(sources ${name} ${${kind}})
        list(APPEND written ${sources})
    endforeach()
    set(${variable} ${written} PARENT_SCOPE)
endfunction()

# Writes the sources that include the given ones, which are named as in an #include.
function(concordat_write_together variable target)
    set(written "")
    list(LENGTH ARGN total)
    if(total EQUAL 0)
        set(${variable} "" PARENT_SCOPE)
        return()
    endif()
    # Groups of one size: nobody waits for the last one.
    math(EXPR groups "(${total} + ${CONCORDAT_TOGETHER} - 1) / ${CONCORDAT_TOGETHER}")
    math(EXPR count "(${total} + ${groups} - 1) / ${groups}")
    math(EXPR last "${total} - 1")
    foreach(first RANGE 0 ${last} ${count})
        list(SUBLIST ARGN ${first} ${count} group)
        list(TRANSFORM group REPLACE "(.+)" "#include \"\\1\"\n")
        string(JOIN "" text ${group})
        set(name "${CMAKE_CURRENT_BINARY_DIR}/together/${target}_${first}.cpp")
        file(GENERATE OUTPUT "${name}" CONTENT "${text}")
        list(APPEND written "${name}")
    endforeach()
    set(${variable} ${written} PARENT_SCOPE)
endfunction()

# Sets the variable to what is compiled for ARG_SOURCES, in which those that match ARG_SMALL stay among themselves.
function(concordat_sources_of variable target)
    set(small "")
    if(ARG_SMALL AND CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
        set(small ${ARG_SOURCES})
        list(FILTER small INCLUDE REGEX "${ARG_SMALL}")
        list(FILTER ARG_SOURCES EXCLUDE REGEX "${ARG_SMALL}")
        concordat_unity_build(small ${target}_small ${small})
        set_source_files_properties(${small} PROPERTIES COMPILE_OPTIONS -Os)
    endif()
    concordat_unity_build(others ${target} ${ARG_SOURCES})
    set(${variable} ${others} ${small} PARENT_SCOPE)
endfunction()

function(concordat_add_library target)
    cmake_parse_arguments(ARG "" "SMALL;ALIAS;PUBLIC_HEADERS;INSTALL" "SOURCES;PUBLIC;PRIVATE" ${ARGN})
    concordat_require_arguments("concordat_add_library(${target})")

    # Headers alone: what links the library does not need them.
    list(TRANSFORM ARG_PRIVATE REPLACE "^concordat_dep::(boost|json)$" "$<BUILD_INTERFACE:\\0>")

    concordat_sources_of(sources ${target})
    add_library(${target} STATIC ${sources})
    target_include_directories(${target} PUBLIC "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>")
    target_compile_features(${target} PUBLIC cxx_std_23)
    target_link_libraries(
        ${target}
        PUBLIC ${ARG_PUBLIC}
        PRIVATE ${ARG_PRIVATE} "$<BUILD_INTERFACE:concordat::build_options>")
    if(concordat_dep::fmt IN_LIST ARG_PRIVATE AND CMAKE_CURRENT_SOURCE_DIR MATCHES "/participant-sdk/src/[a-z]+$")
        # The SDK's archives get their own copy of fmt under another name, so that a service may use any version.
        target_compile_definitions(${target} PRIVATE FMT_HEADER_ONLY fmt=concordat_fmt)
    endif()
    # A program uses only a part of a library, and with this the linker can drop the rest.
    target_compile_options(${target} PRIVATE $<$<CONFIG:RelWithDebInfo>:-ffunction-sections>)
    if(ARG_ALIAS)
        add_library(${ARG_ALIAS} ALIAS ${target})
        string(REGEX REPLACE "^.*::" "" export_name "${ARG_ALIAS}")
        set_target_properties(${target} PROPERTIES EXPORT_NAME "${export_name}")
    endif()
    if(ARG_PUBLIC_HEADERS)
        get_filename_component(headers "${ARG_PUBLIC_HEADERS}" ABSOLUTE)
        target_include_directories(
            ${target} PUBLIC "$<BUILD_INTERFACE:${headers}>"
                             "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
        set_property(GLOBAL APPEND PROPERTY CONCORDAT_PUBLIC_HEADER_FOLDERS "${headers}")
    endif()
    if(ARG_INSTALL)
        set_property(GLOBAL APPEND PROPERTY CONCORDAT_INSTALLED_LIBRARIES ${target})
        set_target_properties(${target} PROPERTIES CONCORDAT_COMPONENT "${ARG_INSTALL}")
        # For <concordat/component.hpp>. The project's own targets link what they need.
        string(TOUPPER "CONCORDAT_LINKED_${ARG_INSTALL}" linked)
        if(PROJECT_IS_TOP_LEVEL)
            target_compile_definitions(
                ${target} INTERFACE "$<INSTALL_INTERFACE:CONCORDAT_LINKED>" "$<INSTALL_INTERFACE:${linked}>")
        else()
            target_compile_definitions(${target} PUBLIC CONCORDAT_LINKED ${linked})
        endif()
    endif()
endfunction()

function(concordat_add_executable target)
    cmake_parse_arguments(ARG "" "OUTPUT;SMALL;INSTALL" "SOURCES;PRIVATE" ${ARGN})
    concordat_require_arguments("concordat_add_executable(${target})")

    concordat_sources_of(sources ${target})
    add_executable(${target} ${sources})
    target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}")
    target_link_libraries(${target} PRIVATE ${ARG_PRIVATE} concordat::build_options)
    if(ARG_OUTPUT)
        set_target_properties(${target} PROPERTIES OUTPUT_NAME "${ARG_OUTPUT}")
    endif()
    if(ARG_INSTALL)
        install(TARGETS ${target} RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT "${ARG_INSTALL}")
    endif()
endfunction()

# The limits end only a program that hangs. A test that runs in the background may get a tenth of a core, so its limit
# is processor time.
function(concordat_register_test name label processor_seconds)
    if(processor_seconds)
        add_test(NAME ${name} COMMAND prlimit --cpu=${processor_seconds}: ${ARGN})
        math(EXPR seconds "10 * ${processor_seconds}")
    else()
        add_test(NAME ${name} COMMAND ${ARGN})
        set(seconds 900)
    endif()
    set_tests_properties(${name} PROPERTIES LABELS "${label}" TIMEOUT ${seconds})
endfunction()

# Adds a program for each *_test.cpp of a test target, with the target's other sources, libraries and definitions.
# The program of tests/unit/core/ids_test.cpp is unit-core-ids_test; scripts/runner/cpp_tests.py relies on that rule.
function(concordat_add_program_per_test_file target)
    cmake_parse_arguments(ARG "" "" "SOURCES;PRIVATE" ${ARGN})
    set(files ${ARG_SOURCES})
    set(shared ${ARG_SOURCES})
    list(FILTER files INCLUDE REGEX "_test\\.cpp$")
    list(FILTER shared EXCLUDE REGEX "_test\\.cpp$")

    set(usage ${target}_usage)
    add_library(${usage} INTERFACE)
    target_include_directories(${usage} INTERFACE "${PROJECT_SOURCE_DIR}")
    target_compile_definitions(${usage} INTERFACE "$<TARGET_PROPERTY:${target},COMPILE_DEFINITIONS>")
    target_link_libraries(${usage} INTERFACE ${ARG_PRIVATE} concordat::build_options)
    set(objects "")
    if(shared)
        set(objects ${target}_shared)
        concordat_unity_build(sources ${objects} ${shared})
        add_library(${objects} OBJECT EXCLUDE_FROM_ALL ${sources})
        target_link_libraries(${objects} PRIVATE ${usage})
    endif()
    foreach(file IN LISTS files)
        get_filename_component(absolute "${file}" ABSOLUTE)
        file(RELATIVE_PATH name "${PROJECT_SOURCE_DIR}/tests" "${absolute}")
        string(REGEX REPLACE "\\.cpp$" "" name "${name}")
        string(REPLACE "/" "-" name "${name}")
        add_executable(${name} EXCLUDE_FROM_ALL "${file}")
        target_link_libraries(${name} PRIVATE ${objects} ${usage})
    endforeach()
endfunction()

function(concordat_add_test target)
    cmake_parse_arguments(ARG "NO_MAIN" "LABEL;PROCESSOR_SECONDS" "SOURCES;PRIVATE;ARGS" ${ARGN})
    concordat_require_arguments("concordat_add_test(${target})")
    if(NOT ARG_LABEL)
        message(FATAL_ERROR "concordat_add_test(${target}): LABEL is missing")
    endif()
    if(ARG_NO_MAIN)
        set(framework concordat_dep::gtest)
    else()
        set(framework concordat_dep::gtest_main)
    endif()

    concordat_add_executable(${target} SOURCES ${ARG_SOURCES} PRIVATE ${ARG_PRIVATE} ${framework})
    concordat_register_test(${target} ${ARG_LABEL} "${ARG_PROCESSOR_SECONDS}" $<TARGET_FILE:${target}> ${ARG_ARGS})
    if(CONCORDAT_PROGRAM_PER_TEST_FILE AND ARG_LABEL MATCHES "^(unit|golden)$")
        concordat_add_program_per_test_file(${target} SOURCES ${ARG_SOURCES} PRIVATE ${ARG_PRIVATE} ${framework})
    endif()
    # One target per layer, so that scripts/test builds what a layer needs and no more.
    if(NOT TARGET concordat_layer_${ARG_LABEL})
        add_custom_target(concordat_layer_${ARG_LABEL})
    endif()
    add_dependencies(concordat_layer_${ARG_LABEL} ${target})
endfunction()

function(concordat_add_protobuf target)
    cmake_parse_arguments(ARG "" "" "FILES" ${ARGN})
    set(generated_root "${PROJECT_BINARY_DIR}/generated")
    foreach(file IN LISTS ARG_FILES)
        get_filename_component(absolute "${file}" ABSOLUTE)
        file(RELATIVE_PATH relative "${PROJECT_SOURCE_DIR}" "${absolute}")
        string(REGEX REPLACE "\\.proto$" "" stem "${relative}")
        set(outputs "${generated_root}/${stem}.pb.cc" "${generated_root}/${stem}.pb.h")
        file(MAKE_DIRECTORY "${generated_root}")
        add_custom_command(
            OUTPUT ${outputs}
            COMMAND protobuf::protoc "--cpp_out=lite:${generated_root}" "-I${PROJECT_SOURCE_DIR}" "${absolute}"
            DEPENDS "${absolute}"
            COMMENT "Generating ${stem}.pb.cc"
            VERBATIM)
        # Made by a target without libraries, so that nobody who wants the header waits for them.
        string(MAKE_C_IDENTIFIER "generate_${stem}" generation)
        add_custom_target(${generation} DEPENDS ${outputs})
        add_dependencies(${target} ${generation})
        target_sources(${target} PRIVATE ${outputs})
        # The generator's output is not held to this project's warnings.
        set_source_files_properties("${generated_root}/${stem}.pb.cc" PROPERTIES COMPILE_OPTIONS "-w")
    endforeach()
    target_include_directories(${target} SYSTEM PUBLIC "$<BUILD_INTERFACE:${generated_root}>")
    target_link_libraries(${target} PUBLIC concordat_dep::protobuf)
endfunction()
