# Hides the libraries that are not Debian's. scripts/configure adds this file to a build; no other build reads it.

set(CMAKE_IGNORE_PREFIX_PATH /usr/local /opt)
set(CMAKE_FIND_USE_PACKAGE_REGISTRY OFF)
set(ENV{PKG_CONFIG_LIBDIR} "/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig:/usr/lib/pkgconfig:/usr/share/pkgconfig")
find_program(Python3_EXECUTABLE python3 NO_CMAKE_SYSTEM_PATH)
set(CONCORDAT_REQUIRE_JEMALLOC ON) # releases are built this way, and must not lose it unnoticed
# This keeps a release's programs small. Packed relocations need glibc 2.36, which other systems may lack.
string(APPEND CMAKE_EXE_LINKER_FLAGS_RELWITHDEBINFO " -Wl,--gc-sections,-z,pack-relative-relocs")

# The compiler searches /usr/local/include before /usr/include, and has no option that removes a single folder.
# So it gets the whole list, but only where a header of Debian is hidden: other options would miss the compiler's cache.
function(concordat_hide_local_headers)
    set(folders ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
    list(FILTER folders EXCLUDE REGEX "^/usr/local/")
    file(GLOB names RELATIVE /usr/local/include /usr/local/include/*)
    foreach(name IN LISTS names)
        if(EXISTS "/usr/include/${name}" OR EXISTS "/usr/include/${CMAKE_LIBRARY_ARCHITECTURE}/${name}")
            message(STATUS "Ignoring /usr/local/include, because its ${name} hides Debian's")
            list(TRANSFORM folders PREPEND -idirafter)
            add_compile_options(-nostdinc ${folders})
            return()
        endif()
    endforeach()
endfunction()

concordat_hide_local_headers()
