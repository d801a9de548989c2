#include "coordinator/log/encoding/snapshot_codec.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "coordinator/log/encoding/bytes.hpp"
#include "coordinator/log/encoding/lock_values.hpp"
#include "coordinator/log/encoding/wire_values.hpp"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <limits>
#include <unordered_map>

namespace concordat::log {
namespace {

using wire::Checked;
using wire::to_milliseconds;
using wire::wall_time;

core::TransactionRecord extract(wire::TransactionRecord& record, Checked& check) {
    core::TransactionRecord result;
    result.begin = extract(*record.mutable_begin(), check);
    result.state = check.word<core::TransactionState>(record.state());
    if (record.has_decision()) {
        result.decision = extract(*record.mutable_decision(), check);
    }
    result.evidence = check.word<core::Evidence>(record.evidence());
    result.begun_index = core::LogIndex{record.begun_index()};
    result.changed_index = core::LogIndex{record.changed_index()};
    if (record.has_precommitted_at_ms()) {
        result.precommitted_at = wall_time(record.precommitted_at_ms());
    }
    if (record.has_finished_at_ms()) {
        result.finished_at = wall_time(record.finished_at_ms());
    }
    if (record.has_acceptor()) {
        const wire::AcceptorRecord& acceptor = record.acceptor();
        result.acceptor =
            core::AcceptorRecord{get(acceptor.promised()), get(acceptor.accepted()),
                                 check.word<core::Outcome>(acceptor.accepted_value())};
    }
    for (const wire::StepRecord& step : record.steps()) {
        core::StepRecord& known = result.steps.emplace_back();
        if (step.has_how()) {
            known.how = check.word<core::StepEnd>(step.how());
        }
        known.run = static_cast<std::uint16_t>(step.run());
        known.undo_run = static_cast<std::uint16_t>(step.undo_run());
        known.call = check.word<core::CallStage>(step.call());
        known.undo_call = check.word<core::CallStage>(step.undo_call());
        known.at = wall_time(step.at_ms());
        if (step.has_poll_target()) {
            known.poll_target = std::make_shared<const std::string>(step.poll_target());
        }
        if (step.has_result()) {
            known.result = std::make_shared<const std::string>(step.result());
        }
    }
    for (const std::string& text : record.results()) {
        result.results.push_back(text.empty() ? nullptr
                                              : std::make_shared<const std::string>(text));
    }
    return result;
}

void put(const core::TransactionRecord& record, wire::TransactionRecord& out) {
    put(record.begin, *out.mutable_begin());
    out.set_state(static_cast<std::uint32_t>(record.state));
    if (record.decision) {
        put(*record.decision, *out.mutable_decision());
    }
    out.set_evidence(static_cast<std::uint32_t>(record.evidence));
    out.set_begun_index(record.begun_index.value());
    out.set_changed_index(record.changed_index.value());
    if (record.precommitted_at) {
        out.set_precommitted_at_ms(to_milliseconds(*record.precommitted_at));
    }
    if (record.finished_at) {
        out.set_finished_at_ms(to_milliseconds(*record.finished_at));
    }
    if (record.acceptor) {
        wire::AcceptorRecord& acceptor = *out.mutable_acceptor();
        put(record.acceptor->promised, *acceptor.mutable_promised());
        put(record.acceptor->accepted, *acceptor.mutable_accepted());
        acceptor.set_accepted_value(static_cast<std::uint32_t>(record.acceptor->accepted_value));
    }
    for (const core::StepRecord& step : record.steps) {
        wire::StepRecord& known = *out.add_steps();
        if (step.how) {
            known.set_how(static_cast<std::uint32_t>(*step.how));
        }
        known.set_run(step.run);
        known.set_undo_run(step.undo_run);
        known.set_call(static_cast<std::uint32_t>(step.call));
        known.set_undo_call(static_cast<std::uint32_t>(step.undo_call));
        known.set_at_ms(to_milliseconds(step.at));
        if (step.poll_target) {
            known.set_poll_target(*step.poll_target);
        }
        if (step.result) {
            known.set_result(*step.result);
        }
    }
    for (const core::SharedBytes& result : record.results) {
        out.add_results(result ? *result : "");
    }
}

std::shared_ptr<const core::FinishedNames::Entries> get(const wire::FinishedNames& page,
                                                        Checked& check) {
    auto entries = std::make_shared<core::FinishedNames::Entries>();
    if (page.names_size() != page.endings_size()) {
        check.fail("a list of names");
        return entries;
    }
    entries->reserve(static_cast<std::size_t>(page.names_size()));
    for (int i = 0; i < page.names_size(); ++i) {
        entries->push_back({page.names(i), page.endings(i)});
    }
    return entries;
}

void put(const core::FinishedNames::Entries& entries, wire::FinishedNames& out) {
    const auto names =
        std::count_if(entries.begin(), entries.end(),
                      [](const core::FinishedNames::Entry& entry) { return entry.name != 0; });
    out.mutable_names()->Reserve(static_cast<int>(names));
    out.mutable_endings()->Reserve(static_cast<int>(names));
    for (const core::FinishedNames::Entry& entry : entries) {
        if (entry.name != 0) {
            out.add_names(entry.name);
            out.add_endings(entry.ending);
        }
    }
}

/// Takes the fields of a snapshot one by one, in the order of their numbers.
class SnapshotReader {
public:
    /// False when the bytes are no such field, or concern a transaction that is not in the
    /// snapshot.
    [[nodiscard]] bool field(int number, const std::string& bytes) {
        switch (number) {
        case wire::Snapshot::kTransactionsFieldNumber:
            return parse(transaction_, bytes, [this] {
                const auto record =
                    std::make_shared<core::TransactionRecord>(extract(transaction_, check_));
                records_.emplace(record->begin.xid.value(), record);
                if (!core::is_finished(record->state)) {
                    content_.unfinished.push_back(record);
                }
            });
        case wire::Snapshot::kAbortsFieldNumber:
            return parse(transaction_, bytes, [this] {
                content_.aborts.push_back(
                    std::make_shared<const core::TransactionRecord>(extract(transaction_, check_)));
            });
        case wire::Snapshot::kFinishedOrderFieldNumber:
            return with_record(bytes,
                               [this](const auto& record) { content_.finished.push_back(record); });
        case wire::Snapshot::kParticipantsFieldNumber:
            return parse(participant_, bytes, [this] {
                content_.participants.emplace_back(core::ParticipantName{participant_.name()},
                                                   get(participant_.definition(), check_));
            });
        case wire::Snapshot::kIdempotencyFieldNumber:
            return idempotency_.ParseFromString(bytes) &&
                   with_record(idempotency_.xid(),
                               [](const auto& record) { record->has_key = true; });
        case wire::Snapshot::kAuditFieldNumber:
            return parse(audit_, bytes, [this] {
                content_.audit.emplace_back(core::LogIndex{audit_.index()}, get(audit_.action()));
            });
        case wire::Snapshot::kNamesFieldNumber:
            return parse(names_, bytes, [this] { content_.names.push_back(get(names_, check_)); });
        case wire::Snapshot::kPlainNamesFieldNumber:
            return parse(names_, bytes,
                         [this] { content_.plain_names.push_back(get(names_, check_)); });
        case wire::Snapshot::kLimitsFieldNumber:
            return parse(limits_, bytes, [this] { content_.limits = get(limits_); });
        case wire::Snapshot::kSessionsFieldNumber:
            return parse(session_, bytes, [this] {
                content_.sessions.push_back(
                    std::make_shared<const core::OpenSession>(get(session_)));
            });
        case wire::Snapshot::kClaimsFieldNumber:
            return parse(claim_, bytes, [this] {
                content_.claims.push_back(std::make_shared<const core::ClaimRecord>(get(claim_)));
            });
        case wire::Snapshot::kEndedNamesFieldNumber:
            return parse(ended_names_, bytes, [this] {
                content_.ended_names.assign(ended_names_.names().begin(),
                                            ended_names_.names().end());
            });
        case wire::Snapshot::kDoneNamesFieldNumber:
            return parse(done_names_, bytes,
                         [this] { wire::get(done_names_, content_.done_names, check_); });
        default:
            return field_for_restores(number, bytes);
        }
    }
    void field(int number, std::uint64_t value) {
        switch (number) {
        case wire::Snapshot::kAppliedIndexFieldNumber:
            content_.applied_index = core::LogIndex{value};
            break;
        case wire::Snapshot::kEpochFieldNumber:
            content_.epoch = core::Epoch{value};
            break;
        case wire::Snapshot::kLeaderFieldNumber:
            content_.leader = core::NodeId{value};
            break;
        case wire::Snapshot::kClosedBelowFieldNumber:
            content_.closed_below = core::LogIndex{value};
            break;
        case wire::Snapshot::kRestoredFieldNumber:
            content_.restored = value != 0;
            break;
        case wire::Snapshot::kGroupFieldNumber:
            content_.group = core::GroupId{value};
            break;
        case wire::Snapshot::kStampGroupFieldNumber:
            content_.stamp.group = core::GroupId{value};
            break;
        case wire::Snapshot::kStampRunFieldNumber:
            content_.stamp.run = core::RunId{value};
            break;
        case wire::Snapshot::kExpiredBeforeMsFieldNumber:
            content_.expired_before = wall_time(static_cast<std::int64_t>(value));
            break;
        case wire::Snapshot::kRestoredAtMsFieldNumber:
            content_.restored_at = wall_time(static_cast<std::int64_t>(value));
            break;
        case wire::Snapshot::kLastClaimFieldNumber:
            content_.last_claim = value;
            break;
        case wire::Snapshot::kLastTokenFieldNumber:
            content_.last_token = value;
            break;
        case wire::Snapshot::kHasAllLastCommitsFieldNumber:
            content_.has_all_last_commits = value != 0;
            break;
        default:
            break;
        }
    }
    [[nodiscard]] std::expected<core::SnapshotContent, std::string> finish() {
        if (check_.error()) {
            return std::unexpected(*check_.error());
        }
        if (content_.unfinished.size() + content_.finished.size() != records_.size()) {
            return std::unexpected("the snapshot does not tell which transactions finished when");
        }
        return std::move(content_);
    }

private:
    bool field_for_restores(int number, const std::string& bytes) {
        wire::NoteLosses losses;
        wire::RestorePoint point;
        wire::GroupList groups;
        switch (number) {
        case wire::Snapshot::kLossesFieldNumber:
            return parse(losses, bytes, [&] { content_.losses.push_back(get(losses)); });
        case wire::Snapshot::kRestorePointFieldNumber:
            return parse(point, bytes, [&] { content_.restore_point = get(point); });
        case wire::Snapshot::kGroupsFieldNumber:
            return parse(groups, bytes, [&] {
                content_.groups = std::make_shared<const core::GroupList>(get(groups, check_));
            });
        case wire::Snapshot::kLastCommitsFieldNumber:
            return parse(transaction_, bytes, [this] {
                content_.last_commits.push_back(
                    std::make_shared<const core::TransactionRecord>(extract(transaction_, check_)));
            });
        default:
            return true;
        }
    }
    template <class Proto, class Take>
    static bool parse(Proto& message, const std::string& bytes, const Take& take) {
        const bool valid = message.ParseFromString(bytes);
        if (valid) {
            take();
        }
        return valid;
    }
    template <class Take>
    bool with_record(std::string_view xid, const Take& take) {
        const auto known = records_.find(xid);
        if (known != records_.end()) {
            take(known->second);
        }
        return known != records_.end();
    }

