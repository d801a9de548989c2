# The whole system in one thread, in virtual time, from one seed.
concordat_add_library(
    concordat_simulation
    SOURCES
        ../unit/log/memory_file_system.cpp
        clients.cpp
        cut_courses.cpp
        cutter.cpp
        deadline_watch.cpp
        disk.cpp
        fiber.cpp
        flash_sale.cpp
        group.cpp
        ledger.cpp
        lock_ledger.cpp
        locker.cpp
        lost_histories.cpp
        modelled_execution.cpp
        modelled_postgres.cpp
        modelled_reservations.cpp
        modelled_results.cpp
        modelled_session.cpp
        modelled_statements.cpp
        modelled_uses.cpp
        moved_addresses.cpp
        network.cpp
        node.cpp
        participant.cpp
        participant_bugs.cpp
        participant_replica.cpp
        plain_sagas.cpp
        plain_services.cpp
        rare_courses.cpp
        result_ledger.cpp
        second_groups.cpp
        saga_ledger.cpp
        saga_batches.cpp
        sagas.cpp
        story.cpp
        story_teller.cpp
        ticket_callers.cpp
        ticket_course.cpp
        ticket_services.cpp
        trace.cpp
        trouble.cpp
        world.cpp
    PUBLIC concordat_app
           concordat::core
           concordat::log
           concordat::participant
           concordat::postgres
           concordat::wire
           concordat_api
    PRIVATE concordat_dep::fmt concordat_dep::spdlog)

# Raw traces for tests/models/check_traces.py.
concordat_add_executable(simulation_trace SOURCES trace_main.cpp PRIVATE concordat_simulation)

concordat_add_test(
    simulation_test
    SOURCES ledger_test.cpp modelled_postgres_test.cpp saga_ledger_test.cpp simulation_test.cpp
    PRIVATE concordat_simulation
    LABEL simulation
    ARGS --gtest_filter=-Rules/*
    PROCESSOR_SECONDS 900)
concordat_register_test(simulation_bugs_test mutants 900 $<TARGET_FILE:simulation_test> --gtest_filter=Rules/*)

# The seeds are run by two processes side by side.
set_tests_properties(simulation_test PROPERTIES ENVIRONMENT "CONCORDAT_HALF=1")
concordat_register_test(simulation_second_half_test simulation 900 $<TARGET_FILE:simulation_test>
                        --gtest_filter=Simulation.keeps* --gtest_output=xml:second_half.xml)
set_tests_properties(simulation_second_half_test PROPERTIES ENVIRONMENT "CONCORDAT_HALF=2")

concordat_add_executable(simulation_story SOURCES story_main.cpp PRIVATE concordat_simulation
                                                                         concordat_dep::fmt)

concordat_add_executable(simulation_explore SOURCES explore_main.cpp PRIVATE concordat_simulation
                                                                             concordat_dep::fmt)
add_dependencies(concordat_layer_simulation simulation_explore)
concordat_register_test(simulation_explore_test simulation 900 $<TARGET_FILE:simulation_explore> --seed 1 --runs 1)

concordat_add_existing_subdirectories(mutants)
