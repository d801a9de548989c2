#include "coordinator/log/encoding/command_codec.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/command_declarations.hpp"
#include "coordinator/log/encoding/bytes.hpp"
#include "coordinator/log/encoding/lock_values.hpp"
#include "coordinator/log/encoding/wire_values.hpp"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <limits>

namespace concordat::log {
namespace {

using wire::Checked;
using wire::to_milliseconds;
using wire::wall_time;

/// Fills in the header, for which `bytes` has room in front. The log keeps the result in memory, so
/// it has no spare capacity.
std::string to_frame(std::string bytes, std::uint32_t frame) {
    const std::size_t length = bytes.size() - wire::frame_header_bytes;
    CONCORDAT_ASSERT(length <= std::numeric_limits<int>::max());
    std::string header;
    ByteWriter writer{header};
    writer.number(frame);
    writer.number(static_cast<std::uint32_t>(length));
    bytes.replace(0, wire::frame_header_bytes, header);
    bytes.resize(wire::frame_header_bytes + round_up_to_8(length));
    bytes.shrink_to_fit();
    return bytes;
}

std::expected<std::string_view, std::string> from_frame(std::string_view bytes) {
    ByteReader reader{bytes};
    const auto found = reader.number<std::uint32_t>();
    const auto length = reader.number<std::uint32_t>();
    const std::string_view content = reader.bytes(length);
    if (const auto level = wire::level_in(found, wire::Frame::entry); !level) {
        return std::unexpected(level.error());
    }
    if (!reader.ok() || reader.remaining() >= 8) {
        return std::unexpected("the entry does not have the length that it says");
    }
    return content;
}

/// One overload per kind of command; a new kind does not compile until it has one.
struct CommandWriter {
    wire::Command& out;

