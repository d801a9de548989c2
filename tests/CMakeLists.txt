# Every layer that is written in C++ lives in a folder of its own, unit tests one level deeper (they
# mirror the source tree). A folder takes part as soon as it has a CMakeLists.txt.
file(
    GLOB layer_lists
    CONFIGURE_DEPENDS
    LIST_DIRECTORIES false
    RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}"
    "*/CMakeLists.txt"
    "*/*/CMakeLists.txt"
    "*/*/*/CMakeLists.txt")
list(SORT layer_lists)

# Tests are optimised less than the programs that ship, because that compiles sooner.
get_directory_property(options COMPILE_OPTIONS)

# A folder that includes its own children says so by being listed; its children are then left to it.
set(included_folders "")
foreach(layer_list IN LISTS layer_lists)
    get_filename_component(folder "${layer_list}" DIRECTORY)
    set(covered FALSE)
    foreach(included IN LISTS included_folders)
        string(FIND "${folder}/" "${included}/" position)
        if(position EQUAL 0)
            set(covered TRUE)
        endif()
    endforeach()
    # tests/package/consumer is a separate project that is configured against an installed tree.
    if(covered OR folder STREQUAL "package/consumer")
        continue()
    endif()
    set(folder_options ${options})
    if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND folder MATCHES "^(unit|golden)(/|$)")
        list(APPEND folder_options -O0) # the quick jobs wait for these
    elseif(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND NOT folder MATCHES "^bench/") # there speed is the matter
        list(APPEND folder_options -O1)
    endif()
    set_directory_properties(PROPERTIES COMPILE_OPTIONS "${folder_options}")
    add_subdirectory("${folder}")
    list(APPEND included_folders "${folder}")
endforeach()
