# Writes the files of the console into a source file, as they are.
# Run as a script: cmake -DFOLDER=… -DOUTPUT=… -P EmbedFiles.cmake

file(GLOB names RELATIVE "${FOLDER}" "${FOLDER}/*.html" "${FOLDER}/*.js" "${FOLDER}/*.css" "${FOLDER}/*.svg")
set(entries "")
foreach(name IN LISTS names)
    file(READ "${FOLDER}/${name}" bytes HEX)
    string(REGEX REPLACE ".." "\\\\x\\0" bytes "${bytes}")
    file(SHA256 "${FOLDER}/${name}" digest)
    string(SUBSTRING "${digest}" 0 16 digest)
    string(APPEND entries "        {\"${name}\", \"${bytes}\", \"\\\"${digest}\\\"\"},\n")
endforeach()

file(WRITE "${OUTPUT}"
     "#include \"coordinator/api/console/console_files.hpp\"

std::span<const concordat::api::ConsoleFile> concordat::api::console_files() noexcept {
    static constexpr ConsoleFile embedded[] = {
${entries}    };
    return embedded;
}
")
