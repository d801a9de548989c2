# Writes the forward migrations into a source file, so that an installed library can apply them itself.
# Run as a script: cmake -DSTORE=postgres -DHEADER=… -DFOLDER=… -DTEXTS=… -DOUTPUT=… -P EmbedMigrations.cmake
# Each file in the list TEXTS becomes a function with its name.

include("${CMAKE_CURRENT_LIST_DIR}/../../../cmake/CppLiterals.cmake")

file(GLOB files "${FOLDER}/*.up.sql")
list(SORT files)
set(entries "")
foreach(file IN LISTS files)
    get_filename_component(name "${file}" NAME)
    if(NOT name MATCHES "^0*([0-9]+)_(.*)\\.up\\.sql$")
        message(FATAL_ERROR "not a migration's name: ${name}")
    endif()
    set(version "${CMAKE_MATCH_1}")
    set(title "${CMAKE_MATCH_2}")
    cpp_literals(literals "${file}")
    string(APPEND entries "    {${version}, \"${title}\",\n${literals}},\n")
endforeach()

set(texts "")
foreach(file IN LISTS TEXTS)
    get_filename_component(name "${file}" NAME)
    string(MAKE_C_IDENTIFIER "${name}" name)
    cpp_literals(literals "${file}")
    string(APPEND texts "std::string_view ${name}() noexcept {\n    return\n${literals};\n}\n\n")
endforeach()

set(content
    "#include \"participant-sdk/src/${HEADER}\"

#pragma GCC diagnostic ignored \"-Woverlength-strings\" // GCC and Clang have no such limit

namespace concordat::${STORE} {

namespace {

constexpr Migration embedded[] = {
${entries}};

} // namespace

std::span<const Migration> migrations() noexcept {
    return embedded;
}

${texts}} // namespace concordat::${STORE}
")
file(WRITE "${OUTPUT}" "${content}")
