#include "coordinator/core/command_declarations.hpp"
#include "coordinator/log/encoding/command_codec.hpp"
#include "coordinator/log/encoding/crc32c.hpp"
#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "coordinator/log/peers/peer_codec.hpp"
#include "coordinator/log/storage/log_format.hpp"
#include "tests/unit/log/consensus_rig.hpp"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <random>

namespace concordat::log::test {
namespace {

core::Begin sample_begin() {
    core::Begin begin;
    begin.xid = core::Xid{"order-4711"};
    begin.protocol = core::Protocol::three_phase;
    begin.mode = core::Mode::interactive;
    begin.branches = {{core::ParticipantName{"orders"}, bytes_of("{\"a\": 1}"), std::nullopt},
                      {core::ParticipantName{"stock"}, bytes_of(""), core::Duration{1234}}};
    begin.timeout = std::chrono::seconds{30};
    begin.digest = {std::string("\x00\xff\x80 digest", 10), "of the value"};
    begin.idempotency_key = "key";
    begin.traceparent = "00-abc";
    begin.tracestate = "vendor=1";
    begin.metadata = {{"k", "v"}, {"k2", ""}};
    begin.created_at = core::WallTime{std::chrono::milliseconds{1'700'000'000'123}};
    begin.capability = std::string("\x01\x02\x00", 3);
    return begin;
}

core::Begin sample_saga() {
    core::Begin begin = sample_begin();
    begin.protocol = core::Protocol::saga;
    begin.mode = core::Mode::submit;
    const core::Undo elsewhere{core::ParticipantName{"refunds"}, bytes_of("{}"),
                               core::Duration{55}};
    begin.branches[0].step =
        std::make_shared<core::Step>(core::Step{"book", 0, 0, false, elsewhere, {}, true});
    begin.branches[1].step =
        std::make_shared<core::Step>(core::Step{"pay", 1, 1, true, std::nullopt});
    return begin;
}

core::OpenSession sample_session() {
    return {core::SessionId{"s"},
            "key",
            "owner",
            core::Duration{15},
            core::Duration{7},
            {{"url", "http://here"}},
            core::WallTime{std::chrono::milliseconds{3}}};
}

core::Decide sample_decide() {
    return {core::Xid{"order-4711"},
            core::Outcome::aborted,
            core::DecisionReason::participants_terminated,
            "because",
            {core::BranchNumber{1}, core::BranchNumber{65535}},
            core::WallTime{std::chrono::milliseconds{-5}}};
}

core::WallTime at_ms(int milliseconds) {
    return core::WallTime{std::chrono::milliseconds{milliseconds}};
}

core::NoteLosses sample_losses() {
    const core::CommittedBranch undo{core::Xid{"x"}, core::BranchNumber{32769}, "pay", at_ms(2),
                                     at_ms(1)};
    const core::RecheckResult result{at_ms(3), true, true, 4, 5};
    return {core::ParticipantName{"p"}, true, result, {undo}, {undo, undo}, {undo, undo, undo}};
}

core::RestorePoint sample_restore_point() {
    return {"nightly-1-7",
            {{{core::ParticipantName{"a"}, core::ParticipantName{"b"}}, "7423", 2, "0/90"}},
            {core::ParticipantName{"mail"}},
            at_ms(6)};
}

std::vector<core::Command> one_of_each_kind() {
    static_assert(std::variant_size_v<core::Command> == 27, "add the new kind of command here");
    return {
        sample_begin(),
        core::Enlist{core::Xid{"x"}, {core::ParticipantName{"p"}, bytes_of("1"), {}}, {}},
        core::Precommit{core::Xid{"x"}, {}},
        sample_decide(),
        core::End{core::Xid{"x"}, core::WallTime{std::chrono::milliseconds{1}}},
        core::LeaderEpoch{core::NodeId{7}, 0xffff'ffff'ffff'fff1U},
        core::ReadBarrier{},
        core::PutParticipant{core::ParticipantName{"p"}, {"http://p:1", "tls", {}, 9}},
        core::RemoveParticipant{core::ParticipantName{"p"}},
        core::OperatorAction{"who", "action", "object", "why", {}},
        core::Promise{core::Xid{"x"}, {3, 2}, {}},
        core::Accept{core::Xid{"x"}, {3, 2}, core::Outcome::aborted, {}},
        core::StepEnded{core::Xid{"x"}, 63, core::StepEnd::settled, true, 511, bytes_of("[1]"), {}},
        sample_saga(),
        sample_session(),
        core::EndSession{core::SessionId{"s"}, core::SessionEnd::expired, {}},
        core::ClaimLocks{
            core::SessionId{"s"}, "claim", "outer", {{"a", true, 0, 1'000}, {"b"}}, true, {}},
        core::ReleaseClaim{core::SessionId{"s"}, "claim", {}},
        core::LockedBegin{sample_begin(), {{"a", false, 1ULL << 50U}}},
        core::DescribeSession{core::SessionId{"s"}, sample_session().metadata},
        core::NoteDone{"lock", "name", core::WallTime{std::chrono::milliseconds{7}}},
        core::StepBegun{core::Xid{"x"}, 63, true, 511, core::CallStage::accepted,
                        core::WallTime{std::chrono::milliseconds{8}}},
        core::RaiseLevel{{core::GroupId{3}, core::RunId{4}},
                         core::WallTime{std::chrono::milliseconds{9}}},
        sample_losses(),
        sample_restore_point(),
        core::GroupList{
            {{"a", core::GroupId{1}}, {"b", core::GroupId{2}, {"http://b1", "http://b2"}, 2}}, 1},
        core::BranchResult{core::Xid{"x"}, 255, bytes_of("4711")},
        core::Expire{core::WallTime{std::chrono::milliseconds{10}}}};
}

TEST(CommandCodec, gives_every_kind_of_command_back_unchanged) {
    // The encoding of the result is compared, so every field counts.
    const std::vector<core::Command> commands = one_of_each_kind();
    const std::string bytes = encode_commands(commands);
    EXPECT_EQ(bytes.size() % 8, 0U);
    const auto decoded = decode_commands(bytes);
    ASSERT_TRUE(decoded) << decoded.error();
    ASSERT_EQ(decoded->size(), commands.size());
    EXPECT_EQ(encode_commands(*decoded), bytes);
    const auto& begin = std::get<core::Begin>(decoded->front());
    EXPECT_EQ(begin.digest.text, sample_begin().digest.text);
    EXPECT_EQ(begin.digest.value, sample_begin().digest.value);
    EXPECT_EQ(begin.branches[1].call_timeout, core::Duration{1234});
    EXPECT_EQ(begin.branches[0].call_timeout, std::nullopt);
    EXPECT_EQ(*begin.branches[0].payload, "{\"a\": 1}");
    EXPECT_EQ(begin.metadata, sample_begin().metadata);
    EXPECT_EQ(begin.created_at, sample_begin().created_at);
    const auto& decide = std::get<core::Decide>(decoded->at(3));
    EXPECT_EQ(decide.without_effect, sample_decide().without_effect);
    EXPECT_EQ(decide.at, sample_decide().at);
    EXPECT_EQ(std::get<core::LeaderEpoch>(decoded->at(5)).nonce, 0xffff'ffff'ffff'fff1U);
    const auto& ended = std::get<core::StepEnded>(decoded->at(12));
    EXPECT_EQ(std::tuple(ended.step, ended.how, ended.undo, ended.run, *ended.result),
              std::tuple(63, core::StepEnd::settled, true, 511, "[1]"));
    const auto& saga = std::get<core::Begin>(decoded->at(13));
    EXPECT_EQ(saga.branches[0].step->undo.value().participant.value(), "refunds");
    EXPECT_EQ(saga.branches[0].step->undo.value().call_timeout, core::Duration{55});
    EXPECT_TRUE(saga.branches[0].step->hold);
    EXPECT_TRUE(saga.branches[1].step->pivot);
    EXPECT_FALSE(saga.branches[1].step->undo);
    EXPECT_EQ(std::get<core::OpenSession>(decoded->at(14)).metadata, sample_session().metadata);
    EXPECT_EQ(std::get<core::EndSession>(decoded->at(15)).how, core::SessionEnd::expired);
    const auto& claim = std::get<core::ClaimLocks>(decoded->at(16));
    EXPECT_EQ(claim.locks, (std::vector<core::LockWish>{{"a", true, 0, 1'000}, {"b"}}));
    EXPECT_EQ(std::tuple(claim.under, claim.may_wait), std::tuple("outer", true));
    EXPECT_EQ(std::get<core::LockedBegin>(decoded->at(18)).locks.front().token, 1ULL << 50U);
    EXPECT_EQ(std::get<core::DescribeSession>(decoded->at(19)).metadata, sample_session().metadata);
    EXPECT_EQ(std::get<core::NoteDone>(decoded->at(20)).name, "name");
    const auto& begun = std::get<core::StepBegun>(decoded->at(21));
    EXPECT_EQ(std::tuple(begun.step, begun.undo, begun.run, begun.stage,
                         begun.at.time_since_epoch().count()),
              std::tuple(63, true, 511, core::CallStage::accepted, 8));
    const auto& list = std::get<core::GroupList>(decoded->at(25));
    const core::GroupList::Group& own = list.groups.at(list.own);
    EXPECT_EQ(std::tuple(own.name, own.id.value(), own.urls.at(1), own.remembers_from),
              std::tuple("b", 2U, "http://b2", 2U));
    const auto& losses = std::get<core::NoteLosses>(decoded->at(23));
    EXPECT_EQ(std::tuple(losses.clears, losses.dropped.size(), losses.repaired.size()),
              std::tuple(true, 1U, 2U));
    const core::CommittedBranch& lost = losses.lost.at(2);
    EXPECT_EQ(std::tuple(lost.branch.value(), lost.step, lost.decided_at, lost.begun_at),
              std::tuple(32769, "pay", at_ms(2), at_ms(1)));
    const core::RecheckResult recheck = losses.recheck.value_or(core::RecheckResult{});
    EXPECT_EQ(std::tuple(recheck.complete_since, recheck.is_finished, recheck.reaches_back,
                         recheck.checked, recheck.unlisted),
              std::tuple(at_ms(3), true, true, 4U, 5U));
    const auto& point = std::get<core::RestorePoint>(decoded->at(24));
    const core::RestorePoint::Database& place = point.databases.at(0);
    EXPECT_EQ(std::tuple(place.participants.size(), place.system, place.timeline, place.lsn),
              std::tuple(2U, "7423", 2U, "0/90"));
    EXPECT_EQ(std::tuple(point.without.size(), point.at), std::tuple(1U, at_ms(6)));
}

// The encoder uses one message for all commands of an entry.
TEST(CommandCodec, gives_a_command_nothing_of_the_one_before) {
    std::vector<core::Command> commands = one_of_each_kind();
    commands.emplace_back(core::Begin{});
    commands.emplace_back(core::Decide{});
    for (const core::Command& before : commands) {
        for (const core::Command& command : commands) {
            const auto decoded = decode_commands(encode_commands(std::vector{before, command}));
            ASSERT_EQ(decoded.value().size(), 2U);
            EXPECT_EQ(encode_commands(std::span{*decoded}.last(1)),
                      encode_commands(std::span{&command, 1}));
        }
    }
}

// The core fills entries by the declared sizes: one that is too low makes an entry that the log
// refuses.
TEST(CommandCodec, takes_no_more_bytes_than_a_command_declares) {
    std::vector<core::Command> commands = one_of_each_kind();
    core::Begin large = sample_saga();
    large.branches[0].payload = bytes_of(std::string(300'000, 'p'));
    large.branches[0].step = std::make_shared<core::Step>(
        core::Step{"book", 0, 0, false, core::Undo{{}, bytes_of(std::string(200'000, 'u')), {}}});
    commands.push_back(core::LockedBegin{large, {{std::string(128, 'l'), true, UINT64_MAX}}});
    for (const core::Command& command : commands) {
        const std::size_t alone = encode_commands(std::vector<core::Command>{command}).size();
        const std::size_t twice = encode_commands(std::vector<core::Command>(3, command)).size();
        EXPECT_LE((twice - alone) / 2, core::size_of(command)) << command.index();
    }
}

TEST(CommandCodec, writes_the_base_level_and_reads_every_lower_one) {
    std::string entry = encode_commands(std::vector<core::Command>{sample_begin()});
    EXPECT_EQ(entry.substr(0, 4), "CCE6");
    for (core::Level level = core::first_level; level <= core::base_level; ++level) {
        entry[3] = static_cast<char>('0' + level);
        EXPECT_TRUE(decode_commands(entry));
        EXPECT_EQ(level_of_entry(entry), level);
    }
}

TEST(CommandCodec, keeps_the_id_and_the_level_of_a_state_without_a_stamp) {
    const core::GroupId group{0xfedc'ba98'7654'3210U};
    core::ReplicatedState state{{}};
    auto commands = decode_commands(
        encode_commands(std::vector<core::Command>{core::LeaderEpoch{core::NodeId{1}, 9, group}}));
    ASSERT_TRUE(commands) << commands.error();
    state.reach_level(5);
    state.apply(core::LogIndex{2}, std::move(commands->front()));

    const std::string snapshot = encode_snapshot(state.capture());
    EXPECT_EQ(snapshot.substr(0, 4), "CCS5");
    const auto content = decode_snapshot(snapshot);
    ASSERT_TRUE(content) << content.error();
    EXPECT_EQ(content->group, group);
}

TEST(CommandCodec, keeps_runs_and_callers) {
    core::Begin begin = sample_begin();
    begin.run = core::RunId{6};
    begin.caller = "shop";
    const core::LeaderEpoch epoch{core::NodeId{1}, 7, {}, true};
    const auto decoded = decode_commands(encode_commands(std::vector<core::Command>{begin, epoch}));
    EXPECT_EQ(std::get<core::Begin>(decoded.value().front()).run, begin.run);
    EXPECT_EQ(std::get<core::Begin>(decoded.value().front()).caller, "shop");
    EXPECT_TRUE(std::get<core::LeaderEpoch>(decoded.value().back()).keeps_run);
}

TEST(CommandCodec, refuses_a_command_it_does_not_know) {
    // A newer node's command must stop an older one before it applies anything (C18).
    std::string bytes = encode_commands(std::vector<core::Command>{core::ReadBarrier{}});
    ASSERT_EQ(bytes.substr(8, 4), (std::string{0x0a, 0x02, 0x3a, 0x00}));
    // The same content as a kind of command numbered 100.
    bytes[4] = 5;
    bytes.replace(9, 4, std::string{0x03, static_cast<char>(0xa2), 0x06, 0x00});
    const auto decoded = decode_commands(bytes);
    ASSERT_FALSE(decoded);
    EXPECT_NE(decoded.error().find("newer version"), std::string::npos);
}

TEST(CommandCodec, reads_texts_that_are_not_utf_8) {
    // A refusal's reason comes from a participant; an unreadable entry would stop every node.
    core::Decide decide = sample_decide();
    decide.detail = "\xff\xfe\x80 not UTF-8";
    const auto decoded = decode_commands(encode_commands(std::vector<core::Command>{decide}));
    ASSERT_TRUE(decoded) << decoded.error();
    EXPECT_EQ(std::get<core::Decide>(decoded->front()).detail, decide.detail);
}

TEST(CommandCodec, refuses_an_enumerator_it_does_not_know) {
    // A reason or outcome that does not exist here must not be taken for another one.
    core::Decide decide = sample_decide();
    decide.outcome = static_cast<core::Outcome>(9);
    EXPECT_FALSE(decode_commands(encode_commands(std::vector<core::Command>{decide})));
}

TEST(CommandCodec, survives_arbitrary_bytes) {
    // Damage is caught by checksums before, but a decoder must not depend on that.
    const std::string good = encode_commands(std::vector<core::Command>{sample_begin()});
    std::mt19937_64 random{1};
    for (int i = 0; i < 20'000; ++i) {
        std::string bad = good;
        for (std::uint64_t changes = 1 + random() % 4; changes > 0; --changes) {
            bad[random() % bad.size()] = static_cast<char>(random());
        }
        bad.resize(random() % (bad.size() + 1));
        static_cast<void>(decode_commands(bad));
        static_cast<void>(decode_snapshot(bad));
    }
    EXPECT_TRUE(decode_commands(good));
}

TEST(CommandCodec, gives_a_snapshot_back_unchanged) {
    // Every field of the replicated state.
    core::SnapshotContent content;
    content.applied_index = core::LogIndex{10};
    content.epoch = core::Epoch{4};
    content.leader = core::NodeId{3};
    content.closed_below = core::LogIndex{5};
    core::TransactionRecord record;
    record.begin = sample_begin();
    record.state = core::TransactionState::committing;
    record.decision = sample_decide();
    record.begun_index = core::LogIndex{5};
    record.changed_index = core::LogIndex{6};
    record.precommitted_at = core::WallTime{};
    core::TransactionRecord other = record;
    other.begin.xid = core::Xid{"finished"};
    other.state = core::TransactionState::aborted;
    other.precommitted_at.reset();
    other.finished_at = core::WallTime{std::chrono::milliseconds{9}};
    content.unfinished = {std::make_shared<const core::TransactionRecord>(record)};
    content.finished.push_back(std::make_shared<const core::TransactionRecord>(other));
    content.participants = {{core::ParticipantName{"p"}, {"http://p", "", {}, 3}}};
    content.audit = {{core::LogIndex{2}, {"who", "did", "what", "why", {}}}};
    content.names = {std::make_shared<const core::FinishedNames::Entries>(
        core::FinishedNames::Entries{{7, 1}, {0, 0}, {8, 2}})};
    content.aborts.push_back(std::make_shared<const core::TransactionRecord>(record));
    content.sessions = {std::make_shared<const core::OpenSession>(sample_session())};
    const core::ClaimRecord claim{
        core::SessionId{"s"}, "claim", "outer", {{"a", true, 4, 1ULL << 50U, 3, 2}}, 5, true, {}};
    content.claims = {std::make_shared<const core::ClaimRecord>(claim)};
    content.ended_names = {17, 0, 4};
    for (std::uint32_t i = 0; i < 5'000; ++i) {
        content.done_names.push_back({UINT64_MAX - i, i});
    }
    content.last_claim = 5;
    content.last_token = 1ULL << 50U;
    const std::string bytes = encode_snapshot(content);
    const auto decoded = decode_snapshot(bytes);
    ASSERT_TRUE(decoded) << decoded.error();
    EXPECT_EQ(decoded->aborts.size(), 1U);
    EXPECT_TRUE(decoded->unfinished.at(0)->precommitted_at);
    ASSERT_EQ(decoded->finished.size(), 1U);
    EXPECT_EQ(decoded->finished.front()->finished_at, other.finished_at);
    EXPECT_EQ(decoded->participants, content.participants);
    ASSERT_EQ(decoded->names.size(), 1U);
    EXPECT_EQ(*decoded->names[0], (core::FinishedNames::Entries{{7, 1}, {8, 2}}));
    EXPECT_EQ(decoded->claims.at(0)->locks.at(0).token, 1ULL << 50U);
    EXPECT_EQ(decoded->claims.at(0)->locks.at(0).slot, 2U);
    EXPECT_EQ(decoded->ended_names, content.ended_names);
    EXPECT_EQ(decoded->done_names.size(), 5'000U);
    EXPECT_EQ(std::tuple(decoded->last_claim, decoded->last_token), std::tuple(5, 1ULL << 50U));
    EXPECT_EQ(encode_snapshot(*decoded), bytes);

    // From a file it comes in pieces; some end within a number.
    std::size_t offset = 0;
    const auto in_pieces = decode_snapshot([&](std::span<char> buffer) {
        const std::size_t count =
            bytes.copy(buffer.data(), std::min<std::size_t>(7, buffer.size()), offset);
        offset += count;
        return static_cast<std::ptrdiff_t>(count);
    });
    ASSERT_TRUE(in_pieces) << in_pieces.error();
    EXPECT_EQ(encode_snapshot(*in_pieces), bytes);
    EXPECT_FALSE(decode_snapshot([](std::span<char>) { return -1; })) << "the file cannot be read";
    EXPECT_FALSE(decode_commands(bytes)) << "a snapshot is no entry";
}

TEST(Crc32c, matches_published_values) {
    // RFC 3720, appendix B.4.
    EXPECT_EQ(crc32c(std::string(32, '\0')), 0x8a9136aaU);
    EXPECT_EQ(crc32c(std::string(32, '\xff')), 0x62a8ab43U);
    EXPECT_EQ(crc32c("123456789"), 0xe3069283U);
    EXPECT_EQ(crc32c("456789", crc32c("123")), crc32c("123456789"));
}

// The processor's instruction takes eight bytes at once, and other code takes the rest.
TEST(Crc32c, is_the_same_wherever_the_data_is_split) {
    std::string bytes;
    for (char byte = 0; byte < 32; ++byte) {
        bytes += byte;
    }
    const std::string_view data = bytes;
    for (std::size_t split = 0; split <= data.size(); ++split) {
        // RFC 3720, appendix B.4, has this value too.
        EXPECT_EQ(crc32c(data.substr(split), crc32c(data.substr(0, split))), 0x46dd794eU) << split;
    }
}

TEST(LogFormat, gives_records_back_and_ends_at_zeros) {
    // The three ways a read can end: a record, the end, damage.
    const SegmentHeader header{3, 10, 99, 7, true};
    std::string content = encode_segment_header(header);
    EXPECT_EQ(content.size(), segment_header_bytes);
    EXPECT_EQ(decode_segment_header(content), header);
    const std::vector<Entry> entries{{10, 2, EntryType::command, bytes_of("one")},
                                     {11, 2, EntryType::barrier, bytes_of("")},
                                     {12, 3, EntryType::configuration, bytes_of("eight by")}};
    encode_record(header, content.size(), entries, content);
    const std::size_t end = content.size();
    EXPECT_EQ(end, segment_header_bytes + record_bytes(entries));
    content += std::string(100, '\0');
    const auto decode = [](const SegmentHeader& segment, const std::string& bytes,
                           std::size_t offset) {
        return decode_record(segment, std::string_view{bytes}.substr(offset), offset);
    };
    auto record = decode(header, content, segment_header_bytes);
    ASSERT_TRUE(record && *record);
    EXPECT_EQ((*record)->entries, entries);
    record = decode(header, content, end);
    ASSERT_TRUE(record);
    EXPECT_FALSE(*record);
    // A record copied to another place of the file, or into another segment, does not pass.
    std::string moved = content.substr(0, segment_header_bytes) + std::string(8, '\0') +
                        content.substr(segment_header_bytes);
    EXPECT_FALSE(decode(header, moved, segment_header_bytes + 8));
    EXPECT_FALSE(decode({4, 10, 99, 7, true}, content, segment_header_bytes));
}

TEST(PeerCodec, gives_every_frame_back_and_survives_arbitrary_bytes) {
    // Frames come from the network: every length is checked before it is believed.
    const AppendEntries append{4,
                               9,
                               3,
                               8,
                               {{10, 4, EntryType::command, bytes_of("payload")},
                                {11, 4, EntryType::barrier, bytes_of("")}}};
    const std::vector<PeerFrame> frames{
        Hello{peer_protocol_version,
              "cluster",
              1,
              2,
              77,
              3,
              {5, {4, 9}, 12},
              {8, {{1, "a:1"}, {4, "d:4", false}}}},
        Refusal{"no"},
        Condition{"the disk is full"},
        Leaving{},
        Message{0, 0, RequestVote{4, 3, 2, true, false}},
        Message{0, 0, RequestVoteResult{4, true, true}},
        Message{0, 0, append},
        Message{0, 0, AppendEntries{4, 9, 3, 8, {append.entries.front()}, true}},
        Message{0, 0, AppendEntriesResult{4, 3, 2}},
        Message{0, 0, TimeoutNow{4, 3, 2}},
        SnapshotStart{4, {3, 2, 1, "configuration"}, 1000, 5},
        SnapshotPiece{256, "piece"}};
    std::mt19937_64 random{1};
    for (const PeerFrame& frame : frames) {
        std::string bytes;
        encode_frame(frame, bytes);
        const auto header = decode_frame_header(bytes, 1000);
        ASSERT_TRUE(header);
        const auto decoded = decode_frame(*header, bytes.substr(frame_header_bytes));
        ASSERT_TRUE(decoded) << decoded.error();
        std::string again;
        encode_frame(*decoded, again);
        EXPECT_EQ(again, bytes);
        EXPECT_FALSE(decode_frame_header(bytes, header->payload_bytes - 1U)) << "too large";
        for (int i = 0; i < 2000; ++i) {
            std::string payload = bytes.substr(frame_header_bytes);
            payload[random() % payload.size()] = static_cast<char>(random());
            payload.resize(random() % (payload.size() + 1));
            const FrameHeader fitting{static_cast<std::uint32_t>(payload.size()), crc32c(payload)};
            static_cast<void>(decode_frame(fitting, payload));
        }
    }
}

} // namespace
} // namespace concordat::log::test
