// Stamps, and the waits that replace a guess.

#include "coordinator/core/levels.hpp"
#include "tests/unit/core/one_node.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace concordat::core {
namespace {

class Stamps : public OneNode {
protected:
    explicit Stamps(CoordinatorOptions options = defaults()) : OneNode(options) {}

    Reply ask(ClientRequest request) {
        replies.clear();
        core.request(next_token(), std::move(request));
        turn();
        return replies.empty() ? Reply{} : replies.back().second;
    }
    /// The outcome, "undecided", or the status of the refusal.
    std::string inquire(const char* xid, Stamp under, bool peers_are_undecided = false) {
        const Reply reply = ask(InquiryRequest{
            Xid{xid}, BranchNumber{0}, ParticipantName{"a"}, peers_are_undecided, {}, under});
        if (const auto* told = std::get_if<InquiryReply>(&reply)) {
            return told->outcome ? std::string(name_of(*told->outcome)) : "undecided";
        }
        return std::get<Rejected>(reply).code == RejectCode::misdirected ? "421" : "404";
    }
    void submit(const char* xid, Protocol protocol = Protocol::two_phase,
                std::size_t branches = 2) {
        BeginRequest request;
        request.xid = Xid{xid};
        request.protocol = protocol;
        for (std::size_t i = 0; i < branches; ++i) {
            request.branches.push_back({ParticipantName{i == 0 ? "a" : "b"},
                                        std::make_shared<const std::string>("1"), std::nullopt});
        }
        ask(std::move(request));
    }
    void renew(const char* url) {
        ask(PutParticipantRequest{
            .name = ParticipantName{"a"}, .definition = {url, ""}, .who = "a", .is_renewal = true});
    }
    void elect(Election election) {
        core.became_leader(election);
        turn();
    }
    void restore(Restore how = {}) {
        core.lost_leadership(std::nullopt);
        calls.clear();
        index += 1'000;
        core.restore(as_restored(core.state().capture(), LogIndex{index}, how));
        elect({});
    }
    void pass(std::chrono::milliseconds time) {
        now += time;
        wall += time;
        core.advance(now, wall);
        turn();
    }
    /// Branch 1 gives the second answer, and all others the first.
    void answer(const CallResult::Answer& usual, const CallResult::Answer& of_second) {
        for (const ParticipantCall& call : std::exchange(calls, {})) {
            core.call_result({call.key, call.key.branch == BranchNumber{1} ? of_second : usual});
        }
        turn();
    }
    /// Resolves "x" while the branches with these numbers have outcomes. Returns the refusal.
    std::string refusal_of(Outcome wanted, const std::map<int, Outcome>& outcomes,
                           bool force = false) {
        calls.clear();
        ask(ResolveRequest{.xid = Xid{"x"}, .outcome = wanted, .force = force});
        for (; !calls.empty(); turn()) {
            for (const ParticipantCall& call : std::exchange(calls, {})) {
                const auto known = outcomes.find(call.key.branch.value());
                if (known == outcomes.end() || call.key.operation != Operation::learn) {
                    core.call_result({call.key, CallResult::Done{}});
                } else {
                    core.call_result({call.key, CallResult::Decided{known->second, {}}});
                }
            }
        }
        const auto* refusal = std::get_if<Rejected>(&replies.at(0).second);
        return refusal == nullptr ? "" : refusal->detail;
    }
    [[nodiscard]] Stamp stamp() const { return core.state().stamp(); }
    [[nodiscard]] TransactionState state_of(const char* xid) const {
        return core.state().find(Xid{xid})->state;
    }
    std::vector<ListedWait> waits() { return std::get<WaitsReply>(ask(ListWaitsRequest{})).items; }

