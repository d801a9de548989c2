// A participant whose database went back in time.

#include "coordinator/core/levels.hpp"
#include "tests/unit/core/one_node.hpp"

#include <map>

namespace concordat::core {
namespace {

class Rechecking : public OneNode {
protected:
    explicit Rechecking(const CoordinatorOptions& chosen = options()) : OneNode(chosen) {}
    static CoordinatorOptions options() {
        CoordinatorOptions options = defaults();
        options.recheck_after = 1s;
        options.retention.finished_transactions = 20;
        options.retention.remembered_names = 0;
        return options;
    }

    Reply ask(ClientRequest request) {
        replies.clear();
        core.request(next_token(), std::move(request));
        turn();
        return replies.empty() ? Reply{} : replies.back().second;
    }
    RecheckReply recheck(RecheckRequest::Action action = RecheckRequest::Action::read) {
        return std::get<RecheckReply>(ask(RecheckRequest{ParticipantName{"a"}, action}));
    }
    CallResult::Answer answer_to(const CallKey& key) {
        const std::pair name{key.xid.value(), key.branch.value()};
        probes += key.attempt == recheck_attempt ? 1 : 0;
        if (key.operation == Operation::commit_one_phase) {
            outcomes[name] = conflicts-- > 0 ? Outcome::aborted : Outcome::committed;
        } else if (key.operation == Operation::learn && !serves_learn) {
            return CallResult::NotKnown{};
        } else if (key.operation == Operation::commit) {
            return outcomes.contains(name) ? CallResult::Answer{CallResult::Done{}}
                                           : CallResult::Refused{"no such branch"};
        } else if (!outcomes.contains(name)) {
            return CallResult::Done{};
        }
        return CallResult::Decided{outcomes[name], "", {}, RefusalKind::conflict};
    }
    void serve() {
        for (; !calls.empty(); calls.pop_front()) {
            core.call_result({calls.front().key, answer_to(calls.front().key)});
            turn();
        }
    }
    void commit(const std::string& xid) {
        BeginRequest request;
        request.xid = Xid{xid};
        request.protocol = Protocol::saga;
        request.branches.push_back(
            {ParticipantName{"a"}, nullptr, std::nullopt,
             std::make_shared<const Step>(Step{.name = "pay", .undo = Undo{}})});
        ask(std::move(request));
        serve();
    }
    void pass(Duration time) {
        now += time;
        core.advance(
            now, WallTime{std::chrono::floor<std::chrono::milliseconds>(now.time_since_epoch())});
        turn();
        serve();
    }
    void move_to(const std::string& url) {
        ask(PutParticipantRequest{ParticipantName{"a"}, {url, "", 10s, 8}, "test"});
    }
    void set_pause(bool paused) { ask(PauseRequest{ParticipantName{"a"}, paused, "test", ""}); }
    void elect() {
        calls.clear();
        core.became_leader();
        turn();
    }
    [[nodiscard]] PauseCause cause(const char* name = "a") const {
        return core.state().find_participant(ParticipantName{name})->pause_cause;
    }
    [[nodiscard]] bool was_run(const std::string& xid) const { return outcomes.contains({xid, 0}); }

