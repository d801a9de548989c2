// What transcripts (tests/golden) tell badly: counts, limits, entries that are split, and events
// that the shell may get wrong.

#include "coordinator/core/memory_weights.hpp"
#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

using namespace std::chrono_literals;

// One client alone: BEGIN (with the END before it) and DECIDE, two entries for a transaction.
TEST_F(OneNode, needs_two_entries_per_transaction_with_one_client) {
    entries.clear();
    for (int i = 0; i < 50; ++i) {
        begin();
        turn();
        answer_all();
        turn();
        answer_all();
    }
    EXPECT_EQ(entries.size(), 100U);
    EXPECT_EQ(replies.size(), 50U);
}

// 64 clients in step: a small fraction of an entry for each transaction.
TEST_F(OneNode, shares_entries_among_many_clients) {
    entries.clear();
    for (int round = 0; round < 10; ++round) {
        for (int i = 0; i < 64; ++i) {
            begin();
        }
        turn();
        answer_all();
        turn();
        answer_all();
    }
    EXPECT_EQ(replies.size(), 640U);
    EXPECT_LT(static_cast<double>(entries.size()) / 640.0, 0.1);
}

// A list that looks at much and finds nothing takes what transactions leave of each turn.
TEST_F(OneNode, lets_lists_wait_for_transactions) {
    for (int i = 0; i < 150; ++i) {
        begin();
    }
    turn();
    replies.clear();
    const RequestToken list = next_token();
    ListRequest request;
    request.participant = ParticipantName{"nobody"};
    core.request(list, request);
    begin();
    ASSERT_TRUE(step());
    EXPECT_TRUE(replies.empty()) << "150 records beside an entry";
    EXPECT_EQ(core.next_timer(), now) << "the rest wants the next turn at once";
    step();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(replies[0].first, list);
    EXPECT_TRUE(std::get<TransactionPage>(replies[0].second).items.empty());

    core.request(list, request);
    begin();
    step();
    core.forget_request(list);
    turn();
    EXPECT_EQ(replies.size(), 1U) << "its client is gone";
}

// An END that nothing else travels with is appended after its delay, and the timer says when.
TEST_F(OneNode, appends_a_lonely_end_after_its_delay) {
    begin();
    turn();
    answer_all();
    turn();
    answer_all();
    turn();
    EXPECT_EQ(core.figures().in_flight, 1U);
    ASSERT_TRUE(core.next_timer());
    EXPECT_EQ(*core.next_timer(), now + 20ms);
    core.advance(now + 20ms, {});
    turn();
    EXPECT_EQ(core.figures().in_flight, 0U);
    EXPECT_EQ(core.next_timer(), std::nullopt) << "nothing may be left to wake up for";
}

// A turn larger than an entry may be is split; waiting requests are answered by its last part.
TEST_F(OneNode, splits_a_turn_that_is_too_large_for_an_entry) {
    entries.clear();
    for (int i = 0; i < 10; ++i) {
        begin(2, 500'000);
    }
    core.request(next_token(), GetRequest{Xid{"unknown"}, false, std::nullopt, std::nullopt});
    ASSERT_TRUE(step());
    EXPECT_TRUE(replies.empty());
    EXPECT_EQ(core.next_timer(), now) << "the rest wants the next turn at once";
    turn();
    EXPECT_GE(entries.size(), 3U);
    ASSERT_EQ(replies.size(), 1U);
    answer_all();
    turn();
    EXPECT_EQ(replies.size(), 11U);
}

// A node that hands leadership over waits until the audit trail has it, also when it does not serve
// yet.
TEST_F(OneNode, audits_what_the_node_does_as_soon_as_it_leads) {
    core.lost_leadership(std::nullopt);
    core.became_leader();
    core.request(next_token(), AuditRequest{{"ops", "cluster.transfer", "2", "upgrade", {}}});
    Actions actions = core.take_actions();
    ASSERT_EQ(actions.append.size(), 2U);
    EXPECT_TRUE(actions.replies.empty());
    core.apply(LogIndex{++index}, std::move(actions.append));
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<Acknowledged>(replies[0].second));
    EXPECT_EQ(core.state().registry().audit().back().second.action, "cluster.transfer");
}

// What the log refuses is appended as it was, in front of what has come since: nobody is told of a
// later change before an earlier one.
TEST_F(OneNode, appends_what_was_refused_in_its_order) {
    begin();
    Actions refused = core.take_actions();
    const std::vector<Command> first = refused.append;
    core.append_failed(AppendRefusal::overloaded, std::move(refused.append));
    now += 1s;
    core.request(next_token(), AuditRequest{{"ops", "later", "x", "", {}}});
    core.advance(now, WallTime{5s});
    const Actions again = core.take_actions();
    ASSERT_EQ(again.append.size(), first.size() + 1);
    EXPECT_EQ(std::get<Begin>(again.append[0]).created_at, std::get<Begin>(first[0]).created_at);
    EXPECT_TRUE(std::holds_alternative<OperatorAction>(again.append.back()));
}

