// Released versions know a snapshot by its fields: they have lists of their own for what the
// records tell together with their order.

#include "coordinator/log/consensus/term_history.hpp"
#include "coordinator/log/encoding/bytes.hpp"
#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "coordinator/log/encoding/wire_values.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace concordat::log::test {
namespace {

using core::TransactionState;

std::string framed(const wire::Snapshot& snapshot) {
    const std::string content = snapshot.SerializeAsString();
    std::string bytes;
    ByteWriter writer{bytes};
    writer.number(wire::frame_of(wire::Frame::snapshot, core::first_level));
    writer.number(static_cast<std::uint32_t>(content.size()));
    bytes += content;
    bytes.resize(wire::frame_header_bytes + round_up_to_8(content.size()));
    return bytes;
}

wire::Snapshot unframed(const std::string& bytes) {
    ByteReader reader{bytes};
    reader.skip(4); // the frame
    const auto length = reader.number<std::uint32_t>();
    wire::Snapshot snapshot;
    EXPECT_TRUE(snapshot.ParseFromString(std::string(reader.bytes(length))));
    return snapshot;
}

void add(wire::Snapshot& snapshot, const char* xid, TransactionState state, const char* key = "") {
    wire::TransactionRecord& record = *snapshot.add_transactions();
    record.mutable_begin()->set_xid(xid);
    record.mutable_begin()->set_digest("text");
    record.mutable_begin()->set_value_digest("value");
    record.mutable_begin()->set_idempotency_key(key);
    record.set_state(static_cast<std::uint32_t>(state));
}

void add_key(wire::Snapshot& snapshot, const char* key, const char* xid) {
    wire::IdempotencyRecord& record = *snapshot.add_idempotency();
    record.set_key(key);
    record.set_digest("text");
    record.set_value_digest("value");
    record.set_xid(xid);
}

/// In no order, and with a key that a second transaction has, too.
wire::Snapshot released_snapshot() {
    wire::Snapshot snapshot;
    add(snapshot, "third", TransactionState::aborted, "key");
    add(snapshot, "open", TransactionState::committing, "other key");
    add(snapshot, "first", TransactionState::committed, "key");
    add(snapshot, "second", TransactionState::committed);
    for (const char* const xid : {"first", "second", "third"}) {
        snapshot.add_finished_order(xid);
    }
    add_key(snapshot, "key", "first");
    add_key(snapshot, "other key", "open");
    return snapshot;
}

TEST(SnapshotCodec, reads_what_released_versions_write) {
    const auto content = decode_snapshot(framed(released_snapshot()));
    ASSERT_TRUE(content) << content.error();
    std::vector<std::string> finished;
    content->finished.for_each([&](const auto& record) {
        finished.push_back(record->begin.xid.value() + (record->has_key ? " has its key" : ""));
    });
    EXPECT_EQ(finished, (std::vector<std::string>{"first has its key", "second", "third"}));
    ASSERT_EQ(content->unfinished.size(), 1U);
    EXPECT_TRUE(content->unfinished[0]->has_key);
}

TEST(SnapshotCodec, writes_what_released_versions_read) {
    const auto content = decode_snapshot(framed(released_snapshot()));
    ASSERT_TRUE(content) << content.error();
    const wire::Snapshot written = unframed(encode_snapshot(*content));
    const wire::Snapshot expected = released_snapshot();
    EXPECT_EQ(written.transactions_size(), 4);
    EXPECT_EQ(std::vector(written.finished_order().begin(), written.finished_order().end()),
              std::vector(expected.finished_order().begin(), expected.finished_order().end()));
    std::vector<std::string> keys;
    for (const wire::IdempotencyRecord& record : written.idempotency()) {
        keys.push_back(record.SerializeAsString());
    }
    EXPECT_EQ(keys, (std::vector{expected.idempotency(1).SerializeAsString(),
                                 expected.idempotency(0).SerializeAsString()}));
}

// A node must not begin with a state that forgets in another order than the others.
TEST(SnapshotCodec, refuses_lists_that_contradict_each_other) {
    const auto is_refused = [](const auto& change) {
        wire::Snapshot snapshot = released_snapshot();
        change(snapshot);
        return !decode_snapshot(framed(snapshot));
    };
    EXPECT_FALSE(is_refused([](auto&) {}));
    EXPECT_TRUE(
        is_refused([](auto& snapshot) { snapshot.mutable_finished_order()->RemoveLast(); }));
    EXPECT_TRUE(is_refused([](auto& snapshot) { snapshot.add_finished_order("unknown"); }));
    EXPECT_TRUE(is_refused([](auto& snapshot) { snapshot.add_finished_order("open"); }));
    EXPECT_TRUE(is_refused([](auto& snapshot) { add_key(snapshot, "a key", "unknown"); }));
}

/// What a node has that starts from a snapshot of this state.
core::ReplicatedState restarted(const core::ReplicatedState& state) {
    core::ReplicatedState copy{core::RetentionLimits{}};
    copy.restore(decode_snapshot(encode_snapshot(state.capture())).value());
    return copy;
}

TEST(SnapshotCodec, keeps_a_bounded_list_of_losses_with_repairs_and_the_restore_point) {
    const core::ParticipantName many{"many"};
    const core::ParticipantName other{"other"};
    core::ReplicatedState state{{}};
    core::NoteLosses note{.participant = many, .recheck = core::RecheckResult{.checked = 7}};
    for (int i = 0; i < 100'001; ++i) {
        note.lost.push_back({core::Xid{std::to_string(i)}, core::BranchNumber{0}, "", {}});
    }
    const core::CommittedBranch one = note.lost.front();
    state.apply(core::LogIndex{1}, std::move(note));
    EXPECT_EQ(state.registry().losses().of(many).lost.size(), 100'000U);
    state.apply(core::LogIndex{2}, core::NoteLosses{.participant = other, .lost = {one}});
    state.apply(core::LogIndex{3}, core::NoteLosses{.participant = many, .repaired = {one}});
    state.apply(core::LogIndex{4}, core::RestorePoint{"nightly"});

    const core::ReplicatedState copy = restarted(state);
    const core::LossTable& losses = copy.registry().losses();
    EXPECT_EQ(losses.of(many).lost.size(), 99'999U);
    EXPECT_EQ(losses.of(many).recheck.value_or(core::RecheckResult{}).checked, 7U);
    EXPECT_EQ(losses.of(other).lost.size(), 1U);
    EXPECT_TRUE(losses.is_repaired(many, one.xid, one.begun_at, one.branch));
    EXPECT_FALSE(
        losses.is_repaired(many, one.xid, one.begun_at + std::chrono::seconds{1}, one.branch));
    EXPECT_EQ(copy.registry().restore_point().value_or(core::RestorePoint{}).name, "nightly");
}

/// A group at level 6 that keeps one record, after three commits at "p" that have this run.
core::ReplicatedState forgetful_state(core::RunId run) {
    const core::RetentionLimits limits{.finished_transactions = 1};
    const core::WallTime at{std::chrono::seconds{1}};
    core::ReplicatedState state{limits};
    state.apply(core::LogIndex{1},
                core::RaiseLevel{{core::GroupId{1}, core::RunId{1}}, at, limits});
    std::uint64_t last = 1;
    for (const char* const name : {"oldest", "forgotten", "kept"}) {
        const core::LogIndex index{++last};
        core::Begin begin;
        begin.xid = core::Xid{name};
        begin.run = run;
        begin.branches.push_back({core::ParticipantName{"p"}, nullptr, std::nullopt});
        state.apply(index, std::move(begin));
        state.apply(index,
                    core::Decide{.xid = core::Xid{name}, .outcome = core::Outcome::committed});
        state.apply(index, core::End{core::Xid{name}, at});
    }
    return state;
}

TEST(SnapshotCodec, keeps_the_last_forgotten_commits_of_level_6) {
    const core::ReplicatedState copy = restarted(forgetful_state(core::RunId{1}));
    const core::LastCommits& last = copy.transactions().last_commits();
    EXPECT_FALSE(last.has_gap());
    ASSERT_NE(last.of(core::ParticipantName{"p"}), nullptr);
    EXPECT_EQ(last.of(core::ParticipantName{"p"})->begin.xid.value(), "forgotten");

    const core::ReplicatedState upgraded = forgetful_state({});
    EXPECT_TRUE(upgraded.transactions().last_commits().has_gap());
    EXPECT_TRUE(restarted(upgraded).transactions().last_commits().has_gap());
}

TEST(SnapshotCodec, keeps_the_refusals_of_the_audit_trail_to_their_share) {
    core::ReplicatedState state{{.audit_entries = 10'000}};
    state.apply(core::LogIndex{1}, core::OperatorAction{"ada", "abort", "", "", {}});
    const core::OperatorAction refusal{"shop", std::string(core::refused_action), "", "", {}};
    for (int i = 0; i < 10'001; ++i) {
        state.apply(core::LogIndex{2}, refusal);
    }
    core::ReplicatedState copy = restarted(state);
    copy.apply(core::LogIndex{3}, refusal);
    EXPECT_EQ(copy.registry().audit().size(), 1'001U);
    EXPECT_EQ(copy.registry().audit().front().second.who, "ada");
}

TEST(SnapshotTerms, stand_in_the_head_and_leave_the_state_as_it_is) {
    TermStarts terms;
    for (std::uint64_t i = 0; i < TermHistory::most_terms; ++i) {
        terms.push_back({UINT64_MAX - i, UINT64_MAX - i});
    }
    const core::SnapshotContent content{.applied_index = core::LogIndex{7}};
    const std::string bytes = encode_snapshot(content, terms);
    EXPECT_EQ(terms_in(bytes), terms);
    EXPECT_EQ(encode_snapshot(decode_snapshot(bytes).value()), encode_snapshot(content));
    EXPECT_TRUE(terms_in(encode_snapshot(content)).empty());
    EXPECT_TRUE(terms_in(bytes.substr(0, 100)).empty());
}

} // namespace
} // namespace concordat::log::test
