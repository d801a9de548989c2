// Runs of the whole system under faults. CONCORDAT_SEED=<first> and CONCORDAT_SEEDS=<count> choose
// them; a failure prints the seed that replays it. Two processes share them (CONCORDAT_HALF).

#include "tests/simulation/story_teller.hpp"
#include "tests/simulation/world.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <iostream>
#include <set>

namespace concordat::simulation {
namespace {

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
    const char* text = std::getenv(name);
    return text == nullptr || *text == '\0' ? otherwise : std::strtoull(text, nullptr, 10);
}

bool is_sanitized() {
    return from_environment("CONCORDAT_SANITIZED", 0) != 0;
}

/// The violation that a run ends with; empty when it ends well.
std::string violation_of(std::uint64_t seed, Bug bug, Course course = Course::trouble) {
    try {
        World(seed, bug).run(course);
        return {};
    } catch (const Violation& violation) {
        return violation.what();
    }
}

/// What the suite as a whole must have injected of every kind, per 2,000 seeds.
constexpr std::uint64_t least_injections = 1'000;
constexpr std::uint64_t full_run = 2'000;
constexpr double least_hours = 100;

struct Sums {
    Milliseconds simulated = 0;
    std::size_t committed = 0;
    std::size_t aborted = 0;
    FaultCounts faults;
    FaultCounts faults_while_undoing;
    double seconds = 0; ///< of processor time
};

void print(const Sums& sums, std::uint64_t first, std::uint64_t count) {
    std::printf("%llu runs from seed %llu: %.1f simulated hours in %.0f s of processor time "
                "(%.0f x real time), %zu committed, %zu aborted, 0 violations\n",
                static_cast<unsigned long long>(count), static_cast<unsigned long long>(first),
                static_cast<double>(sums.simulated) / 3.6e6, sums.seconds,
                static_cast<double>(sums.simulated) / 1000 / sums.seconds, sums.committed,
                sums.aborted);
    std::printf("%-28s %12s %26s\n", "injected", "times", "while a saga was undone");
    for (std::size_t kind = 0; kind < fault_kinds; ++kind) {
        const auto fault = static_cast<Fault>(kind);
        std::printf("%-28s %12llu %26llu\n", std::string(name_of(fault)).c_str(),
                    static_cast<unsigned long long>(sums.faults.of(fault)),
                    static_cast<unsigned long long>(sums.faults_while_undoing.of(fault)));
    }
}

// Under every kind of fault every invariant holds, and when the faults heal everything that was
// begun comes to its end. The table shows that every kind was really injected.
TEST(Simulation, keeps_its_promises_under_all_faults) {
    std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 10 : 60);
    // The test command runs two halves side by side.
    if (const std::uint64_t half = from_environment("CONCORDAT_HALF", 0); half != 0 && count > 1) {
        count /= 2;
        first += (half - 1) * count;
    }
    Sums sums;
    const std::clock_t started = std::clock();
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        try {
            const Figures figures = World(seed, Bug::none).run();
            sums.simulated += figures.simulated;
            sums.committed += figures.committed;
            sums.aborted += figures.aborted;
            sums.faults += figures.faults;
            sums.faults_while_undoing += figures.faults_while_undoing;
        } catch (const Violation& violation) {
            FAIL() << violation.what() << "\nseed " << seed << "; replay: CONCORDAT_SEED=" << seed
                   << " CONCORDAT_SEEDS=1 build/release/bin/simulation_test "
                      "--gtest_filter='Simulation.keeps*'"
                   << "\nits story: build/release/bin/simulation_story --seed " << seed;
        }
    }
    sums.seconds = static_cast<double>(std::clock() - started) / CLOCKS_PER_SEC;
    print(sums, first, count);
    // A simulator in which nothing happens finds nothing.
    EXPECT_GT(sums.committed, count * 100);
    EXPECT_GT(sums.aborted, count * 50);
    if (count >= full_run / 2) { // fewer are a sample
        EXPECT_GE(static_cast<double>(sums.simulated) / 3.6e6 * full_run,
                  least_hours * static_cast<double>(count));
        for (std::size_t kind = 0; kind < fault_kinds; ++kind) {
            EXPECT_GE(sums.faults.of(static_cast<Fault>(kind)) * full_run, least_injections * count)
                << name_of(static_cast<Fault>(kind));
        }
    }
}

