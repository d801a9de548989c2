# Transcripts of the transaction core; UPDATE_GOLDEN=1 rewrites them.
concordat_add_test(
    core_golden_test
    SOURCES
        scene.cpp
        scene_events.cpp
        transcript_test.cpp
    PRIVATE concordat::core concordat_api
    LABEL golden)