// While leadership moves to another node the log takes nothing, which is no overload: who asks
// meanwhile is told that there is no leader, and waits for the next one.
TEST_F(OneNode, has_no_leader_to_offer_while_leadership_moves) {
    const RequestToken first = begin();
    Actions refused = core.take_actions();
    ASSERT_FALSE(refused.append.empty());
    std::ranges::move(refused.calls, std::back_inserter(calls));
    core.append_failed(AppendRefusal::hands_over, std::move(refused.append));
    const RequestToken second = begin();
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(replies[0].first, second);
    EXPECT_EQ(std::get<Rejected>(replies[0].second).code, RejectCode::no_leader);

    now += 10ms; // it stayed here after all
    core.advance(now, {});
    turn();
    answer_all();
    turn();
    ASSERT_EQ(replies.size(), 2U);
    EXPECT_EQ(replies[1].first, first);
}

// An epoch entry of an earlier leadership of the same node does not make it serve.
TEST_F(OneNode, serves_only_after_its_own_epoch_entry) {
    core.lost_leadership(std::nullopt);
    core.became_leader();
    Actions first = core.take_actions();
    core.lost_leadership(std::nullopt);
    core.became_leader();
    Actions second = core.take_actions();
    core.apply(LogIndex{++index}, std::move(first.append));
    EXPECT_FALSE(core.is_serving());
    core.apply(LogIndex{++index}, std::move(second.append));
    EXPECT_TRUE(core.is_serving());
}

// An answer to a call of an earlier leadership is late, though the attempt has the same number
// within its leadership.
TEST_F(OneNode, drops_answers_to_an_earlier_leadership) {
    begin();
    turn();
    const CallKey old_a = calls[0].key;
    const CallKey old_b = calls[1].key;
    calls.clear();
    core.lost_leadership(std::nullopt);
    core.became_leader();
    turn();
    ASSERT_EQ(calls.size(), 2U);
    core.call_result({old_a, CallResult::Voted{Vote::yes, {}}});
    core.call_result({old_b, CallResult::Voted{Vote::yes, {}}});
    turn();
    EXPECT_EQ(core.figures().undecided, 1U);
    EXPECT_EQ(core.figures().late_answers_dropped, 2U);
    answer_all();
    turn();
    EXPECT_EQ(core.figures().undecided, 0U);
}

// Results that name nothing known are dropped, whatever they contain.
TEST_F(OneNode, drops_results_that_name_nothing) {
    begin();
    turn();
    CallKey key = calls[0].key;
    key.branch = BranchNumber{7};
    core.call_result({key, CallResult::Done{}});
    core.call_result({{Xid{"unknown"}, BranchNumber{0}, Operation::commit, 1}, CallResult::Done{}});
    EXPECT_EQ(core.figures().late_answers_dropped, 2U);
    answer_all();
    turn();
    EXPECT_EQ(replies.size(), 1U);
}

