// One team's load or outage stops no other team, and overload keeps the full rate. The rules have
// the numbers of docs/internals/places.md.

#include "tests/unit/core/busy_services.hpp"

#include <string>

namespace concordat::core {
namespace {

class SharedServices : public BusyServices {
protected:
    [[nodiscard]] std::uint64_t decided(Outcome outcome) const {
        return core.figures().decided[0][std::to_underlying(outcome)];
    }
};

// Purpose: rule 1, for callers that differ in nothing else.
TEST_F(SharedServices, orders_pass_a_batch) {
    slow_down("a");
    teams["batch"] = {.participants = "ab", .timeout = 59s};
    submit("batch", 1'000);
    expect_commits("shop", {.participants = "ab"});
}

// Purpose: rule 1 in the queue of calls, where these must not have the priority of undos.
TEST_F(SharedServices, orders_pass_single_branches_and_sagas) {
    slow_down("a");
    teams["single"] = {.participants = "a", .timeout = 1h};
    teams["saga"] = {.participants = "a", .timeout = 1h, .protocol = Protocol::saga};
    submit("single", 500);
    submit("saga", 500);
    expect_commits("shop", {.participants = "ab", .protocol = Protocol::three_phase});
    EXPECT_GT(teams["saga"].committed, 50U) << teams["saga"].last_abort;
}

// Purpose: rule 1 in the waiting room, when there are more flows than places.
TEST_F(SharedServices, dozens_of_flows_take_turns) {
    for (const char* name : {"a", "b"}) {
        limit(name, 16);
    }
    slow_down("a");
    for (int number = 0; number < 60; ++number) {
        const std::string caller = "job" + std::to_string(number);
        teams[caller] = {.participants = "ab", .timeout = 1h};
        submit(caller, 20);
    }
    run_for(40s);
    for (const auto& [caller, team] : teams) {
        EXPECT_GE(team.committed, 3U) << caller;
    }
}

// Purpose: rule 1 among large flows. Rule 3 alone would give the later one only an eighth.
TEST_F(SharedServices, two_batches_get_similar_shares) {
    slow_down("a");
    for (const char* caller : {"first", "second"}) {
        teams[caller] = {.participants = "ab", .timeout = 1h};
        submit(caller, 500);
    }
    run_for(1min);
    EXPECT_GT(2 * teams["second"].committed, teams["first"].committed);
    EXPECT_GT(2 * teams["first"].committed, teams["second"].committed);
}

// Purpose: rule 1 goes by callers first. The job would otherwise get 22 turns to the shop's one.
TEST_F(SharedServices, a_job_with_many_flows_gets_one_turn) {
    slow_down("a");
    for (char store = 'e'; store <= 'z'; ++store) {
        limit({store}, 64);
        teams[{store}] = {.participants = {'a', store}, .timeout = 1h, .caller = "job"};
        submit({store}, 100);
    }
    const Team& shop = teams["shop"] = {.participants = "ab", .per_second = 3};
    run_for(2min);
    EXPECT_EQ(shop.aborted, 0U) << shop.last_abort;
    EXPECT_GE(shop.committed, 310U);
    EXPECT_GE(teams["z"].committed, 15U);
}

// Purpose: the same in the queue of calls.
TEST_F(SharedServices, so_does_a_job_with_many_flows_of_sagas) {
    slow_down("a");
    for (char store = 'e'; store <= 'z'; ++store) {
        limit({store}, 64);
        teams[{store}] = {.participants = {'a', store},
                          .timeout = 1h,
                          .protocol = Protocol::saga,
                          .caller = "job"};
        submit({store}, 100);
    }
    const Team& shop = teams["shop"] = {.participants = "ab", .per_second = 3};
    run_for(1min);
    EXPECT_GE(shop.committed, 140U);
    EXPECT_GE(teams["z"].committed, 5U);
}

// Purpose: rule 3 goes by callers first too, or these flows would use up the reserve.
TEST_F(SharedServices, the_stuck_flows_of_one_caller_leave_a_reserve) {
    for (char store = 'e'; store <= 'z'; ++store) {
        limit({store}, 64);
        teams[{store}] = {
            .participants = {'a', store}, .timeout = 1h, .put_off_by = "a", .caller = "job"};
        submit({store}, 10);
    }
    run_for(5s);
    EXPECT_GT(core.figures().waiting_for_room, 100U);
    expect_commits("shop", {.participants = "ab"}, 1s);
}

// Purpose: a service that commits more slowly than it prepares must not collect prepared branches.
TEST_F(SharedServices, the_decisions_of_a_flow_go_before_its_work) {
    services["a"].commits_per_tick = 4;
    services["a"].workers = 8;
    teams["job"] = {.participants = "ab",
                    .timeout = 1h,
                    .protocol = Protocol::saga,
                    .holds_at = "a",
                    .delay = 1ms};
    submit("job", 2'000);
    run_for(40s);
    EXPECT_EQ(teams["job"].committed, 2'000U);
    EXPECT_LE(services["a"].most_prepared, 160U);
}

// Purpose: the queue of a lock serves the oldest first, so each would start just before its end.
TEST_F(SharedServices, the_queue_of_a_lock_keeps_the_rate_of_its_row) {
    services["a"].work = 200ms; // With b, an order takes 250 ms.
    const Team& sale = teams["sale"] = {.participants = "ab", .per_second = 10, .locks = {{"sku"}}};
    EXPECT_GE(steady_rate(), 3.8);
    EXPECT_EQ(sale.last_abort, "it got its locks too late to finish, and others wait for them");
}

TEST_F(SharedServices, so_does_a_queue_of_sagas) {
    services["a"].work = 200ms;
    teams["sale"] = {.participants = "ba",
                     .per_second = 10,
                     .protocol = Protocol::saga,
                     .locks = {{"sku"}},
                     .holds_at = "b",
                     .has_pivot = true};
    EXPECT_GE(steady_rate(), 3.8);
}

// Purpose: no abort may come early while the flow keeps its deadlines.
TEST_F(SharedServices, a_queue_of_a_lock_that_drains_in_time_commits_whole) {
    services["a"].work = 950ms;
    const Team& sale = teams["sale"] = {.participants = "ab", .locks = {{"sku"}}};
    submit("sale", 29);
    run_for(30s);
    EXPECT_EQ(sale.committed, 29U) << sale.last_abort;
}

// Purpose: two participants whose reserves are full too never have room at the same moment.
TEST_F(SharedServices, a_flow_that_needs_two_full_participants_does_not_starve) {
    for (const char* name : {"a", "b"}) {
        limit(name, 8);
        slow_down(name, 200ms);
        for (int number = 0; number < 30; ++number) {
            const std::string caller = name + std::to_string(number);
            teams[caller] = {.participants = std::string(name) + "c", .timeout = 1h};
            submit(caller, 60);
        }
        run_for(2 * tick); // So the two never answer together.
    }
    expect_commits("shop", {.participants = "ab"}); // It is one of 31 callers at each.
    EXPECT_GT(core.figures().waiting_for_room, 500U);
}

// Purpose: rule 2 in the waiting room.
TEST_F(SharedServices, overload_keeps_the_full_rate) {
    slow_down("a");
    teams["shop"] = {.participants = "ab", .per_second = 24};
    EXPECT_GE(steady_rate(), 7.2);
}

// Purpose: the same if the slow service is asked last, and the first one lets everything through.
TEST_F(SharedServices, so_does_overload_of_the_last_participant) {
    slow_down("b");
    teams["shop"] = {.participants = "ab", .per_second = 12};
    EXPECT_GE(steady_rate(), 7.2);
}

// Purpose: one free place of that service must not admit the backlog of every flow.
TEST_F(SharedServices, many_flows_do_not_flood_their_last_participant) {
    limit("z", 64);
    slow_down("z");
    for (const char first : std::string("efghijklmn")) {
        limit({first}, 64);
        teams[{first}] = {.participants = {first, 'z'}, .per_second = 2, .timeout = 1h};
    }
    std::size_t most = 0;
    for (int second = 0; second < 90; ++second) {
        run_for(1s);
        most = std::max(most, core.figures().undecided - core.figures().waiting_for_room);
    }
    EXPECT_LE(most, 160U);
    EXPECT_GE(decided(Outcome::committed), 700U);
}

// Purpose: rule 2 in the queue of calls. Without it, all work starts just before its deadline.
TEST_F(SharedServices, overloaded_sagas_keep_the_full_rate) {
    slow_down("a");
    teams["shop"] = {.participants = "ab", .per_second = 24, .protocol = Protocol::saga};
    EXPECT_GE(steady_rate(), 7.2);
}

// Purpose: a new leader has seen no commit from which it could learn the flow's pace.
TEST_F(SharedServices, a_leader_that_begins_under_overload_finds_the_full_rate) {
    slow_down("a");
    teams["shop"] = {.participants = "ab", .per_second = 24};
    run_for(1min);
    hand_over();
    EXPECT_GE(steady_rate(), 7.2);
}

// Purpose: rule 2 must cost nothing that would have committed.
TEST_F(SharedServices, a_burst_that_drains_in_time_commits_whole) {
    slow_down("a");
    teams["shop"] = {.participants = "ab", .per_second = 2};
    submit("shop", 150);
    run_for(1min);
    EXPECT_EQ(teams["shop"].aborted, 0U) << teams["shop"].last_abort;
    EXPECT_GE(teams["shop"].committed, 260U);
}

// Purpose: the same if each transaction needs almost half of its timeout.
TEST_F(SharedServices, so_does_a_burst_for_slow_handlers) {
    services["a"].work = 12s;
    teams["shop"] = {.participants = "ab", .per_second = 3};
    run_for(1min);
    submit("shop", 80);
    run_for(1min);
    EXPECT_EQ(teams["shop"].aborted, 0U) << teams["shop"].last_abort;
}

// Purpose: rule 2 must not skip a holder, because all that wait for its lock would expire too.
TEST_F(SharedServices, holders_of_a_named_lock_commit_in_an_overloaded_flow) {
    limit("a", 8);
    slow_down("a");
    Team& shop = teams["shop"] = {.participants = "ab", .per_second = 24};
    run_for(1min);
    const std::size_t first = shop.sent + 1;
    shop.locks = {{"sku"}};
    teams["earlier"] = {.participants = "cd", .locks = shop.locks};
    submit("earlier");
    submit("shop", 10);
    shop.locks.clear();
    run_for(25s);
    for (std::size_t number = first; number < first + 9; ++number) {
        EXPECT_EQ(core.state().find(Xid{"shop-" + std::to_string(number)})->state,
                  TransactionState::committed)
            << number;
    }
}

// Purpose: rule 3. One place for a failing participant would let these payloads close it.
TEST_F(SharedServices, orders_pass_payloads_that_always_fail) {
    for (const char* failing : {"a", "b"}) {
        teams[failing] = {
            .participants = std::string(failing) + "c", .timeout = 1h, .put_off_by = failing};
        submit(failing, 200);
    }
    run_for(5s);
    expect_commits("shop", {.participants = "ab"}, 1s);
}

// Purpose: rule 4 must not give a failing participant one place, which this payload would keep.
TEST_F(SharedServices, a_single_bad_payload_does_not_close_a_service) {
    teams["bad"] = {.participants = "ab", .timeout = 1h, .put_off_by = "b"};
    submit("bad", 1);
    run_for(5s);
    expect_commits("shop", {.participants = "ab"}, 1s);
}

// Purpose: rule 3 must keep the bound, although these flows share it.
TEST_F(SharedServices, stuck_flows_of_one_combination_stay_within_its_bound) {
    teams["stuck"] = {.participants = "ab", .timeout = 1h, .put_off_by = "b"};
    submit("stuck", 63);
    run_for(2 * tick);
    submit("stuck", 200);
    expect_commits("shop", {.participants = "ab"}, 1s);
    for (const char* caller : {"more", "others"}) {
        teams[caller] = teams["stuck"];
        submit(caller, 20);
    }
    run_for(5s);
    EXPECT_EQ(services["a"].most_prepared, 128U);
}

// Purpose: rule 4. The waiters for the row would occupy all workers of the healthy service.
TEST_F(SharedServices, a_dead_service_does_not_close_a_healthy_one) {
    services["a"].workers = 8;
    services["d"].is_dead = true;
    teams["billing"] = {.participants = "ad", .per_second = 5, .timeout = 2min, .row_at = "a"};
    run_for(10s);
    expect_commits("shop", {.participants = "ab"}, 1s);
    services["d"].is_dead = false;
    teams["billing"].per_second = 0;
    run_for(30s);
    EXPECT_EQ(teams["billing"].committed, teams["billing"].sent);
}

// Purpose: rule 4 counts for each flow. A transaction that is stuck on its way to a failing service
// must not keep others from it, such as the one that its own handler has submitted.
TEST_F(SharedServices, a_stuck_transaction_does_not_keep_other_flows_from_a_failing_service) {
    services["a"].is_dead = true;
    teams["bad"] = {.participants = "cd", .timeout = 1h, .put_off_by = "c"};
    teams["outer"] = {.participants = "ac", .timeout = 1h};
    submit("bad");
    submit("outer");
    run_for(5s);
    expect_commits("inner", {.participants = "bc"}, 1s);
}

// Purpose: rule 4 lapses by a timer, because no call may be left that could show a recovery.
TEST_F(SharedServices, a_failure_is_forgotten_without_calls) {
    teams["bad"] = {.participants = "b", .timeout = 1h};
    teams["shop"] = {.participants = "ab", .timeout = 1h};
    services["a"].work = services["b"].work = 10min;
    services["b"].is_dead = true;
    submit("bad");
    run_for(tick);
    services["b"].is_dead = false;
    submit("shop", 3);
    run_for(1s);
    EXPECT_EQ(core.figures().waiting_for_room, 2U);
    EXPECT_LE(core.next_timer(), now + 10s);
    run_for(10s);
    EXPECT_EQ(core.figures().waiting_for_room, 0U);
}

// Purpose: rule 5. With all 64 places, each call would wait at the service beyond its deadline.
TEST_F(SharedServices, slow_handlers_keep_the_full_rate) {
    slow_down("a", 5s);
    teams["shop"] = {.participants = "ab", .per_second = 5};
    EXPECT_GE(steady_rate(), 1.44);
}

// Purpose: rule 5 must not take an outage for overload, because slow commits give little back.
TEST_F(SharedServices, slow_handlers_have_all_their_places_after_an_outage) {
    services["a"].work = 8s;
    services["a"].is_dead = true;
    teams["shop"] = {.participants = "ab", .per_second = 5};
    run_for(45s);
    services["a"].is_dead = false;
    run_for(45s);
    const std::size_t aborted = teams["shop"].aborted;
    run_for(1min);
    EXPECT_EQ(teams["shop"].aborted, aborted);
}

// Purpose: rule 6.
TEST_F(SharedServices, a_new_leader_keeps_the_bound_and_the_turns) {
    slow_down("b");
    teams["batch"] = {.participants = "ab", .timeout = 10min};
    submit("batch", 700);
    run_for(5s);
    hand_over();
    run_for(10s);
    expect_commits("shop", {.participants = "bc"}, 20s);
    run_for(50s);
    EXPECT_LE(services["a"].most_prepared, 128U);
    EXPECT_EQ(decided(Outcome::committed), 700 + teams["shop"].sent);
}

// Purpose: the prepares that a new leader takes over take their turn, although they may hold rows.
TEST_F(SharedServices, orders_pass_the_prepares_that_a_new_leader_takes_over) {
    slow_down("a");
    teams["batch"] = {.participants = "ab", .timeout = 1h};
    submit("batch", 700);
    run_for(1s);
    hand_over();
    services["a"].running.clear();
    const Team& shop = teams["shop"] = {.participants = "ac"};
    run_for(tick);
    submit("shop");
    run_for(15s);
    EXPECT_EQ(shop.committed, 1U);
}

// Purpose: one of them may hold the row for which all calls in flight wait.
TEST_F(SharedServices, a_holder_that_a_new_leader_takes_over_passes_its_waiters) {
    services["c"].work = 3s;
    teams["holder"] = {.participants = "abc", .row_at = "b"};
    submit("holder");
    run_for(1s);
    teams["waiters"] = {.participants = "bd", .timeout = 1h, .row_at = "b"};
    submit("waiters", 100);
    run_for(2 * tick);
    hand_over();
    run_for(tick);
    EXPECT_LE(core.next_timer(), now + 250ms);
    run_for(4s);
    EXPECT_EQ(core.state().find(Xid{"holder-1"})->state, TransactionState::committed);
}

// Purpose: "no answer" would send the operator to a service that has done nothing wrong.
TEST_F(SharedServices, an_abort_says_where_the_time_has_gone) {
    services["a"].work = services["b"].work = 18s;
    teams["shop"] = {.participants = "ab"};
    services["c"].work = 1min;
    teams["job"] = {.participants = "c"};
    submit("shop");
    submit("job", 65);
    run_for(31s);
    EXPECT_EQ(teams["shop"].last_abort,
              "no answer from b; earlier branches had used 60% of the timeout");
    EXPECT_EQ(teams["job"].last_abort,
              "c: the call was never sent, because other calls filled max_concurrent_calls");
}

// Purpose: forgotten flows must leave nothing behind that a later one trips over.
TEST_F(SharedServices, flows_come_and_go) {
    for (int round = 0; round < 2; ++round) {
        for (int number = 0; number < 1'100; ++number) {
            const std::string caller = std::to_string(number);
            teams[caller].participants = number == 0 ? "cd" : "ab";
            submit(caller);
        }
        run_for(3s);
    }
    EXPECT_EQ(decided(Outcome::committed), 2'200U);
}

struct NodeLimit {
    std::size_t CoordinatorOptions::* setting;
    std::size_t value;
};

class SharedNode : public BusyServices, public ::testing::WithParamInterface<NodeLimit> {
protected:
    SharedNode() : BusyServices(limited()) {}
    static CoordinatorOptions limited() {
        CoordinatorOptions options = ordered();
        options.*GetParam().setting = GetParam().value;
        return options;
    }
};

// Purpose: a team whose service is down must not shut out a team that shares nothing but the node.
TEST_P(SharedNode, keeps_a_reserve_for_small_flows) {
    services["d"].is_dead = true;
    const Team& stuck = teams["stuck"] = {.participants = "cd", .per_second = 40, .timeout = 1h};
    run_for(10s);
    EXPECT_GT(stuck.rejected, 0U);
    expect_commits("shop", {.participants = "ab"}, 1s);
    if (GetParam().setting != &CoordinatorOptions::max_pending_bytes) {
        EXPECT_EQ(stuck.sent - stuck.rejected, GetParam().value);
    }
    for (int number = 0; number < 100; ++number) {
        teams[std::to_string(number)] = {.participants = "cd"};
        submit(std::to_string(number));
    }
    run_for(tick);
    EXPECT_EQ(teams["99"].rejected, 1U) << "the reserve has a limit too";
    EXPECT_LE(core.figures().pending_bytes, limited().max_pending_bytes);
}

// Purpose: the reserve goes to callers first, however many small flows one of them has.
TEST_P(SharedNode, keeps_a_reserve_for_small_callers) {
    services["d"].is_dead = true;
    teams["stuck"] = {.participants = "cd", .per_second = 40, .timeout = 1h};
    run_for(10s);
    for (char store = 'e'; store <= 'z'; ++store) {
        limit({store}, 64);
        teams[{store}] = {.participants = {'d', store}, .timeout = 1h, .caller = "stuck"};
        submit({store});
    }
    run_for(tick);
    EXPECT_EQ(teams["e"].rejected, 0U);
    expect_commits("shop", {.participants = "ab"}, 1s);
}

INSTANTIATE_TEST_SUITE_P(
    Limits, SharedNode,
    ::testing::Values(NodeLimit{&CoordinatorOptions::max_in_flight, 100},
                      NodeLimit{&CoordinatorOptions::max_waiting_requests, 100},
                      NodeLimit{&CoordinatorOptions::max_pending_bytes, 1'200'000}));

} // namespace
} // namespace concordat::core