// Small seeds ask for no results, and a run in which none arrives would check nothing.
TEST(Simulation, compares_results_with_their_work) {
    EXPECT_GT(World(last_plain_seed + 1, Bug::none).run().results, 50U);
}

// Two of three disks are lost at any moment, and the nodes come back in any order: what the third
// one holds stays the only truth, though nobody may hear it any more.
TEST(Simulation, founds_no_second_group_when_a_majority_loses_its_disks) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = 3 * from_environment("CONCORDAT_SEEDS", is_sanitized() ? 10 : 40);
    std::size_t committed = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        try {
            committed += World(seed, Bug::none).run(Course::lost_majority).committed;
        } catch (const Violation& violation) {
            FAIL() << violation.what()
                   << "\nits story: build/release/bin/simulation_story --course "
                   << "lost_majority --seed " << seed;
        }
    }
    EXPECT_GT(committed, count * 5);
}

// A new group goes on from an older state. Nobody can know what it has lost but the participants:
// they settle it among themselves, and none of them ends a transaction otherwise than the others.
TEST(Simulation, settles_with_the_participants_what_a_restored_group_has_lost) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 10 : 100);
    std::size_t committed = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        try {
            committed += World(seed, Bug::none).run(Course::restored_group).committed;
        } catch (const Violation& violation) {
            FAIL() << violation.what()
                   << "\nits story: build/release/bin/simulation_story --course "
                   << "restored_group --seed " << seed;
        }
    }
    EXPECT_GT(committed, count * 20);
}

// Services that know nothing of sagas lose, delay and forget, beside all other faults. Each call
// takes effect once at most, the books agree in the end, and a person is asked only after a fault.
TEST(Simulation, finds_out_what_became_of_calls_of_plain_services) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 5 : 30);
    Figures sums;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        for (const char* course : {"plain_services", "plain_restored"}) {
            try {
                const Figures figures =
                    World(seed, Bug::none).run(course_named(course).value_or(Course::trouble));
                sums.committed += figures.committed;
                sums.aborted += figures.aborted;
                sums.plain_calls += figures.plain_calls;
                sums.questions += figures.questions;
            } catch (const Violation& violation) {
                ADD_FAILURE() << violation.what()
                              << "\nits story: build/release/bin/simulation_story --course "
                              << course << " --seed " << seed;
            }
        }
    }
    std::cout << 2 * count << " runs: " << sums.committed << " committed, " << sums.aborted
              << " aborted, " << sums.plain_calls << " calls of plain services, " << sums.questions
              << " answers of a person\n";
    EXPECT_GT(sums.committed, count * 10);
    EXPECT_GT(sums.plain_calls, count * 50);
    EXPECT_GT(sums.questions, count);
}

// No confirmed cut has half a transaction, whatever happens to callers and leaders. Paused
// participants get no steps, and no recheck reports a loss.
TEST(Simulation, confirms_only_consistent_cuts) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 5 : 20);
    Figures sums;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        for (const char* course : {"cuts", "cuts_restored"}) {
            try {
                const Figures figures =
                    World(seed, Bug::none).run(course_named(course).value_or(Course::trouble));
                sums.cuts += figures.cuts;
                sums.resumptions += figures.resumptions;
                sums.rechecked += figures.rechecked;
            } catch (const Violation& violation) {
                ADD_FAILURE() << violation.what()
                              << "\nits story: build/release/bin/simulation_story --course "
                              << course << " --seed " << seed;
            }
        }
    }
    const CutCounts& cuts = sums.cuts;
    std::cout << 2 * count << " runs: " << cuts.confirmed << " cuts confirmed, " << cuts.broken
              << " broken, " << cuts.refused << " refused, " << cuts.abandoned << " abandoned, "
              << cuts.discarded << " discarded; " << cuts.half_sagas << " listed half sagas, "
              << sums.resumptions << " resumptions, " << sums.rechecked << " commits rechecked\n";
    if (count >= 20) { // fewer runs vary too much
        EXPECT_GT(cuts.confirmed, count * 3);
        EXPECT_GT(cuts.broken, count * 2);
        EXPECT_GT(cuts.refused, count);
        EXPECT_GT(cuts.abandoned, 0U);
        EXPECT_GT(cuts.half_sagas, 0U);
        EXPECT_GT(sums.resumptions, count);
        EXPECT_GT(sums.rechecked, count * 10);
    }
}

