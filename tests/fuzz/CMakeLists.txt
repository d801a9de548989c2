# Fuzz targets. As tests they run some thousand mutations from the seed CONCORDAT_SEED; scripts/test runs them under
# AddressSanitizer. Configured with clang and -DCONCORDAT_LIBFUZZER=ON, every target is a libFuzzer program instead.

option(CONCORDAT_LIBFUZZER "Build the fuzz targets for libFuzzer (needs clang)" OFF)

function(concordat_add_fuzz_target name)
    if(CONCORDAT_LIBFUZZER)
        concordat_add_executable(${name} SOURCES ${name}.cpp libfuzzer_entry.cpp PRIVATE ${ARGN})
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
        concordat_add_test(
            ${name}
            SOURCES ${name}.cpp driver.cpp mutator.cpp
            PRIVATE ${ARGN}
            LABEL fuzz
            NO_MAIN)
    endif()
endfunction()

concordat_add_fuzz_target(request_head_fuzz concordat_transport concordat_dep::boost)
concordat_add_fuzz_target(uri_fuzz concordat_transport)
concordat_add_fuzz_target(participant_contract_fuzz concordat_wire)
concordat_add_fuzz_target(api_body_fuzz concordat_api)
concordat_add_fuzz_target(segment_fuzz concordat_log)
concordat_add_fuzz_target(peer_frame_fuzz concordat_log)
concordat_add_fuzz_target(command_fuzz concordat_log)
concordat_add_fuzz_target(configuration_fuzz concordat_app)
