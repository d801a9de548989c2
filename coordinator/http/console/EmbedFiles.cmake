# Writes the console into a source file. Styles and modules become a part of index.html, which saves a round trip.
# Run as a script: cmake -DFOLDER=… -DOUTPUT=… -P EmbedFiles.cmake

# Browsers get a script without JSDoc comments, which hold the types, and without other comments.
function(read_script result name)
    file(READ "${FOLDER}/${name}" content)
    string(REGEX REPLACE "/\\*\\*[^*]*(\\*[^/][^*]*)*\\*/ ?" "" content "${content}")
    string(REGEX REPLACE "(^|\n) *// [^\n]*" "" content "${content}")
    string(REGEX REPLACE "([;,{]) // [^\n\"`]*\n" "\\1\n" content "${content}")
    # A declaration may become an assignment, which needs its mark.
    string(REGEX REPLACE "\n}\n" "\n};\n" content "${content}")
    # Indentation goes too. So a template literal of several lines must not be indented.
    string(REGEX REPLACE "\n[ \n]+" "\n" content "\n${content}")
    set(${result} "${content}" PARENT_SCOPE)
endfunction()

file(GLOB modules "${FOLDER}/*.js")
set(all_imports "")
foreach(module IN LISTS modules)
    file(STRINGS "${module}" lines REGEX "^import ")
    string(APPEND all_imports "${lines}")
endforeach()

# Appends a module to `script` as a block, behind those that it imports.
# What is imported by name becomes a variable of the whole script, so each such name must be unique.
# Further arguments: the modules that are importing it.
function(join_module name)
    list(FIND ARGN "${name}" cycle)
    if(cycle GREATER -1)
        message(FATAL_ERROR "${name}.js imports itself through ${ARGN}: move what they share to another module")
    endif()
    if(joined MATCHES " ${name} ")
        return()
    endif()
    read_script(content "${name}.js")
    set(source "from \"\\./([a-z]+)\\.js\"")
    string(REGEX MATCHALL "${source}" imports "${content}")
    list(TRANSFORM imports REPLACE "${source}" "\\1")
    foreach(import IN LISTS imports)
        join_module(${import} ${ARGN} ${name})
    endforeach()
    set(export "\nexport (async function|function|class|const) ([A-Za-z0-9_]+)")
    string(REGEX MATCHALL "${export}" exports "${content}")
    list(TRANSFORM exports REPLACE "${export}" "\\2")
    foreach(one IN LISTS exports)
        if(all_imports MATCHES " ${one}(,[^}]*)? } from \"\\./${name}\\.js")
            if(script MATCHES "\nvar ${one} =")
                message(FATAL_ERROR "${name}.js: another module exports `${one}` too. Rename one of them")
            endif()
            string(REPLACE "\nexport const ${one} =" "\nvar ${one} =" content "${content}")
            string(REGEX REPLACE "\nexport (async function|function|class) ${one}([ (])" "\nvar ${one} = \\1\\2" content "${content}")
        endif()
    endforeach()
    string(REGEX REPLACE "${export}" "\n\\1 \\2" content "${content}")
    if(all_imports MATCHES "[*] as ${name} from")
        list(JOIN exports ", " exports)
        string(APPEND content "var ${name} = { ${exports} };\n")
    endif()
    string(REGEX REPLACE "\nimport ([*] as [a-z]+|{( [A-Za-z0-9_]+,)* [A-Za-z0-9_]+ }) ${source};" "" content "${content}")
    if(content MATCHES "\n((import|export) [^\n]*)")
        message(FATAL_ERROR "${name}.js: cannot join `${CMAKE_MATCH_1}`. Export declarations, and import them by their names")
    endif()
    if(name STREQUAL "chinese") # It has the keys of the English table, in the same order.
        string(REGEX REPLACE "\n[A-Za-z0-9_]+: " "\n" content "${content}")
        string(REPLACE " = {\n" " = Object.fromEntries([\n" content "${content}")
        string(REPLACE "\n};" "\n].map((text, at) => [Object.keys(english)[at], text]));" content "${content}")
    endif()
    set(script "${script}{${content}}\n" PARENT_SCOPE)
    set(joined "${joined} ${name} " PARENT_SCOPE)