// Only the leader knew that its last entry is committed, and it returns without that knowledge.
TEST(Simulation, loses_nothing_when_the_leader_returns_at_once_with_an_old_disk) {
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 5 : 20);
    for (std::uint64_t seed = 1; seed <= count; ++seed) {
        const Figures figures = World(seed, Bug::none).run(Course::old_leader_disk);
        EXPECT_EQ(figures.faults.of(Fault::old_disk), 2U) << "it has not caught up: " << seed;
    }
}

void expect_no_violation(const char* course) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 3 : 20);
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        try {
            World(seed, Bug::none).run(course_named(course).value_or(Course::trouble));
        } catch (const Violation& violation) {
            ADD_FAILURE() << violation.what()
                          << "\nits story: build/release/bin/simulation_story --course " << course
                          << " --seed " << seed;
        }
    }
}

TEST(Simulation, halves_no_commit_that_the_group_has_no_record_of) {
    for (const char* course : {"empty_group", "old_disks", "repeated_commits"}) {
        expect_no_violation(course);
    }
}

TEST(Simulation, counts_a_member_that_returns_before_its_successor_has_begun) {
    expect_no_violation("returned_disk");
}

TEST(Simulation, undoes_the_steps_that_a_lost_group_has_left) {
    expect_no_violation("half_done_sagas");
}

TEST(Simulation, ends_the_branches_of_participants_that_have_moved) {
    expect_no_violation("moved_participants");
}

TEST(Simulation, needs_no_peer_and_no_operator_after_a_crash_of_all_nodes) {
    expect_no_violation("isolated_services");
}

TEST(Simulation, keeps_each_branch_at_its_database) {
    expect_no_violation("second_database");
}

TEST(Simulation, undoes_nothing_of_a_forgotten_saga_that_has_committed) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    std::size_t left = 0;
    for (std::uint64_t seed = first; seed < first + (left == 0 ? 200 : 12); ++seed) {
        left += World(seed, Bug::none).run(Course::reused_saga).steps_that_stay;
    }
    EXPECT_GT(left, 0U) << "no repetition has aborted";
}

TEST(Simulation, pauses_a_participant_on_a_copy_before_it_gets_work) {
    expect_no_violation("copied_database");
}

TEST(Simulation, lets_the_holder_of_a_hot_row_make_progress) {
    expect_no_violation("flash_sale");
}

TEST(Simulation, bounds_prepared_branches_and_forms_no_cycle_of_waits) {
    expect_no_violation("ordered_sale");
}

TEST(Simulation, starves_no_flow_and_keeps_the_bound_under_a_new_leader) {
    expect_no_violation("shared_services");
}

TEST(Simulation, lets_orders_pass_batches_of_sagas_and_bounds_their_holds) {
    expect_no_violation("saga_batches");
}

TEST(Simulation, gives_steps_that_share_a_commit_the_outcomes_of_single_steps) {
    expect_no_violation("shared_commits");
}

TEST(Simulation, commits_exactly_the_requests_that_the_caller_has_seen) {
    expect_no_violation("tickets");
}

TEST(Simulation, extends_no_lease_on_old_acknowledgements) {
    expect_no_violation("slow_leader");
}

TEST(Simulation, stops_a_node_that_has_decided_alone_with_a_disk_from_before_the_growth) {
    expect_no_violation("only_voter_disk");
}