    void operator()(const core::Begin& begin) const { put(begin, *out.mutable_begin()); }
    void operator()(const core::Enlist& enlist) const {
        out.mutable_enlist()->set_xid(enlist.xid.value());
        put(enlist.branch, *out.mutable_enlist()->mutable_branch());
        out.mutable_enlist()->set_at_ms(to_milliseconds(enlist.at));
    }
    void operator()(const core::Precommit& precommit) const {
        out.mutable_precommit()->set_xid(precommit.xid.value());
        out.mutable_precommit()->set_at_ms(to_milliseconds(precommit.at));
    }
    void operator()(const core::Decide& decide) const { put(decide, *out.mutable_decide()); }
    void operator()(const core::End& end) const {
        out.mutable_end()->set_xid(end.xid.value());
        out.mutable_end()->set_at_ms(to_milliseconds(end.at));
    }
    void operator()(const core::LeaderEpoch& epoch) const {
        out.mutable_leader_epoch()->set_leader(epoch.leader.value());
        out.mutable_leader_epoch()->set_nonce(epoch.nonce);
        out.mutable_leader_epoch()->set_group(epoch.group.value());
        out.mutable_leader_epoch()->set_keeps_run(epoch.keeps_run);
        if (epoch.limits) {
            put(*epoch.limits, *out.mutable_leader_epoch()->mutable_limits());
        }
    }
    void operator()(const core::RaiseLevel& raised) const {
        out.mutable_raise_level()->set_group(raised.stamp.group.value());
        out.mutable_raise_level()->set_run(raised.stamp.run.value());
        out.mutable_raise_level()->set_at_ms(to_milliseconds(raised.at));
        put(raised.limits, *out.mutable_raise_level()->mutable_limits());
    }
    void operator()(const core::ReadBarrier&) const { out.mutable_read_barrier(); }
    void operator()(const core::PutParticipant& participant) const {
        out.mutable_put_participant()->set_name(participant.name.value());
        put(participant.definition, *out.mutable_put_participant()->mutable_definition());
    }
    void operator()(const core::RemoveParticipant& participant) const {
        out.mutable_remove_participant()->set_name(participant.name.value());
    }
    void operator()(const core::OperatorAction& action) const {
        put(action, *out.mutable_operator_action());
    }
    void operator()(const core::Promise& promise) const {
        out.mutable_promise()->set_xid(promise.xid.value());
        put(promise.ballot, *out.mutable_promise()->mutable_ballot());
        out.mutable_promise()->set_at_ms(to_milliseconds(promise.at));
    }
    void operator()(const core::Accept& accept) const {
        out.mutable_accept()->set_xid(accept.xid.value());
        put(accept.ballot, *out.mutable_accept()->mutable_ballot());
        out.mutable_accept()->set_value(static_cast<std::uint32_t>(accept.value));
        out.mutable_accept()->set_at_ms(to_milliseconds(accept.at));
    }
    void operator()(const core::StepEnded& ended) const { put(ended, *out.mutable_step_ended()); }
    void operator()(const core::OpenSession& session) const {
        put(session, *out.mutable_open_session());
    }
    void operator()(const core::EndSession& end) const { put(end, *out.mutable_end_session()); }
    void operator()(const core::ClaimLocks& claim) const { put(claim, *out.mutable_claim_locks()); }
    void operator()(const core::ReleaseClaim& release) const {
        put(release, *out.mutable_release_claim());
    }
    void operator()(const core::LockedBegin& locked) const {
        put(locked.begin, *out.mutable_locked_begin()->mutable_begin());
        for (const core::LockWish& lock : locked.locks) {
            put(lock, *out.mutable_locked_begin()->add_locks());
        }
    }
    void operator()(const core::DescribeSession& words) const {
        put(words, *out.mutable_describe_session());
    }
    void operator()(const core::NoteDone& note) const { put(note, *out.mutable_note_done()); }
    void operator()(const core::StepBegun& begun) const { put(begun, *out.mutable_step_begun()); }
    void operator()(const core::NoteLosses& note) const { put(note, *out.mutable_note_losses()); }
    void operator()(const core::RestorePoint& point) const {
        put(point, *out.mutable_restore_point());
    }
    void operator()(const core::GroupList& list) const { put(list, *out.mutable_group_list()); }
    void operator()(const core::BranchResult& returned) const {
        out.mutable_branch_result()->set_xid(returned.xid.value());
        out.mutable_branch_result()->set_branch(returned.branch);
        out.mutable_branch_result()->set_result(*returned.result);
    }
    void operator()(const core::Expire& expire) const {
        out.mutable_expire()->set_before_ms(to_milliseconds(expire.before));
    }
};

/// Empties `out`. The commands of every transaction keep the buffers of their texts for the next
/// one of the same kind.
void clear_for(const core::Command& next, wire::Command& out) {
    if (std::holds_alternative<core::Begin>(next)) {
        out.mutable_begin()->Clear();
    } else if (std::holds_alternative<core::Precommit>(next)) {
        out.mutable_precommit()->Clear();
    } else if (std::holds_alternative<core::Decide>(next)) {
        out.mutable_decide()->Clear();
    } else if (std::holds_alternative<core::End>(next)) {
        out.mutable_end()->Clear();
    } else {
        out.Clear();
    }
}

core::RaiseLevel raise_of(const wire::RaiseLevel& raised) {
    return {{core::GroupId{raised.group()}, core::RunId{raised.run()}},
            wall_time(raised.at_ms()),
            get(raised.limits())};
}

core::LeaderEpoch epoch_of(const wire::LeaderEpoch& epoch) {
    return {core::NodeId{epoch.leader()}, epoch.nonce(), core::GroupId{epoch.group()},
            epoch.keeps_run(),
            epoch.has_limits() ? std::optional{get(epoch.limits())} : std::nullopt};
}

core::LockedBegin locked_begin_of(wire::LockedBegin& stored, Checked& check) {
    core::LockedBegin locked{extract(*stored.mutable_begin(), check), {}};
    for (const wire::ClaimedLock& lock : stored.locks()) {
        locked.locks.push_back(get(lock));
    }
    return locked;
}

core::Accept accept_of(const wire::Accept& accept, Checked& check) {
    return {core::Xid{accept.xid()}, get(accept.ballot()),
            check.word<core::Outcome>(accept.value()), wall_time(accept.at_ms())};
}

core::BranchResult result_of(const wire::BranchResult& returned) {
    return {core::Xid{returned.xid()}, static_cast<std::uint16_t>(returned.branch()),
            std::make_shared<const std::string>(returned.result())};
}

core::Command extract(wire::Command& command, Checked& check) {
    switch (command.kind_case()) {
    case wire::Command::kBegin:
        return extract(*command.mutable_begin(), check);
    case wire::Command::kEnlist:
        return core::Enlist{core::Xid{command.enlist().xid()},
                            extract(*command.mutable_enlist()->mutable_branch()),
                            wall_time(command.enlist().at_ms())};
    case wire::Command::kPrecommit:
        return core::Precommit{core::Xid{std::move(*command.mutable_precommit()->mutable_xid())},
                               wall_time(command.precommit().at_ms())};
    case wire::Command::kDecide:
        return extract(*command.mutable_decide(), check);
    case wire::Command::kEnd:
        return core::End{core::Xid{std::move(*command.mutable_end()->mutable_xid())},
                         wall_time(command.end().at_ms())};
    case wire::Command::kLeaderEpoch:
        return epoch_of(command.leader_epoch());
    case wire::Command::kRaiseLevel:
        return raise_of(command.raise_level());
    case wire::Command::kReadBarrier:
        return core::ReadBarrier{};
    case wire::Command::kPutParticipant:
        return core::PutParticipant{core::ParticipantName{command.put_participant().name()},
                                    get(command.put_participant().definition(), check)};
    case wire::Command::kRemoveParticipant:
        return core::RemoveParticipant{core::ParticipantName{command.remove_participant().name()}};
    case wire::Command::kOperatorAction:
        return get(command.operator_action());
    case wire::Command::kPromise:
        return core::Promise{core::Xid{command.promise().xid()}, get(command.promise().ballot()),
                             wall_time(command.promise().at_ms())};
    case wire::Command::kAccept:
        return accept_of(command.accept(), check);
    case wire::Command::kStepEnded:
        return get(command.step_ended(), check);
    case wire::Command::kOpenSession:
        return get(command.open_session());
    case wire::Command::kEndSession:
        return get(command.end_session(), check);
    case wire::Command::kClaimLocks:
        return get(command.claim_locks());
    case wire::Command::kReleaseClaim:
        return get(command.release_claim());
    case wire::Command::kLockedBegin:
        return locked_begin_of(*command.mutable_locked_begin(), check);
    case wire::Command::kDescribeSession:
        return get(command.describe_session());
    case wire::Command::kNoteDone:
        return get(command.note_done());
    case wire::Command::kStepBegun:
        return get(command.step_begun(), check);
    case wire::Command::kNoteLosses:
        return get(command.note_losses());
    case wire::Command::kRestorePoint:
        return get(command.restore_point());
    case wire::Command::kGroupList:
        return get(command.group_list(), check);
    case wire::Command::kBranchResult:
        return result_of(command.branch_result());
    case wire::Command::kExpire:
        return core::Expire{wall_time(command.expire().before_ms())};
    case wire::Command::KIND_NOT_SET:
        break;
    }
    check.fail("a command");
    return core::ReadBarrier{};
}

} // namespace

std::string encode_commands(std::span<const core::Command> commands) {
    core::Level level = core::first_level;
    std::size_t most_bytes = wire::frame_header_bytes;
    for (const core::Command& command : commands) {
        level = std::max(level, core::level_of(command));
        most_bytes += core::size_of(command);
    }
    std::string bytes(wire::frame_header_bytes, '\0');
    bytes.reserve(round_up_to_8(most_bytes));
    // Entries of one command each, one after the other, are the bytes of one entry with all.
    google::protobuf::Arena arena;
    auto* entry = wire::Entry::default_instance().New(&arena);
    wire::Command& out = *entry->add_commands();
    for (const core::Command& command : commands) {
        clear_for(command, out);
        std::visit(CommandWriter{out}, command);
        CONCORDAT_ASSERT(entry->AppendToString(&bytes));
    }
    return to_frame(std::move(bytes), wire::frame_of(wire::Frame::entry, level));
}

core::Level level_of_entry(std::string_view bytes) {
    return wire::level_in(ByteReader{bytes}.number<std::uint32_t>(), wire::Frame::entry).value();
}

std::expected<std::vector<core::Command>, std::string> decode_commands(std::string_view bytes) {
    const auto content = from_frame(bytes);
    if (!content) {
        return std::unexpected(content.error());
    }
    google::protobuf::Arena arena;
    auto* entry = wire::Entry::default_instance().New(&arena);
    if (!entry->ParseFromArray(content->data(), static_cast<int>(content->size()))) {
        return std::unexpected("the entry is not valid protobuf");
    }
    std::vector<core::Command> commands;
    commands.reserve(static_cast<std::size_t>(entry->commands_size()));
    Checked check;
    for (wire::Command& command : *entry->mutable_commands()) {
        commands.push_back(extract(command, check));
    }
    if (check.error()) {
        return std::unexpected(*check.error());
    }
    return commands;
}

} // namespace concordat::log