    WallTime wall;
    const Stamp foreign{GroupId{7}, RunId{9}};
    const CallResult::Decided committed{Outcome::committed, {}};
    const CallResult::Unknown silence{"no answer"};
};

TEST_F(Stamps, have_one_spelling) {
    EXPECT_EQ(to_text(foreign), "0000000000000007-0000000000000009");
    EXPECT_EQ(parse_stamp(to_text(stamp())), stamp());
    for (const char* text :
         {"", "7-9", "0000000000000007-0000000000000000", "000000000000000A-0000000000000009",
          "0000000000000007+0000000000000009"}) {
        EXPECT_EQ(parse_stamp(text), std::nullopt) << text;
    }
}

TEST_F(Stamps, leave_the_xids_of_a_group_without_an_id_as_they_are) {
    EXPECT_EQ(core.state().level(), base_level);
    EXPECT_NE(stamp().group, GroupId{});
    EXPECT_EQ(core.state().group(), GroupId{});
}

/// Gives the node a restored state as a version before 0.6.0 has stored it.
class OldBackup : public Stamps {
protected:
    void restore_at(Level level) {
        core.lost_leadership(std::nullopt);
        calls.clear();
        SnapshotContent saved = core.state().capture();
        saved.level = level;
        saved.stamp = {};
        index += 1'000;
        core.restore(as_restored(std::move(saved), LogIndex{index}));
    }
    [[nodiscard]] bool awaits_lost_locks() const {
        return !core.state().capture().sessions.empty();
    }
};

TEST_F(OldBackup, is_raised_before_the_leader_serves) {
    pass(24h * 100);
    restore_at(5);
    core.became_leader();
    std::vector<Command> first = core.take_actions().append;
    ASSERT_EQ(first.size(), 2U);
    for (Command& command : first) { // The log may split an entry.
        EXPECT_FALSE(core.is_serving());
        core.apply(LogIndex{++index}, {std::move(command)});
        EXPECT_TRUE(core.state().may_lack_history(wall));
    }
    EXPECT_TRUE(core.is_serving());
    EXPECT_EQ(core.state().level(), base_level);
    EXPECT_EQ(inquire("x", stamp()), "404") << "the lost cluster may have committed it";
}

// The lost cluster may have granted locks after the backup, whose holders still run.
TEST_F(OldBackup, without_locks_awaits_their_holders_from_the_first_entry_that_may_have_one) {
    restore_at(first_level);
    core.apply(LogIndex{++index}, {ReadBarrier{}}, lock_level - 1);
    EXPECT_FALSE(awaits_lost_locks());
    core.apply(LogIndex{++index}, {ReadBarrier{}}, 5);
    EXPECT_TRUE(awaits_lost_locks());
    EXPECT_EQ(core.state().level(), 5U);
}

class DevNode : public Stamps {
protected:
    DevNode() : Stamps(options()) {}
    static CoordinatorOptions options() {
        CoordinatorOptions all = defaults();
        all.is_dev = true;
        return all;
    }
};

TEST_F(DevNode, aborts_what_another_dev_node_has_left_but_no_branch_of_a_real_cluster) {
    submit("own");
    ASSERT_FALSE(calls.empty());
    EXPECT_TRUE(calls.front().use.stamp.empty());
    EXPECT_EQ(inquire("left", {}), "aborted");
    EXPECT_EQ(inquire("real", foreign, true), "421");
}

TEST_F(Stamps, let_only_the_current_run_presume_an_abort) {
    const Stamp first = stamp();
    elect({.keeps_run = true});
    EXPECT_EQ(inquire("x", first), "aborted");
    elect({});
    EXPECT_EQ(inquire("x", first), "aborted");
    EXPECT_EQ(inquire("y", first), "404");
    EXPECT_EQ(inquire("y", {}), "404");
    EXPECT_EQ(inquire("y", stamp()), "aborted");
    EXPECT_EQ(inquire("y", first), "404") << "that abort has another stamp";
    EXPECT_EQ(inquire("y", first, true), "404") << "a commit may be under way";
    pass(10s);
    EXPECT_EQ(inquire("y", first, true), "aborted");
    EXPECT_EQ(inquire("y", foreign, true), "421");
}

TEST_F(Stamps, list_a_stranger_while_it_asks_and_log_nothing) {
    const std::uint64_t before = index;
    for (int i = 0; i < 4; ++i) {
        EXPECT_EQ(core.figures().needing_attention, 0U);
        EXPECT_EQ(inquire("x", foreign), "421");
        pass(20s);
    }
    EXPECT_EQ(index, before);
    EXPECT_EQ(core.figures().needing_attention, 1U);
    EXPECT_EQ(waits().at(0).stamp, foreign);
    pass(20s);
    EXPECT_TRUE(waits().empty());
}

TEST_F(Stamps, resolve_nothing_against_a_participant_or_an_earlier_resolution) {
    const auto resolve = [this](Outcome outcome, const CallResult::Answer& of_peer,
                                bool force = false) {
        ask(ResolveRequest{.xid = Xid{"x"}, .outcome = outcome, .force = force});
        while (!calls.empty()) {
            answer(CallResult::Done{}, of_peer);
        }
        return replies.at(0).second;
    };
    inquire("x", foreign);
    EXPECT_EQ(std::get<Rejected>(resolve(Outcome::aborted, committed)).code,
              RejectCode::already_decided);
    EXPECT_EQ(std::get<Rejected>(resolve(Outcome::committed, committed)).code,
              RejectCode::nothing_to_settle)
        << "it may be a step of a saga";
    EXPECT_EQ(core.state().find(Xid{"x"}), nullptr);
    EXPECT_EQ(std::get<ResolveReply>(resolve(Outcome::committed, committed, true)).ended.size(),
              1U);
    EXPECT_EQ(state_of("x"), TransactionState::committed);
    EXPECT_EQ(std::get<Rejected>(resolve(Outcome::aborted, silence)).code,
              RejectCode::already_decided);
}

TEST_F(Stamps, ask_a_busy_participant_for_three_seconds_before_it_counts_as_silent) {
    const CallResult::Later still_running{Duration::zero(), {}};
    const auto resolve = [&](std::chrono::seconds busy_for) {
        ask(ResolveRequest{.xid = Xid{"x"}, .all_registered = true});
        pass(busy_for);
        answer(CallResult::Done{}, still_running);
        while (!calls.empty()) {
            answer(CallResult::Done{}, CallResult::Done{});
        }
        return std::holds_alternative<ResolveReply>(replies.at(0).second);
    };
    inquire("x", foreign);
    EXPECT_FALSE(resolve(3s));
    EXPECT_TRUE(resolve(2s));
}

TEST_F(Stamps, take_an_undo_for_the_abort_of_a_lost_saga) {
    inquire("x", foreign);
    const std::map<int, Outcome> undone{{1, Outcome::committed}, {32'769, Outcome::committed}};
    EXPECT_TRUE(refusal_of(Outcome::committed, undone).starts_with("step 1 has an undo"));
    EXPECT_EQ(refusal_of(Outcome::aborted, undone), "");
}

TEST_F(Stamps, let_force_overrule_a_done_step_but_not_the_log) {
    inquire("x", foreign);
    const std::map<int, Outcome> done{{1, Outcome::committed}};
    EXPECT_TRUE(refusal_of(Outcome::aborted, done).starts_with("branch 1 is committed"));
    EXPECT_EQ(refusal_of(Outcome::aborted, done, true), "");
    EXPECT_EQ(refusal_of(Outcome::committed, done, true), "the log says that it is aborted");
}

TEST_F(Stamps, commit_a_first_use_although_the_log_has_aborted_a_later_one) {
    EXPECT_EQ(inquire("x", stamp()), "aborted");
    EXPECT_EQ(refusal_of(Outcome::committed, {{1, Outcome::committed}}), "");
}

TEST_F(Stamps, log_nothing_while_a_cut_holds_a_resolution) {
    restore();
    submit("x");
    pass(30s);
    calls.clear();
    const std::string cut = std::get<CutReply>(ask(BeginCutRequest{})).cut;
    ask(ResolveRequest{.xid = Xid{"x"}, .outcome = Outcome::committed, .force = true});
    answer_all();
    ASSERT_TRUE(step()) << "the audit trail";
    ASSERT_FALSE(step());
    EXPECT_EQ(state_of("x"), TransactionState::active);
    ask(EndCutRequest{cut});
    answer_all();
    turn();
    EXPECT_TRUE(std::ranges::any_of(replies, [](const auto& reply) {
        return std::holds_alternative<ResolveReply>(reply.second);
    }));
}

TEST_F(Stamps, keep_a_restored_group_from_a_service_until_it_renews) {
    renew("http://p");
    submit("x");
    answer_all();
    turn();
    restore();
    ASSERT_EQ(calls.size(), 1U);
    EXPECT_EQ(calls.front().participant.value(), "b");
    EXPECT_EQ(inquire("x", stamp()), "421");
    EXPECT_EQ(waits().at(0).service.value(), "a");
    renew("http://moved");
    pass(1s);
    EXPECT_EQ(calls.back().target->base_url, "http://moved");
    restore({.original_answers = true});
    EXPECT_TRUE(calls.empty());
}

TEST_F(Stamps, let_a_restored_group_abort_only_on_proof_for_a_month) {
    restore();
    submit("x");
    pass(30s);
    answer(committed, silence);
    pass(1min);
    EXPECT_EQ(state_of("x"), TransactionState::active);
    EXPECT_EQ(waits().at(0).cause, ListedWait::Cause::unproven_abort);
    answer(silence, CallResult::Refused{"prepared"});
    answer_all();
    turn();
    EXPECT_EQ(state_of("x"), TransactionState::committing);

    calls.clear();
    submit("y");
    pass(30s);
    answer(CallResult::Decided{Outcome::aborted, {}}, silence);
    EXPECT_EQ(state_of("y"), TransactionState::aborting);

    pass(std::chrono::days{30});
    submit("z");
    pass(30s);
    EXPECT_EQ(state_of("z"), TransactionState::aborting);
}

TEST_F(Stamps, let_an_outbid_leader_propose_the_highest_accepted_value) {
    submit("x", Protocol::three_phase, 3);
    answer_all();
    turn();
    answer(CallResult::Refused{"ballot"}, CallResult::Refused{"ballot"});
    pass(5s);
    const CallResult::Balloted granted{true, {}, {{Ballot{1, 1}, Outcome::aborted}}};
    answer(granted, CallResult::Balloted{true, {}, {{Ballot{2, 1}, Outcome::committed}}});
    EXPECT_EQ(calls.at(0).value, Outcome::committed);
    answer(silence, granted);
    EXPECT_EQ(state_of("x"), TransactionState::precommitted) << "one acceptor is no majority";
    pass(5s);
    answer(granted, CallResult::Balloted{true, {}, {{Ballot{1'000, 1}, Outcome::committed}}});
    answer(granted, silence);
    EXPECT_EQ(state_of("x"), TransactionState::committing);
}

} // namespace
} // namespace concordat::core
