// Repetitions of a lost or forgotten xid, and the database that has a participant's name.

#include "tests/unit/core/one_node.hpp"

#include <utility>

namespace concordat::core {
namespace {

class Uses : public OneNode {
protected:
    Uses() {
        ask(registration("a", production));
        ask(registration("b", DatabaseId{2}));
    }

    static PutParticipantRequest registration(const char* name, DatabaseId database) {
        return {.name = ParticipantName{name},
                .definition = {"http://" + to_text(database), ""},
                .who = name,
                .databases = {database}};
    }
    /// As `concordat participant set --database any` does, while the service runs.
    void unpin() {
        PutParticipantRequest request = registration("a", production);
        request.is_renewal = true;
        ask(request);
        request.is_renewal = false;
        request.databases.clear();
        request.sets_pin = true;
        ask(std::move(request));
    }
    void ask(ClientRequest request) {
        replies.clear();
        core.request(next_token(), std::move(request));
        turn();
    }
    /// Two branches, or two steps side by side.
    void submit(Protocol protocol, const Undo& compensation = {}) {
        BeginRequest request;
        request.xid = pay;
        request.digest = "body";
        request.protocol = protocol;
        for (const char* name : {"a", "b"}) {
            request.branches.push_back(
                {ParticipantName{name}, std::make_shared<const std::string>("1"), std::nullopt});
            if (protocol == Protocol::saga) {
                request.branches.back().step =
                    std::make_shared<const Step>(Step{.name = name, .undo = compensation});
            }
        }
        ask(std::move(request));
        own = earlier = calls.front().use;
        earlier.stamp.run = RunId{1};
        earlier.nonce ^= 1ULL << 63U;
    }
    /// Answers the latest call of this branch number.
    void answer(std::uint16_t branch, CallResult::Answer what, std::optional<FirstUse> use = {}) {
        const ParticipantCall* call = latest(branch);
        ASSERT_NE(call, nullptr) << branch;
        core.call_result({.key = call->key, .answer = std::move(what), .first_use = use});
        turn();
    }
    [[nodiscard]] const ParticipantCall* latest(std::uint16_t branch) const {
        const ParticipantCall* found = nullptr;
        for (const ParticipantCall& call : calls) {
            found = call.key.branch.value() == branch ? &call : found;
        }
        return found;
    }
    /// Long enough for a deadline, and for a saga's patience after it.
    void pass_deadline() {
        for (int i = 0; i < 3; ++i) {
            core.advance(now += 20s, {});
            turn();
        }
    }
    void elect() {
        calls.clear();
        core.became_leader({.keeps_run = true});
        turn();
    }
    [[nodiscard]] TransactionState state() const { return core.state().find(pay)->state; }
    [[nodiscard]] DatabaseId holder() const {
        return core.state().find_participant(ParticipantName{"a"})->database;
    }
    std::vector<ListedWait::Cause> waits() {
        ask(ListWaitsRequest{});
        std::vector<ListedWait::Cause> causes;
        for (const ListedWait& wait : std::get<WaitsReply>(replies.back().second).items) {
            causes.push_back(wait.cause);
        }
        return causes;
    }
    /// Scans "a", which has its step as the work of `first`, and no undo. Counts the lost commits.
    std::size_t losses_if_done_by(const Use& first) {
        calls.clear();
        ask(RecheckRequest{ParticipantName{"a"}, RecheckRequest::Action::start});
        for (; !calls.empty(); calls.pop_front()) {
            const CallKey key = calls.front().key;
            if (key.branch.value() != undo) {
                answer(0, done,
                       calls.front().tells_use ? std::optional{FirstUse{first, true}}
                                               : std::nullopt);
            } else if (key.operation == Operation::commit) {
                answer(undo, CallResult::Refused{"no such branch"});
            } else {
                answer(undo, CallResult::Done{});
            }
        }
        ask(RecheckRequest{ParticipantName{"a"}, RecheckRequest::Action::read});
        const auto& report = std::get<RecheckReply>(replies.back().second);
        EXPECT_EQ(report.checked, 1U);
        return report.lost_count;
    }
    static CallResult::Unknown stranger(DatabaseId id) { return {"421", {}, std::vector{id}}; }

