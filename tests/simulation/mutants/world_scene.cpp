#include "tests/simulation/mutants/scenes.hpp"
#include "tests/simulation/world.hpp"

namespace concordat::mutants {

void run_world(std::uint64_t seed) {
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::lost_majority));
    static_cast<void>(simulation::World(seed, simulation::Bug::none).run());
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::slow_leader));
}

void run_restore(std::uint64_t seed) {
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::restored_group));
}

void run_operators(std::uint64_t seed) {
    using simulation::Course;
    for (const Course course : {Course::old_leader_disk, Course::restored_everywhere,
                                Course::founded_beside_old_disks, Course::only_voter_disk}) {
        static_cast<void>(simulation::World(seed, simulation::Bug::none).run(course));
    }
}

void run_histories(std::uint64_t seed) {
    using simulation::Course;
    for (const Course course : {Course::empty_group, Course::old_disks, Course::repeated_commits,
                                Course::moved_participants, Course::second_database,
                                Course::reused_saga, Course::half_done_sagas}) {
        static_cast<void>(simulation::World(seed, simulation::Bug::none).run(course));
    }
}

void run_plain(std::uint64_t seed) {
    for (const auto course :
         {simulation::Course::plain_services, simulation::Course::plain_restored}) {
        static_cast<void>(simulation::World(seed, simulation::Bug::none).run(course));
    }
}

void run_cuts(std::uint64_t seed) {
    for (const auto course : {simulation::Course::cuts, simulation::Course::cuts_restored,
                              simulation::Course::copied_database}) {
        static_cast<void>(simulation::World(seed, simulation::Bug::none).run(course));
    }
}

void run_sale(std::uint64_t seed) {
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::flash_sale));
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::ordered_sale));
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::shared_services));
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::saga_batches));
}

void run_steps(std::uint64_t seed) {
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::shared_commits));
}

void run_tickets(std::uint64_t seed) {
    static_cast<void>(
        simulation::World(seed, simulation::Bug::none).run(simulation::Course::tickets));
}

} // namespace concordat::mutants