TEST(Simulation, lets_no_two_groups_of_one_name_decide) {
    const std::uint64_t first = from_environment("CONCORDAT_SEED", 1);
    const std::uint64_t count = from_environment("CONCORDAT_SEEDS", is_sanitized() ? 5 : 20);
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        for (const char* course : {"restored_everywhere", "founded_beside_old_disks"}) {
            try {
                const Figures figures =
                    World(seed, Bug::none).run(course_named(course).value_or(Course::trouble));
                EXPECT_GT(figures.committed + figures.aborted, 10U) << "the kept group decides";
            } catch (const Violation& violation) {
                ADD_FAILURE() << violation.what()
                              << "\nits story: build/release/bin/simulation_story --course "
                              << course << " --seed " << seed;
            }
        }
    }
}

// The same seed gives the same run, event by event; otherwise no failure could be replayed.
TEST(Simulation, repeats_a_run_exactly) {
    std::set<std::uint64_t> seen;
    for (const Course course :
         {Course::trouble, Course::lost_majority, Course::restored_group, Course::cuts}) {
        const std::uint64_t fingerprint = World(7, Bug::none).run(course).fingerprint;
        EXPECT_EQ(fingerprint, World(7, Bug::none).run(course).fingerprint);
        EXPECT_TRUE(seen.insert(fingerprint).second) << "another course, the same run";
    }
    EXPECT_TRUE(seen.insert(World(8, Bug::none).run(Course::lost_majority).fingerprint).second);
}

// The story of a seed is the same text every time, and can be told of one transaction alone.
TEST(Story, is_told_of_a_seed_or_of_one_transaction) {
    StoryRequest request{.seed = 3, .xid = {}, .bug = Bug::none};
    const std::string all = tell_story(request);
    EXPECT_EQ(all, tell_story(request));
    EXPECT_NE(all.find("the run ends well"), std::string::npos);
    const std::size_t name = all.find("transaction ") + std::string_view{"transaction "}.size();
    const std::string first = all.substr(name, all.find('\n', name) - name);

    request.xid = first;
    const std::string one = tell_story(request);
    EXPECT_TRUE(one.starts_with("transaction " + first + "\n")) << one.substr(0, 200);
    EXPECT_EQ(one.find("transaction ", 1), std::string::npos) << "another one's";
    EXPECT_NE(one.find("begin"), std::string::npos);
    EXPECT_NE(one.find("told_"), std::string::npos);
}

class SimulationBugs : public testing::TestWithParam<Bug> {};

// Each rule of the protocols, broken on purpose, is noticed within a few runs.
TEST_P(SimulationBugs, are_noticed) {
    const std::uint64_t limit = 300;
    const Course course = GetParam() >= first_ticket_bug ? Course::tickets : Course::trouble;
    // One of them is rarely met.
    const std::uint64_t first = GetParam() == Bug::minority_terminates ? 39
                                : GetParam() == Bug::any_attempt_gives_the_result
                                    ? last_plain_seed + 1
                                    : 1;
    for (std::uint64_t seed = first; seed < first + limit; ++seed) {
        const std::string violation = violation_of(seed, GetParam(), course);
        if (!violation.empty()) {
            std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed),
                        violation.substr(0, violation.find('\n')).c_str());
            // It must be the bug that was noticed, not something that is wrong anyway.
            EXPECT_EQ(violation_of(seed, Bug::none, course), "");
            return;
        }
    }
    FAIL() << "not noticed in " << limit << " runs";
}

std::vector<Bug> all_bugs() {
    std::vector<Bug> bugs;
    for (int bug = static_cast<int>(Bug::none) + 1; bug <= static_cast<int>(last_bug); ++bug) {
        bugs.push_back(static_cast<Bug>(bug));
    }
    return bugs;
}

INSTANTIATE_TEST_SUITE_P(Rules, SimulationBugs, testing::ValuesIn(all_bugs()));

} // namespace
} // namespace concordat::simulation