    std::map<std::pair<std::string, std::uint16_t>, Outcome> outcomes; ///< the database of "a"
    int probes = 0;
    int conflicts = 0;
    bool serves_learn = true;
};

TEST_F(Rechecking, lists_exactly_the_lost_commits_after_a_pause) {
    commit("kept");
    const auto backup = outcomes;
    for (int i = 0; i < 9; ++i) {
        commit("lost-" + std::to_string(i));
    }
    EXPECT_EQ(probes, 0) << "steady work is not checked";
    outcomes = backup;
    pass(1s);
    commit("new");
    const RecheckReply found = recheck();
    ASSERT_EQ(found.lost.size(), 9U);
    for (const CommittedBranch& lost : found.lost) {
        EXPECT_TRUE(lost.xid.value().starts_with("lost-"));
        EXPECT_EQ(lost.step, "pay");
    }
    EXPECT_EQ(found.remaining, 0U);
    EXPECT_EQ(core.figures().heuristic_alarms, 9U);

    recheck(RecheckRequest::Action::clear);
    set_pause(false);
    pass(1s);
    commit("newer");
    EXPECT_TRUE(was_run("newer"));
    EXPECT_EQ(recheck().lost_count, 0U);
}

TEST_F(Rechecking, leaves_out_the_commits_of_a_removed_service_of_that_name) {
    commit("earlier");
    pass(1s);
    ask(RemoveParticipantRequest{ParticipantName{"a"}, "test", ""});
    ask(PutParticipantRequest{ParticipantName{"a"}, {"http://other", "", 10s, 8}, "test"});
    outcomes.clear();
    commit("new");
    EXPECT_EQ(probes, 0);
    EXPECT_EQ(recheck(RecheckRequest::Action::start).remaining, 1U);
}

TEST_F(Rechecking, is_started_by_a_new_leader) {
    commit("lost");
    outcomes.clear();
    core.became_leader();
    turn();
    commit("new");
    EXPECT_EQ(recheck().lost_count, 1U);
}

TEST_F(Rechecking, pauses_for_the_loss_that_a_spot_check_finds) {
    commit("lost");
    outcomes.clear();
    pass(1s);
    commit("first");
    EXPECT_EQ(cause(), PauseCause::lost_commits);
    commit("waits");
    EXPECT_FALSE(was_run("waits"));
    begin();
    turn();
    const std::string refusal = std::get<Rejected>(replies.back().second).detail;
    EXPECT_TRUE(refusal.contains("lost commits") && refusal.contains("participant resume a"));
    set_pause(false);
    serve();
    EXPECT_TRUE(was_run("waits"));
}

TEST_F(Rechecking, undoes_no_resume_for_a_loss_that_is_listed_or_cleared) {
    commit("lost");
    outcomes.clear();
    pass(1s);
    commit("first");
    set_pause(false);
    for (const char* xid : {"listed", "cleared"}) {
        pass(1s);
        elect();
        commit(xid);
        EXPECT_EQ(cause(), PauseCause::none) << xid;
        recheck(RecheckRequest::Action::clear);
    }
}

TEST_F(Rechecking, pauses_nobody_for_an_operator) {
    commit("lost");
    outcomes.clear();
    recheck(RecheckRequest::Action::start);
    serve();
    EXPECT_EQ(recheck().lost_count, 1U);
    EXPECT_EQ(cause(), PauseCause::none);
}

TEST_F(Rechecking, lets_work_reach_a_new_address_as_soon_as_that_has_shown_its_commits) {
    commit("kept");
    move_to("http://replica");
    commit("next");
    EXPECT_EQ(probes, 1);
    EXPECT_TRUE(was_run("next"));
    EXPECT_EQ(cause(), PauseCause::none);
}

TEST_F(Rechecking, keeps_work_from_a_copy_through_silence_and_elections) {
    commit("lost");
    outcomes.clear();
    move_to("http://copy");
    begin(1);
    for (int second = 0; second < 8; ++second) {
        second == 5 ? elect() : turn();
        for (; !calls.empty(); calls.pop_front()) {
            ASSERT_EQ(calls.front().key.operation, Operation::learn);
            core.call_result({calls.front().key, CallResult::Unknown{"timeout"}});
        }
        now += 1s;
        core.advance(now, {});
    }
    pass(1s);
    pass(1s);
    EXPECT_EQ(cause(), PauseCause::lost_commits);
    EXPECT_TRUE(outcomes.empty());
}

TEST_F(Rechecking, asks_a_new_address_for_a_commit_whose_record_is_forgotten) {
    commit("lost");
    for (int other = 0; other < 30; ++other) {
        BeginRequest request;
        request.branches.push_back({ParticipantName{"b"}, nullptr, std::nullopt});
        ask(std::move(request));
        serve();
    }
    ASSERT_EQ(core.state().find(Xid{"lost"}), nullptr);
    outcomes.clear();
    move_to("http://copy");
    serve();
    EXPECT_EQ(cause(), PauseCause::lost_commits);
}

TEST_F(Rechecking, makes_its_spot_checks_beside_a_recheck_that_does_not_end) {
    commit("kept");
    recheck(RecheckRequest::Action::start);
    core.call_result({std::exchange(calls, {}).front().key, CallResult::Unknown{"timeout"}});
    move_to("http://replica");
    commit("lost");
    EXPECT_TRUE(was_run("lost"));
    outcomes.erase({"lost", 0});
    now += 1s;
    core.advance(now, {});
    commit("new");
    EXPECT_EQ(cause(), PauseCause::lost_commits);
}

TEST_F(Rechecking, asks_a_new_address_for_the_steps_of_running_sagas) {
    BeginRequest request;
    request.protocol = Protocol::saga;
    for (const Step& step : {Step{.name = "pay", .undo = Undo{}},
                             Step{.name = "ship", .after = 1, .undo = Undo{}, .delay = 5s}}) {
        request.branches.push_back({ParticipantName{step.name == "pay" ? "a" : "b"}, nullptr,
                                    std::nullopt, std::make_shared<const Step>(step)});
    }
    ask(std::move(request));
    serve();
    pass(1s); // the log notes the first step
    elect();
    outcomes.clear();
    move_to("http://copy");
    serve();
    EXPECT_EQ(cause(), PauseCause::lost_commits);
}

TEST_F(Rechecking, checks_a_planned_move_too_unless_an_operator_insists) {
    commit("kept");
    set_pause(true);
    move_to("http://silent");
    for (const bool is_held : {true, false}) {
        set_pause(false);
        EXPECT_EQ(core.state().find_participant(ParticipantName{"a"})->moved, is_held);
    }
}

TEST_F(Rechecking, follows_the_pause_of_another_group_but_not_just_after_a_resume) {
    PutParticipantRequest news{ParticipantName{"a"}, {"http://p", ""}, "a"};
    news.is_renewal = news.is_lost_in_other_group = true;
    for (const PauseCause expected : {PauseCause::lost_in_other_group, PauseCause::none}) {
        ask(news);
        EXPECT_EQ(cause(), expected);
        set_pause(false);
    }
    pass(10s);
    ask(news);
    EXPECT_EQ(cause(), PauseCause::lost_in_other_group);
}

TEST_F(Rechecking, pauses_a_service_that_renews_an_unknown_name) {
    const auto cause_after = [this](const char* name, bool is_renewal, bool by_operator) {
        PutParticipantRequest request{ParticipantName{name}, {"http://p", ""}, name};
        request.is_renewal = is_renewal;
        request.by_operator = by_operator;
        ask(std::move(request));
        return cause(name);
    };
    EXPECT_EQ(cause_after("running", true, false), PauseCause::lost_cluster);
    EXPECT_EQ(cause_after("running", false, false), PauseCause::lost_cluster) << "it restarts";
    EXPECT_EQ(cause_after("starting", false, false), PauseCause::none);
    EXPECT_EQ(cause_after("without-tokens", true, true), PauseCause::none);
}

class RecheckingInDevelopment : public Rechecking {
protected:
    RecheckingInDevelopment() : Rechecking(with_dev()) {}
    static CoordinatorOptions with_dev() {
        CoordinatorOptions chosen = options();
        chosen.is_dev = true;
        return chosen;
    }
};

TEST_F(RecheckingInDevelopment, neither_holds_nor_pauses) {
    commit("lost");
    outcomes.clear();
    pass(1s);
    move_to("http://other");
    EXPECT_TRUE(calls.empty());
    commit("new");
    EXPECT_EQ(recheck().lost_count, 1U);
    EXPECT_EQ(cause(), PauseCause::none);
}

TEST_F(Rechecking, finds_the_run_in_which_a_step_was_done) {
    commit("second-run");
    // The record names the first run, as it does if a leader of 0.8.0 has retried the step.
    outcomes = {{{"second-run", 0}, Outcome::aborted}, {{"second-run", 64}, Outcome::committed}};
    pass(100ms);
    recheck(RecheckRequest::Action::start);
    serve();
    EXPECT_EQ(probes, 2);
    EXPECT_EQ(recheck().lost_count, 0U);
}

TEST_F(Rechecking, asks_only_for_the_run_that_the_log_names) {
    conflicts = 1;
    commit("second-run");
    pass(100ms);
    recheck(RecheckRequest::Action::start);
    serve();
    EXPECT_EQ(probes, 1);
    EXPECT_EQ(recheck().lost_count, 0U);
}

TEST_F(Rechecking, sends_commit_for_a_step_without_learn_only_on_request) {
    serves_learn = false;
    commit("lost");
    outcomes.clear();
    pass(1s);
    commit("new");
    EXPECT_EQ(probes, 1);
    recheck(RecheckRequest::Action::start);
    serve();
    EXPECT_EQ(recheck().lost_count, 1U);
}

TEST_F(Rechecking, leaves_out_what_the_participant_may_have_pruned) {
    commit("older");
    commit("old");
    pass(25h);
    outcomes.clear();
    commit("new");
    EXPECT_EQ(recheck(RecheckRequest::Action::start).remaining, 2U) << "the new and one old commit";
    EXPECT_EQ(probes, 0);
}

TEST_F(Rechecking, asks_for_one_older_commit_and_does_not_take_its_absence_for_a_loss) {
    commit("old");
    pass(25h);
    for (const bool has_it : {true, false}) {
        recheck(RecheckRequest::Action::start);
        serve();
        EXPECT_EQ(recheck().reaches_back, has_it);
        EXPECT_EQ(recheck().lost_count, 0U);
        outcomes.clear();
    }
    EXPECT_EQ(probes, 2) << "a COMMIT would raise the participant's alarm";
}

TEST_F(Rechecking, keeps_its_findings_for_the_next_leader) {
    commit("lost");
    outcomes.clear();
    recheck(RecheckRequest::Action::start);
    serve();
    core.became_leader();
    turn();
    EXPECT_EQ(recheck().lost_count, 1U);
}

TEST_F(Rechecking, keeps_the_limit_of_calls_and_waits_for_a_silent_participant) {
    commit("one");
    commit("two");
    ask(PutParticipantRequest{ParticipantName{"a"}, {"http://p", "", 10s, 1}, "test"});
    recheck(RecheckRequest::Action::start);
    ASSERT_EQ(calls.size(), 1U);
    core.call_result({std::exchange(calls, {}).front().key, CallResult::Unknown{"timeout"}});
    EXPECT_EQ(recheck().last_error, "timeout");
    EXPECT_TRUE(calls.empty());
    EXPECT_EQ(core.next_timer(), now + 1s);
    pass(1s);
    EXPECT_EQ(recheck().checked, 2U);
}

TEST_F(Rechecking, leaves_a_branch_that_is_older_than_the_memory_to_its_peers) {
    pass(1h);
    commit("remembered");
    const auto is_aborted = [this](const InquiryRequest& request) {
        const Reply reply = ask(request);
        const auto* told = std::get_if<InquiryReply>(&reply);
        return told != nullptr && told->outcome == Outcome::aborted;
    };
    EXPECT_TRUE(is_aborted({.xid = Xid{"young"}, .age = 59s}));
    EXPECT_FALSE(is_aborted({.xid = Xid{"old"}, .age = 10min}));
    EXPECT_TRUE(is_aborted({.xid = Xid{"old"}, .peers_are_undecided = true, .age = 10min}));

    ask(PromiseRequest{Xid{"alone"}, Ballot{1, 1}, "", 10min});
    EXPECT_EQ(core.state().find(Xid{"alone"}), nullptr);
    ask(DecideRequest{Xid{"alone"}, Outcome::aborted, true, "test", "", WaitFor::decision, {}});
    EXPECT_TRUE(is_aborted({.xid = Xid{"alone"}, .age = 10min}));
    pass(11min);
    EXPECT_TRUE(is_aborted({.xid = Xid{"covered"}, .age = 10min}));
}

} // namespace
} // namespace concordat::core
