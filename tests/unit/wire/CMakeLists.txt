concordat_add_test(
    unit_wire
    SOURCES characters_test.cpp duration_text_test.cpp equal_secrets_test.cpp hex_test.cpp json_reader_test.cpp
            json_text_test.cpp json_value_test.cpp log_lines_test.cpp participant_contract_test.cpp
            passwords_test.cpp problem_document_test.cpp text_file_test.cpp vocabulary_test.cpp
    PRIVATE concordat::wire concordat_dep::json
    LABEL unit)