    core::SnapshotContent content_;
    std::unordered_map<std::string_view, std::shared_ptr<core::TransactionRecord>> records_;
    Checked check_;
    // Kept, so that their memory serves all fields of their kind.
    wire::TransactionRecord transaction_;
    wire::PutParticipant participant_;
    wire::IdempotencyRecord idempotency_;
    wire::AuditRecord audit_;
    wire::FinishedNames names_;
    wire::RetentionLimits limits_;
    wire::OpenSession session_;
    wire::ClaimRecord claim_;
    wire::EndedNames ended_names_;
    wire::DoneNames done_names_;
};

template <class HandOver>
void put_locks(const core::SnapshotContent& content, wire::Snapshot& part,
               const HandOver& hand_over) {
    for (const core::SessionPointer& session : content.sessions) {
        put(*session, *part.add_sessions());
        hand_over();
    }
    for (const core::ClaimPointer& claim : content.claims) {
        put(*claim, *part.add_claims());
        hand_over();
    }
    if (!content.ended_names.empty()) {
        part.mutable_ended_names()->mutable_names()->Add(content.ended_names.begin(),
                                                         content.ended_names.end());
        hand_over();
    }
    wire::put(content.done_names, [&](const wire::DoneNames& names) {
        *part.add_done_names() = names;
        hand_over();
    });
}

template <class HandOver>
void put_for_restores(const core::SnapshotContent& content, wire::Snapshot& part,
                      const HandOver& hand_over) {
    for (const core::NoteLosses& losses : content.losses) {
        put(losses, *part.add_losses());
        hand_over();
    }
    if (content.restore_point) {
        put(*content.restore_point, *part.mutable_restore_point());
        hand_over();
    }
    if (content.groups) {
        put(*content.groups, *part.mutable_groups());
        hand_over();
    }
    for (const auto& record : content.last_commits) {
        put(*record, *part.add_last_commits());
        hand_over();
    }
}

void put_numbers(const core::SnapshotContent& content, wire::Snapshot& part) {
    part.set_applied_index(content.applied_index.value());
    part.set_epoch(content.epoch.value());
    part.set_leader(content.leader.value());
    part.set_closed_below(content.closed_below.value());
    part.set_restored(content.restored);
    part.set_group(content.group.value());
    part.set_last_claim(content.last_claim);
    part.set_last_token(content.last_token);
    part.set_stamp_group(content.stamp.group.value());
    part.set_stamp_run(content.stamp.run.value());
    part.set_restored_at_ms(to_milliseconds(content.restored_at));
    part.set_expired_before_ms(to_milliseconds(content.expired_before));
    part.set_has_all_last_commits(content.has_all_last_commits);
    if (content.limits) {
        put(*content.limits, *part.mutable_limits());
    }
}

/// Calls `take` with partial messages whose encodings, one after the other, are the snapshot's.
template <class Take>
void for_each_part(const core::SnapshotContent& content, const TermStarts& terms,
                   const Take& take) {
    wire::Snapshot part;
    const auto hand_over = [&] {
        take(part);
        part.Clear();
    };
    for (const Position& start : terms) {
        part.mutable_terms()->add_terms(start.term);
        part.mutable_terms()->add_indexes(start.index);
    }
    hand_over();
    put_numbers(content, part);
    hand_over();
    const auto put_transaction = [&](const auto& record) {
        put(*record, *part.add_transactions());
        hand_over();
    };
    std::ranges::for_each(content.unfinished, put_transaction);
    content.finished.for_each(put_transaction);
    content.finished.for_each([&](const auto& record) {
        part.add_finished_order(record->begin.xid.value());
        hand_over();
    });
    for (const auto& [name, definition] : content.participants) {
        wire::PutParticipant& out = *part.add_participants();
        out.set_name(name.value());
        put(definition, *out.mutable_definition());
        hand_over();
    }
    const auto put_key = [&](const auto& record) {
        if (record->has_key) {
            wire::IdempotencyRecord& out = *part.add_idempotency();
            out.set_key(record->begin.idempotency_key);
            out.set_digest(record->begin.digest.text);
            out.set_value_digest(record->begin.digest.value);
            out.set_xid(record->begin.xid.value());
            hand_over();
        }
    };
    std::ranges::for_each(content.unfinished, put_key);
    content.finished.for_each(put_key);
    for (const auto& [index, action] : content.audit) {
        wire::AuditRecord& out = *part.add_audit();
        out.set_index(index.value());
        put(action, *out.mutable_action());
        hand_over();
    }
    for (const auto& page : content.names) {
        put(*page, *part.add_names());
        hand_over();
    }
    for (const auto& page : content.plain_names) {
        put(*page, *part.add_plain_names());
        hand_over();
    }
    content.aborts.for_each([&](const auto& record) {
        put(*record, *part.add_aborts());
        hand_over();
    });
    put_locks(content, part, hand_over);
    put_for_restores(content, part, hand_over);
}

using google::protobuf::io::CodedInputStream;

/// How protobuf writes a field: the lowest three bits of its tag.
constexpr std::uint32_t wire_type_bits = 3;
enum class WireType : std::uint8_t { varint = 0, eight_bytes = 1, text = 2, four_bytes = 5 };

/// All fields up to the stream's limit.
bool read_fields(CodedInputStream& in, SnapshotReader& reader) {
    std::string bytes;
    while (const std::uint32_t tag = in.ReadTag()) {
        const auto number = static_cast<int>(tag >> wire_type_bits);
        std::uint32_t length = 0;
        std::uint64_t value = 0;
        bool valid = false;
        switch (static_cast<WireType>(tag & ((1U << wire_type_bits) - 1))) {
        case WireType::text:
            valid = in.ReadVarint32(&length) && length <= std::numeric_limits<int>::max() &&
                    in.ReadString(&bytes, static_cast<int>(length)) && reader.field(number, bytes);
            break;
        case WireType::varint:
            valid = in.ReadVarint64(&value);
            reader.field(number, value);
            break;
        case WireType::eight_bytes:
            valid = in.Skip(8);
            break;
        case WireType::four_bytes:
            valid = in.Skip(4);
            break;
        }
        if (!valid) {
            return false;
        }
    }
    return in.ConsumedEntireMessage() && in.BytesUntilLimit() == 0;
}

std::expected<core::SnapshotContent, std::string>
read_snapshot_stream(google::protobuf::io::ZeroCopyInputStream& stream) {
    CodedInputStream in{&stream};
    std::uint32_t frame = 0;
    std::uint32_t length = 0;
    if (!in.ReadLittleEndian32(&frame) || !in.ReadLittleEndian32(&length)) {
        return std::unexpected("the snapshot is too short");
    }
    const auto level = wire::level_in(frame, wire::Frame::snapshot);
    if (!level) {
        return std::unexpected(level.error());
    }
    if (length > std::numeric_limits<int>::max() - wire::frame_header_bytes) {
        return std::unexpected("the snapshot is too long");
    }
    const auto limit = in.PushLimit(static_cast<int>(length));
    SnapshotReader reader;
    if (!read_fields(in, reader)) {
        return std::unexpected("the snapshot is not valid protobuf");
    }
    in.PopLimit(limit);
    if (in.Skip(8)) {
        return std::unexpected("something follows the snapshot");
    }
    auto content = reader.finish();
    if (content) {
        content->level = *level;
    }
    return content;
}

/// Lets protobuf read from a ByteSource.
class SourceStream final : public google::protobuf::io::CopyingInputStream {
public:
    explicit SourceStream(const ByteSource& source) : source_(source) {}
    int Read(void* buffer, int size) override {
        return static_cast<int>(
            source_({static_cast<char*>(buffer), static_cast<std::size_t>(size)}));
    }

private:
    const ByteSource& source_;
};

} // namespace

SnapshotData snapshot_data(const core::SnapshotContent& content, TermStarts terms) {
    std::size_t length = 0;
    for_each_part(content, terms,
                  [&](const wire::Snapshot& part) { length += part.ByteSizeLong(); });
    CONCORDAT_ASSERT(length <= std::numeric_limits<int>::max());
    const std::size_t whole = wire::frame_header_bytes + round_up_to_8(length);
    return {whole,
            [&content, terms = std::move(terms), length, whole](const SnapshotData::Sink& sink) {
                std::string bytes;
                ByteWriter writer{bytes};
                writer.number(wire::frame_of(wire::Frame::snapshot, content.level));
                writer.number(static_cast<std::uint32_t>(length));
                sink(bytes);
                for_each_part(content, terms, [&](const wire::Snapshot& part) {
                    CONCORDAT_ASSERT(part.SerializeToString(&bytes));
                    sink(bytes);
                });
                sink(std::string(whole - wire::frame_header_bytes - length, '\0'));
            }};
}

std::string encode_snapshot(const core::SnapshotContent& content, const TermStarts& terms) {
    const SnapshotData data = snapshot_data(content, terms);
    std::string bytes;
    bytes.reserve(data.size);
    data.write([&](std::string_view piece) { bytes += piece; });
    return bytes;
}

std::expected<core::SnapshotContent, std::string> decode_snapshot(std::string_view bytes) {
    google::protobuf::io::ArrayInputStream stream{bytes.data(), static_cast<int>(bytes.size())};
    return read_snapshot_stream(stream);
}

std::expected<core::SnapshotContent, std::string> decode_snapshot(const ByteSource& source) {
    SourceStream raw{source};
    google::protobuf::io::CopyingInputStreamAdaptor stream{&raw, 1 << 20};
    return read_snapshot_stream(stream);
}

TermStarts terms_in(std::string_view head) {
    constexpr auto terms_tag = static_cast<std::uint32_t>(wire::Snapshot::kTermsFieldNumber)
                                   << wire_type_bits |
                               static_cast<std::uint32_t>(WireType::text);
    google::protobuf::io::ArrayInputStream stream{
        head.data(), static_cast<int>(std::min(head.size(), snapshot_head_bytes))};
    CodedInputStream in{&stream};
    std::uint32_t length = 0;
    std::string bytes;
    wire::TermStarts stored;
    if (!in.Skip(static_cast<int>(wire::frame_header_bytes)) || in.ReadTag() != terms_tag ||
        !in.ReadVarint32(&length) || length > snapshot_head_bytes ||
        !in.ReadString(&bytes, static_cast<int>(length)) || !stored.ParseFromString(bytes) ||
        stored.terms_size() != stored.indexes_size()) {
        return {};
    }
    TermStarts starts;
    for (int i = 0; i < stored.terms_size(); ++i) {
        starts.push_back({stored.terms(i), stored.indexes(i)});
    }
    return starts;
}

} // namespace concordat::log
