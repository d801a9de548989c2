concordat_add_library(
    concordat_wire
    ALIAS concordat::wire
    SOURCES characters.cpp doubts.cpp duration_text.cpp hex.cpp identifiers.cpp json_reader.cpp json_text.cpp
            json_value.cpp log_lines.cpp metric_text.cpp participant_contract_decode.cpp participant_contract_encode.cpp passwords.cpp
            problem_document.cpp refusal_text.cpp text_file.cpp token_source.cpp
    PUBLIC_HEADERS ../../include
    INSTALL sdk)