    static constexpr std::uint16_t undo = 32768;
    static constexpr std::uint16_t probe = 65535;
    static constexpr DatabaseId production{1};
    static constexpr DatabaseId staging{9};
    const Xid pay{"pay"};
    const CallResult::Decided done{Outcome::committed, {}};
    const CallResult::Decided tombstone{Outcome::aborted, "never"};
    Use own;
    Use earlier;
};

TEST(EarlierUses, remember_work_after_a_proof) {
    Begin retry;
    retry.nonce = 1;
    EarlierUses uses(retry);
    EXPECT_FALSE(uses.are_known_to_exist() || uses.need_proof(false));
    uses.note_work(false);
    EXPECT_TRUE(uses.need_proof(false));
    uses.note_proof();
    uses.note_work(true);
    EXPECT_TRUE(uses.are_known_to_exist());
    EXPECT_FALSE(uses.need_proof(true) || uses.have_committed());
}

TEST_F(Uses, have_a_spelling_that_never_changes) {
    const Use use{{GroupId{1}, RunId{0xab}}, 3, UINT64_MAX};
    const std::string text = "0000000000000001-00000000000000ab.0000000000000003.ffffffffffffffff";
    EXPECT_EQ(to_text(use), text);
    EXPECT_EQ(parse_use(text), use);
    for (std::size_t i = 0; i < text.size(); ++i) {
        EXPECT_EQ(parse_use(std::string(text).replace(i, 1, "G")), std::nullopt) << i;
    }
    submit(Protocol::two_phase);
    EXPECT_EQ(own.digest, 0xcd4de79bc6c93295U);
}

TEST_F(Uses, an_earlier_commit_decides_at_the_deadline) {
    submit(Protocol::two_phase);
    answer(0, CallResult::Voted{Vote::yes, {}}, FirstUse{earlier, true});
    pass_deadline();
    EXPECT_EQ(state(), TransactionState::committing);
}

TEST_F(Uses, a_branch_with_another_stamp_rolls_back_only_after_a_proof) {
    submit(Protocol::two_phase);
    answer(0, CallResult::Refused{"a later epoch"}, FirstUse{earlier});
    pass_deadline();
    EXPECT_EQ(waits(), std::vector{ListedWait::Cause::unproven_abort});
    answer(1, tombstone);
    elect(); // the log has the proof
    ASSERT_EQ(latest(0)->key.operation, Operation::abort);
    EXPECT_TRUE(latest(0)->tells_use);
    answer(0, CallResult::Refused{"another stamp"}, FirstUse{earlier});
    pass_deadline();
    EXPECT_FALSE(latest(0)->tells_use);
}

TEST_F(Uses, a_ballot_of_an_earlier_use_does_not_hear_the_abort_of_a_later_one) {
    submit(Protocol::three_phase);
    const std::string capability = calls.front().capability;
    answer(0, CallResult::Refused{"a later epoch"}, FirstUse{earlier});
    ASSERT_EQ(state(), TransactionState::aborting);
    ask(PromiseRequest{pay, Ballot{1, 1}, capability, {}, earlier.stamp});
    EXPECT_EQ(std::get<Rejected>(replies.back().second).code, RejectCode::transaction_not_found);
}

TEST_F(Uses, the_next_leader_knows_that_a_step_is_of_an_earlier_use) {
    submit(Protocol::saga);
    pass_deadline();
    ASSERT_EQ(state(), TransactionState::aborting);
    answer(0, done, FirstUse{earlier, true});
    pass_deadline();
    elect();
    EXPECT_EQ(latest(undo), nullptr);
    EXPECT_EQ(waits(), std::vector{ListedWait::Cause::unproven_undo});
    answer(1, tombstone);
    ASSERT_NE(latest(undo), nullptr);
    EXPECT_TRUE(std::get<UndoInput>(latest(undo)->input).step_age);
}

TEST_F(Uses, a_scan_expects_no_undo_for_the_step_of_another_request) {
    submit(Protocol::saga);
    pass_deadline();
    Use other = earlier;
    ++other.digest;
    answer(0, done, FirstUse{other, true});
    answer(1, tombstone);
    pass_deadline();
    ASSERT_EQ(state(), TransactionState::aborted);
    EXPECT_EQ(losses_if_done_by(other), 0U);
    EXPECT_EQ(losses_if_done_by(own), 1U);
}

TEST_F(Uses, an_abort_without_a_proof_undoes_nothing_and_raises_alarms) {
    submit(Protocol::saga);
    pass_deadline();
    answer(0, done, FirstUse{earlier, true});
    answer(1, done, FirstUse{earlier, true});
    pass_deadline();
    EXPECT_EQ(state(), TransactionState::aborted);
    EXPECT_EQ(latest(undo), nullptr);
    EXPECT_EQ(core.figures().heuristic_alarms, 2U);
}

TEST_F(Uses, a_commit_raises_an_alarm_if_another_database_may_have_undone_a_step) {
    submit(Protocol::saga, Undo{.participant = ParticipantName{"b"}});
    answer(0, done, FirstUse{earlier, true});
    answer(1, done, FirstUse{own, true});
    EXPECT_EQ(state(), TransactionState::committed);
    EXPECT_EQ(core.figures().heuristic_alarms, 1U);
}

TEST_F(Uses, own_work_proves_nothing_for_a_saga_from_the_backup) {
    submit(Protocol::saga);
    answer(0, done, FirstUse{own, true});
    core.advance(now += 2s, {});
    turn();
    core.lost_leadership(std::nullopt);
    core.restore(as_restored(core.state().capture(), LogIndex{index += 1'000}));
    elect();
    answer(0, done, FirstUse{own, true});
    pass_deadline();
    EXPECT_EQ(state(), TransactionState::active);
}

TEST_F(Uses, an_unpinned_database_keeps_its_name_while_it_answers_and_its_branches_afterwards) {
    unpin();
    submit(Protocol::two_phase);
    ask(registration("a", staging));
    answer(probe, stranger(production));
    EXPECT_EQ(std::get<Rejected>(replies.back().second).code, RejectCode::database_mismatch);
    ask(registration("a", staging));
    answer(probe, CallResult::Unknown{"connection refused"});
    EXPECT_EQ(holder(), staging);
    elect();
    EXPECT_EQ(latest(0)->database, production);
    answer(0, stranger(staging));
    EXPECT_EQ(waits(), std::vector{ListedWait::Cause::other_database});
}

TEST_F(Uses, a_holder_keeps_its_name_although_its_ids_are_left_out) {
    unpin();
    PutParticipantRequest by_operator = registration("a", production);
    by_operator.databases.clear();
    ask(std::move(by_operator));
    ask(registration("a", staging));
    answer(probe, CallResult::Unknown{"421", {}, std::vector<DatabaseId>{}});
    EXPECT_EQ(calls.back().database, production);
    answer(probe, CallResult::Done{});
    EXPECT_EQ(holder(), production);
}

TEST_F(Uses, a_registration_that_waits_for_a_probe_hears_of_a_lost_leadership) {
    unpin();
    ask(registration("a", staging));
    elect();
    EXPECT_EQ(std::get<Rejected>(replies.at(0).second).code, RejectCode::no_leader);
    EXPECT_EQ(holder(), production);
}

TEST(XidMemory, has_the_limits_of_the_log_and_keeps_plain_sagas_for_longer) {
    ReplicatedState state{RetentionLimits{}};
    state.apply(LogIndex{1}, RaiseLevel{{GroupId{1}, RunId{1}}, {}});
    state.apply(LogIndex{2},
                LeaderEpoch{.leader = NodeId{1}, .nonce = 2, .limits = RetentionLimits{1, 1, 16}});
    const auto finish = [](ReplicatedState& into, const std::string& name, const char* secret) {
        Begin begin;
        begin.xid = Xid{name};
        begin.nonce = 1;
        begin.protocol = Protocol::saga;
        begin.branches.push_back(
            {ParticipantName{"a"}, nullptr, std::nullopt,
             std::make_shared<const Step>(Step{.name = "s", .undo = {}, .plain_secret = secret})});
        into.apply(LogIndex{3}, std::move(begin));
        into.apply(LogIndex{3}, Decide{Xid{name}, Outcome::committed, {}, {}, {}, {}});
        into.apply(LogIndex{3}, End{Xid{name}, {}});
    };
    finish(state, "plain", "secret");
    finish(state, "other", "");
    ReplicatedState copy{RetentionLimits{}};
    copy.restore(state.capture());
    for (int i = 0; i < 40; ++i) {
        finish(copy, std::to_string(i), "");
    }
    EXPECT_TRUE(copy.transactions().find_name(FinishedNames::Kind::xid, "plain"));
    EXPECT_FALSE(copy.transactions().find_name(FinishedNames::Kind::xid, "other"));
    EXPECT_EQ(copy.find(Xid{"other"}), nullptr);
}

} // namespace
} // namespace concordat::core