endfunction()

# The name of a text in a Content-Security-Policy: its SHA-256 in base64.
function(hash_source result text)
    set(digits "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/")
    string(SHA256 digest "${text}")
    set(encoded "")
    foreach(at RANGE 0 60 6)
        string(SUBSTRING "${digest}00" ${at} 6 group)
        foreach(shift 18 12 6 0)
            math(EXPR digit "(0x${group} >> ${shift}) & 63")
            string(SUBSTRING "${digits}" ${digit} 1 digit)
            string(APPEND encoded "${digit}")
        endforeach()
    endforeach()
    string(REGEX REPLACE ".$" "=" encoded "${encoded}")
    set(${result} "'sha256-${encoded}'" PARENT_SCOPE)
endfunction()

set(script "")
set(joined "")
join_module(english)
join_module(main)
string(REPLACE "\nconst " "\nlet " script "${script}")
# Spaces around punctuation go. Strings and templates stay, and so does the rest of a line from a nested template or a
# regular expression on.
set(kept "\"([^\"\\]|\\\\.)*\"|`([^`$\\\n]|[$]{[^`{}\n]*})*`|[`/'][^\n]*|[][=,;:?&|<>{}()!*+-]")
string(REGEX REPLACE " ?(${kept})" "\\1" script "${script}")
string(REGEX REPLACE "(${kept}) ?" "\\1" script "${script}")
# Line breaks go where no statement can end, or where one has ended with its own mark.
string(REGEX REPLACE "[;,]\n}" "}" script "${script}")
string(REGEX REPLACE "\n([].?:)|&])" "\\1" script "${script}")
string(REGEX REPLACE "([[;,{}(:?=>|&])\n" "\\1" script "${script}")
file(READ "${FOLDER}/console.css" style)
string(REGEX REPLACE "/\\*[^*]*\\*/" "" style "${style}")
string(REGEX REPLACE "[ \n]*([{};,>])[ \n]*" "\\1" style "${style}")
string(REPLACE ": " ":" style "${style}")
string(REPLACE ";}" "}" style "${style}")
if("${script}${style}" MATCHES "</script|</style|<!--")
    message(FATAL_ERROR "The console's scripts and styles stand inside HTML, so they cannot contain `${CMAKE_MATCH_0}`")
endif()
hash_source(script_hash "${script}")
hash_source(style_hash "${style}")

set(arrays "")
set(entries "")
foreach(name icon.svg index.html)
    file(READ "${FOLDER}/${name}" content)
    string(REGEX REPLACE "\n +" "\n" content "${content}")
    string(REPLACE "<link rel=\"stylesheet\" href=\"console.css\">" "<style>${style}</style>" content "${content}")
    string(REPLACE " src=\"main.js\">" ">${script}" content "${content}")
    string(SHA256 digest "${content}")
    string(SUBSTRING "${digest}" 0 16 digest)
    # An array of characters, because compilers need not accept a string of more than 64 KiB.
    string(HEX "${content}" bytes)
    string(REGEX REPLACE ".." "'\\\\x\\0'," bytes "${bytes}")
    string(MAKE_C_IDENTIFIER "${name}" array)
    string(APPEND arrays "constexpr char ${array}[] = {${bytes}};\n")
    string(APPEND entries "    {\"${name}\", {${array}, sizeof ${array}}, \"\\\"${digest}\\\"\"},\n")
endforeach()

file(WRITE "${OUTPUT}"
     "#include \"coordinator/http/console/console_files.hpp\"

namespace concordat::http {

namespace {

${arrays}
constexpr ConsoleFile embedded[] = {
${entries}};

} // namespace

std::span<const ConsoleFile> console_files() noexcept {
    return embedded;
}

std::string_view console_inline_policy() noexcept {
    return \"script-src ${script_hash}; style-src ${style_hash}\";
}

} // namespace concordat::http
")
