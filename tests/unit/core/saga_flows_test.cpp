// Steps, undos and holds share a service by the same rules as other work, and holds count against
// the bound on prepared transactions. The rules have the numbers of docs/internals/places.md.

#include "tests/unit/core/busy_services.hpp"

namespace concordat::core {
namespace {

class SagasAtSharedServices : public BusyServices {
protected:
    /// The first step is on hold, and the second is the pivot.
    static Team hold_and_pivot(const char* participants, Duration timeout = 30s) {
        return {.participants = participants,
                .timeout = timeout,
                .protocol = Protocol::saga,
                .holds_at = {participants[0]},
                .has_pivot = true};
    }
    /// Its last step has a delay. Unless that is behind the pivot, it never waits for room.
    static Team delayed_hold(const char* participants, Duration delay) {
        Team team = hold_and_pivot(participants, 1h);
        team.delay = delay;
        return team;
    }
    void set_paused(const char* name, bool paused) {
        PauseRequest request;
        request.name = ParticipantName{name};
        request.paused = paused;
        core.request(next_token(), std::move(request));
        turn();
    }
};

// Purpose: rule 1. The sagas of a batch reach their deadline together while a service is down.
TEST_F(SagasAtSharedServices, orders_pass_a_batch_of_undos) {
    services["d"].is_dead = true;
    const Team& job = teams["job"] = {.participants = "ad", .protocol = Protocol::saga};
    submit("job", 1'000);
    run_for(25s);
    slow_down("a");
    run_for(20s);
    EXPECT_GT(core.figures().queued_calls, 800U) << "the undos have begun";
    expect_commits("shop", {.participants = "ab"});
    EXPECT_EQ(job.aborted, 1'000U);
}

// Purpose: an undo must not count as a holder because its saga had a hold at that service.
TEST_F(SagasAtSharedServices, undos_after_a_hold_take_their_turn_too) {
    services["d"].is_dead = true;
    Team& job = teams["job"] = delayed_hold("aad", 1ms);
    job.has_pivot = false;
    job.timeout = 30s;
    submit("job", 1'000);
    run_for(25s);
    slow_down("a");
    run_for(20s);
    EXPECT_GT(core.figures().queued_calls, 800U) << "the undos have begun";
    expect_commits("shop", {.participants = "ab"});
}

// Purpose: rule 1 for decisions, and a flow's work waits only for its own.
TEST_F(SagasAtSharedServices, orders_pass_a_wave_of_slow_confirmations) {
    teams["job"] = delayed_hold("ab", 10s);
    submit("job", 2'000);
    run_for(5s);
    services["a"].commits_per_tick = 1;
    run_for(8s);
    const Team& shop = teams["shop"] = {.participants = "ac", .per_second = 2};
    run_for(1min);
    EXPECT_GT(core.figures().queued_calls, 500U) << "the wave lasts";
    EXPECT_GE(shop.committed, 110U);
}

// Purpose: holding calls go first, but must not take every slot for as long as they last.
TEST_F(SagasAtSharedServices, orders_pass_a_wave_of_steps_that_follow_holds) {
    teams["job"] = delayed_hold("aa", 10s);
    submit("job", 2'000);
    run_for(5s);
    slow_down("a", 400ms);
    run_for(8s);
    expect_commits("shop", {.participants = "ab"});
    EXPECT_GT(core.figures().queued_calls, 500U) << "the wave lasts";
}

// Purpose: rules 1 and 6. A new leader cannot tell which holds were ever sent.
TEST_F(SagasAtSharedServices, orders_pass_a_batch_of_holds_after_a_hand_over) {
    slow_down("a", 400ms);
    teams["job"] = hold_and_pivot("ac", 1h);
    teams["delayed"] = delayed_hold("ad", 1ms);
    submit("job", 2'000);
    submit("delayed", 2'000);
    run_for(5s);
    hand_over();
    expect_commits("shop", {.participants = "ab"});
    EXPECT_LE(services["a"].most_prepared, 128U);
}

// Purpose: the holds would fill max_prepared_transactions for all teams on that server.
TEST_F(SagasAtSharedServices, holds_stay_within_the_bound_while_the_pivot_is_down) {
    services["b"].is_dead = true;
    Team& shop = teams["shop"] = hold_and_pivot("ab", 1h);
    shop.per_second = 14;
    run_for(30s);
    shop.per_second = 0;
    hand_over();
    run_for(330s); // beyond transactions.attention_after
    services["b"].is_dead = false;
    run_for(10s);
    EXPECT_LE(services["a"].most_prepared, 128U);
    EXPECT_EQ(core.state().find(Xid{"shop-400"})->state, TransactionState::committed);
}

// Purpose: what comes behind the pivot prolongs no hold.
TEST_F(SagasAtSharedServices, so_do_holds_with_a_delay_behind_the_pivot) {
    services["b"].is_dead = true;
    const Team& job = teams["job"] = delayed_hold("abc", 1s);
    submit("job", 300);
    run_for(5s);
    services["b"].is_dead = false;
    run_for(15s);
    EXPECT_LE(services["a"].most_prepared, 128U);
    EXPECT_EQ(job.committed, 300U);
}

// Purpose: the same under overload, where rule 2 must keep the rate.
TEST_F(SagasAtSharedServices, holds_stay_within_the_bound_in_a_sale) {
    slow_down("b");
    (teams["shop"] = hold_and_pivot("ab")).per_second = 24;
    EXPECT_GE(steady_rate(), 7.2);
    EXPECT_LE(services["a"].most_prepared, 128U);
    EXPECT_EQ(teams["shop"].last_abort,
              "b: it had no room for the transaction before the deadline");
}

// Purpose: each expired saga needs a seal. If those went first, all later sagas would expire too.
TEST_F(SagasAtSharedServices, the_seals_of_expired_sagas_do_not_stop_their_flow) {
    slow_down("b");
    services["b"].commits_per_tick = 1;
    Team& shop = teams["shop"] = hold_and_pivot("ab", 20s);
    shop.per_second = 40;
    run_for(1min);
    const std::size_t before = shop.committed;
    run_for(20s);
    EXPECT_GT(core.figures().queued_calls, 200U) << "the seals pile up";
    EXPECT_GE(shop.committed - before, 100U);
}

// Purpose: such a saga cannot be sealed, and must not start after its deadline instead.
TEST_F(SagasAtSharedServices, sagas_with_only_holds_keep_the_full_rate) {
    slow_down("b");
    teams["shop"] = {
        .participants = "ab", .per_second = 24, .protocol = Protocol::saga, .holds_at = "ab"};
    EXPECT_GE(steady_rate(), 7.2);
    EXPECT_LE(services["a"].most_prepared, 128U);
}

// Purpose: a saga that has not got its lock must do nothing, whatever its steps are.
TEST_F(SagasAtSharedServices, a_saga_with_only_holds_does_not_start_without_its_lock) {
    services["c"].work = 10min;
    teams["holder"] = {.participants = "cd", .timeout = 1h, .locks = {{"sku"}}};
    const Team& late = teams["late"] = {
        .participants = "ab", .protocol = Protocol::saga, .locks = {{"sku"}}, .holds_at = "ab"};
    submit("holder");
    submit("late");
    run_for(1min);
    EXPECT_EQ(late.aborted, 1U);
    EXPECT_EQ(services["a"].most_prepared, 0U);
}

// Purpose: holds that a pause keeps back must not fill the room of their own, healthy service.
TEST_F(SagasAtSharedServices, a_paused_pivot_closes_no_other_service) {
    set_paused("b", true);
    const Team& job = teams["job"] = hold_and_pivot("ab", 1h);
    submit("job", 1'000);
    services["a"].work = 1s;
    const Team& shop = teams["shop"] = {.participants = "ac", .per_second = 30};
    run_for(20s);
    EXPECT_GE(shop.committed, 550U);
    slow_down("b", 100ms);
    set_paused("b", false);
    run_for(1min);
    EXPECT_EQ(job.committed, 1'000U);
    EXPECT_LE(services["a"].most_prepared, 160U);
}

// Purpose: sagas that wait as planned would keep the room from all others.
TEST_F(SagasAtSharedServices, holds_before_a_delay_need_no_room) {
    teams["job"] = delayed_hold("ab", 10min);
    submit("job", 1'000);
    run_for(5s);
    EXPECT_EQ(services["a"].prepared.size(), 1'000U);
    expect_commits("shop", hold_and_pivot("ab"), 1s);
}

} // namespace
} // namespace concordat::core