// Ten thousand transactions in flight when leadership is lost are all decided by the next leader,
// none aborted that could commit.
TEST_F(OneNode, resumes_ten_thousand_transactions) {
    for (int i = 0; i < 10'000; ++i) {
        begin();
    }
    turn();
    calls.clear();
    core.lost_leadership(std::nullopt);
    core.became_leader();
    turn();
    for (int i = 0; i < 100 && core.figures().in_flight + core.figures().undecided > 0; ++i) {
        turn();
        answer_all();
        now += 20ms;
        core.advance(now, {});
    }
    turn();
    const CoordinatorFigures figures = core.figures();
    EXPECT_EQ(figures.in_flight, 0U);
    EXPECT_EQ(figures.decided[0][static_cast<std::size_t>(Outcome::committed)], 10'000U);
    EXPECT_EQ(figures.decided[0][static_cast<std::size_t>(Outcome::aborted)], 0U);
}

// Three fields of one transaction: metadata, capability, trace context reach who needs them.
TEST_F(OneNode, hands_on_what_belongs_to_the_transaction) {
    BeginRequest request;
    request.protocol = Protocol::three_phase;
    for (const char* name : {"a", "b", "a"}) {
        request.branches.push_back(
            {ParticipantName{name}, std::make_shared<const std::string>("{}"), 3s});
    }
    request.traceparent = "00-trace";
    request.metadata = {{"order", "7"}};
    core.request(next_token(), std::move(request));
    turn();
    ASSERT_EQ(calls.size(), 3U);
    EXPECT_EQ(calls[0].capability.size(), 32U);
    EXPECT_EQ(calls[0].capability, calls[2].capability);
    EXPECT_EQ(calls[1].peers.size(), 2U);
    EXPECT_EQ(calls[1].peers[1].branch, BranchNumber{2});
    EXPECT_EQ(calls[1].peers[1].base_url, "http://p");
    EXPECT_EQ(calls[1].quorum, 2);
    EXPECT_FALSE(calls[1].coordinator_is_acceptor);
    EXPECT_EQ(calls[1].traceparent, "00-trace");
    EXPECT_EQ(calls[1].timeout, 3s);
    answer_all();
    turn();
    EXPECT_TRUE(calls.at(0).capability.empty()) << "PREPARE only";
    EXPECT_EQ(calls.at(0).payload, nullptr);
    answer_all();
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(std::get<TransactionReply>(replies[0].second).view.metadata.at("order"), "7");
}

// C8: a commit may be forgotten only after everybody acknowledged it; whoever is still in doubt
// afterwards would be told "aborted". Neither time nor an answer given twice stands in for one.
TEST_F(OneNode, ends_a_commit_only_after_every_acknowledgement) {
    begin(3);
    turn();
    answer_all();
    turn();
    ASSERT_EQ(calls.size(), 3U);
    const Xid xid = calls[0].key.xid;
    const CallKey acknowledged = calls[0].key;
    core.call_result({acknowledged, CallResult::Done{}});
    core.call_result({acknowledged, CallResult::Done{}});
    core.call_result({calls[1].key, CallResult::Done{}});
    core.call_result({calls[2].key, CallResult::Unknown{"reset"}});
    calls.clear();
    for (int hour = 0; hour < 24; ++hour) {
        now += 1h;
        core.advance(now, {});
        turn();
        ASSERT_EQ(core.state().find(xid)->state, TransactionState::committing);
        ASSERT_EQ(calls.size(), 1U) << "delivery goes on";
        core.call_result({calls[0].key, CallResult::Later{}});
        calls.clear();
    }
    now += 1h;
    core.advance(now, {});
    turn();
    answer_all();
    now += 20ms;
    core.advance(now, {});
    turn();
    EXPECT_EQ(core.state().find(xid)->state, TransactionState::committed);
    EXPECT_EQ(core.figures().in_flight, 0U);
}

class FewWaiters : public OneNode {
protected:
    FewWaiters() : OneNode(options()) {}
    static CoordinatorOptions options() {
        CoordinatorOptions options = defaults();
        options.max_waiting_requests = 3;
        return options;
    }
};

// Waiting requests are bounded; leaving makes room again.
TEST_F(FewWaiters, refuses_requests_beyond_its_limit) {
    const RequestToken first = begin();
    begin();
    begin();
    begin();
    core.request(next_token(), GetRequest{Xid{"unknown"}, false, std::nullopt, std::nullopt});
    turn();
    ASSERT_EQ(replies.size(), 2U);
    for (const auto& [token, reply] : replies) {
        EXPECT_EQ(std::get<Rejected>(reply).code, RejectCode::overloaded);
    }
    core.forget_request(first);
    begin();
    turn();
    EXPECT_EQ(replies.size(), 2U);
    EXPECT_EQ(core.figures().waiting_requests, 3U);
}

class LittleMemory : public OneNode {
protected:
    LittleMemory() : OneNode(options()) {}
    /// A transaction without payloads.
    static std::size_t bare(std::size_t branches) {
        return weight::of_transaction(Begin{}) + branches * weight::branch;
    }
    static CoordinatorOptions options() {
        CoordinatorOptions options = defaults();
        options.max_pending_bytes = (2 * bare(2) + 100) * 64 / 63; // with the reserve
        return options;
    }
    [[nodiscard]] bool last_is_refused() const {
        const auto* refusal = std::get_if<Rejected>(&replies.back().second);
        return refusal != nullptr && refusal->code == RejectCode::overloaded &&
               refusal->retry_after.has_value();
    }
};

// Payloads wait in the memory of every node until their transaction is decided.
TEST_F(LittleMemory, refuses_payloads_beyond_its_limit) {
    begin(2, 30);
    turn();
    EXPECT_EQ(core.figures().pending_bytes, bare(2) + 60);
    begin(2, 30);
    turn();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_TRUE(last_is_refused());
    begin(2, 20);
    turn();
    EXPECT_EQ(replies.size(), 1U);
    EXPECT_EQ(core.figures().pending_bytes, 2 * bare(2) + 100);
    answer_all(); // votes: both are decided
    turn();
    EXPECT_EQ(core.figures().pending_bytes, 2 * bare(2));
    answer_all();
    turn();
    core.advance(now + 1s, {});
    turn();
    EXPECT_EQ(core.figures().pending_bytes, 0U);
    begin(2, 50);
    turn();
    EXPECT_FALSE(last_is_refused());
}

// A leader counts what it finds in the log.
TEST_F(LittleMemory, counts_on_after_an_election) {
    begin(2, 40);
    turn();
    core.lost_leadership({});
    core.became_leader();
    turn();
    EXPECT_EQ(core.figures().pending_bytes, bare(2) + 80);
    answer_all();
    turn();
    EXPECT_EQ(core.figures().pending_bytes, bare(2));
}

TEST_F(LittleMemory, refuses_branches_that_join_later) {
    BeginRequest request;
    request.mode = Mode::interactive;
    request.xid = Xid{"t"};
    request.metadata = {{"k", "123456789"}};
    core.request(next_token(), std::move(request));
    turn();
    const std::size_t opened = bare(0) + weight::of(Metadata{{"k", "123456789"}});
    EXPECT_EQ(core.figures().pending_bytes, opened);
    const std::size_t room = 2 * bare(2) + 100 - opened - weight::branch;
    const auto enlist = [&](std::size_t bytes) {
        core.request(next_token(), EnlistRequest{Xid{"t"},
                                                 {ParticipantName{"a"},
                                                  std::make_shared<const std::string>(bytes, 'x'),
                                                  std::nullopt}});
        turn();
    };
    enlist(room + 1);
    EXPECT_TRUE(last_is_refused());
    enlist(room);
    EXPECT_FALSE(last_is_refused());
    EXPECT_EQ(core.figures().pending_bytes, 2 * bare(2) + 100);
}

// A branch may have been prepared for a request whose BEGIN was lost. What was committed under the
// same xid afterwards is not its transaction.
TEST_F(OneNode, aborts_branches_that_the_decided_transaction_does_not_have) {
    BeginRequest wanted;
    wanted.xid = Xid{"x"};
    for (const char* name : {"a", "b"}) {
        wanted.branches.push_back(
            {ParticipantName{name}, std::make_shared<const std::string>("1"), std::nullopt});
    }
    core.request(next_token(), std::move(wanted));
    turn();
    answer_all();
    turn();
    const auto outcome_for = [this](std::uint16_t branch, const char* participant) {
        replies.clear();
        core.request(next_token(),
                     InquiryRequest{Xid{"x"}, BranchNumber{branch}, ParticipantName{participant}});
        step();
        return std::get<InquiryReply>(replies.front().second).outcome;
    };
    EXPECT_EQ(outcome_for(1, "b"), Outcome::committed);
    EXPECT_EQ(outcome_for(1, "a"), Outcome::aborted);
    EXPECT_EQ(outcome_for(2, "b"), Outcome::aborted);
}

// Who has waited longest for a participant is not overtaken when it comes back: its back-off has
// grown, and a younger transaction would be served until the older one's deadline.
TEST_F(OneNode, calls_for_the_oldest_first_when_a_participant_comes_back) {
    begin(1 + 1);
    turn();
    const Xid oldest = calls[0].key.xid;
    for (int tries = 0; tries < 12; ++tries) { // both are silent, the back-off is at its longest
        std::deque<ParticipantCall> open;
        open.swap(calls);
        for (const ParticipantCall& call : open) {
            core.call_result({call.key, CallResult::Unknown{"time-out"}});
        }
        while (calls.empty()) {
            now = std::max(now, *core.next_timer());
            core.advance(now, {});
            turn();
        }
    }
    for (const ParticipantCall& call : std::exchange(calls, {})) {
        core.call_result({call.key, CallResult::Unknown{"time-out"}});
    }
    begin();
    turn();
    ASSERT_FALSE(calls.empty());
    answer_all(); // of the younger one
    turn();
    const bool is_called = std::ranges::any_of(
        calls, [&oldest](const ParticipantCall& call) { return call.key.xid == oldest; });
    EXPECT_TRUE(is_called) << "without waiting for its back-off";
}

// Pages of the audit trail show each action once, also where one entry holds several.
TEST_F(OneNode, lists_the_audit_trail_in_pages) {
    const auto put = [this](const std::string& name) {
        core.request(next_token(), PutParticipantRequest{
                                       ParticipantName{name}, {"http://p", "", 10s, 1'000}, name});
    };
    put("c");
    put("d");
    put("e");
    turn();
    put("f");
    turn();
    std::vector<std::string> seen;
    ListAuditRequest request;
    request.limit = 2;
    do {
        replies.clear();
        core.request(next_token(), request);
        step();
        ASSERT_EQ(replies.size(), 1U);
        const auto& page = std::get<AuditPage>(replies.front().second);
        for (const auto& [at, action] : page.items) {
            seen.push_back(action.object);
        }
        request.behind = page.next;
    } while (request.behind && seen.size() < 10);
    EXPECT_EQ(seen, (std::vector<std::string>{"f", "e", "d", "c", "b", "a"}));
}

} // namespace
} // namespace concordat::core
