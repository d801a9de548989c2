#include "coordinator/log/backup_file.hpp"

#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <system_error>
#include <unordered_set>

namespace concordat::log {
namespace {

// Numbers of fields in encoding/command.proto, which never change.
constexpr std::uint64_t snapshot_transactions = 5;
constexpr std::uint64_t snapshot_finished_order = 6;
constexpr std::uint64_t snapshot_participants = 7;
constexpr std::uint64_t snapshot_restored = 11;
constexpr std::uint64_t snapshot_claims = 14;
constexpr std::uint64_t snapshot_group = 19;
constexpr std::uint64_t claim_locks = 4;
constexpr std::uint64_t claim_held = 6;
constexpr std::uint64_t claimed_lock_name = 1;

// Only this file writes and reads a restore point (docs/internals/log-format.md).
constexpr std::uint64_t snapshot_point = 1000;
constexpr std::uint64_t point_name = 1;
constexpr std::uint64_t point_time = 2;
constexpr std::uint64_t point_marks = 3;
constexpr std::uint64_t point_without = 4;
constexpr std::uint64_t mark_participants = 1;
constexpr std::uint64_t mark_system = 2;
constexpr std::uint64_t mark_timeline = 3;
constexpr std::uint64_t mark_lsn = 4;
constexpr std::uint64_t mark_wal_file = 5;

constexpr std::string_view backup_magic = "CCDTSNP\n";
constexpr const char* unreadable_backup = "it cannot be read";
constexpr const char* unknown_backup_format = "this version does not know its format";
constexpr std::size_t backup_header_bytes = 48;
constexpr std::size_t backup_frame_bytes = 8;

std::uint64_t little_endian_at(std::string_view bytes, std::size_t offset, std::size_t size) {
    std::uint64_t number = 0;
    for (std::size_t place = size; place > 0; --place) {
        number = (number << 8U) | static_cast<unsigned char>(bytes[offset + place - 1]);
    }
    return number;
}

void set_little_endian(std::string& bytes, std::size_t offset, std::size_t size,
                       std::uint64_t number) {
    for (std::size_t place = 0; place < size; ++place, number >>= 8U) {
        bytes[offset + place] = static_cast<char>(number & 0xffU);
    }
}

void add_varint(std::string& message, std::uint64_t number) {
    for (; number >= 0x80U; number >>= 7U) {
        message += static_cast<char>((number & 0x7fU) | 0x80U);
    }
    message += static_cast<char>(number);
}

void add_field(std::string& message, std::uint64_t field, std::string_view bytes) {
    add_varint(message, (field << 3U) | 2U);
    add_varint(message, bytes.size());
    message += bytes;
}

std::optional<std::uint64_t> take_varint(std::string_view& bytes) {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
        const std::uint64_t byte = static_cast<unsigned char>(bytes.front());
        bytes.remove_prefix(1);
        number |= (byte & 0x7fU) << shift;
        if (byte < 0x80U) {
            return number;
        }
    }
    return std::nullopt;
}

/// Calls `take(field, number, bytes)` for each field of a protobuf message. False: it is malformed.
template <class Take>
bool for_each_field(std::string_view message, const Take& take) {
    while (!message.empty()) {
        const std::uint64_t tag = take_varint(message).value_or(0);
        const std::uint64_t type = tag & 7U; // 0 varint, 1 eight bytes, 2 with length, 5 four bytes
        std::optional<std::uint64_t> number;
        if (type == 0 || type == 2) {
            number = take_varint(message);
        } else if (type == 1 || type == 5) {
            number = type == 1 ? 8U : 4U;
        }
        const std::uint64_t length = type == 0 ? 0 : number.value_or(0);
        if (tag == 0 || !number || length > message.size()) {
            return false;
        }
        take(tag >> 3U, *number, message.substr(0, length));
        message.remove_prefix(length);
    }
    return true;
}

void add_held_locks(std::string_view claim, std::unordered_set<std::string_view>& names) {
    bool is_held = false;
    for_each_field(claim, [&](std::uint64_t field, std::uint64_t number, std::string_view) {
        is_held = is_held || (field == claim_held && number != 0);
    });
    const auto add_name = [&names](std::uint64_t field, std::uint64_t, std::string_view name) {
        if (field == claimed_lock_name) {
            names.insert(name);
        }
    };
    for_each_field(claim, [&](std::uint64_t field, std::uint64_t, std::string_view lock) {
        if (is_held && field == claim_locks) {
            for_each_field(lock, add_name);
        }
    });
}

std::string encode_point(const RestorePoint& point) {
    std::string message;
    add_field(message, point_name, point.name);
    add_field(message, point_time, point.time);
    for (const PointMark& mark : point.marks) {
        std::string inner;
        for (const std::string& participant : mark.participants) {
            add_field(inner, mark_participants, participant);
        }
        add_field(inner, mark_system, mark.system);
        add_varint(inner, mark_timeline << 3U);
        add_varint(inner, mark.timeline);
        add_field(inner, mark_lsn, mark.lsn);
        add_field(inner, mark_wal_file, mark.wal_file);
        add_field(message, point_marks, inner);
    }
    for (const std::string& participant : point.without) {
        add_field(message, point_without, participant);
    }
    return message;
}

PointMark decode_mark(std::string_view message) {
    PointMark mark;
    for_each_field(message, [&](std::uint64_t field, std::uint64_t number, std::string_view text) {
        if (field == mark_participants) {
            mark.participants.emplace_back(text);
        } else if (field == mark_system) {
            mark.system = text;
        } else if (field == mark_timeline) {
            mark.timeline = number;
        } else if (field == mark_lsn) {
            mark.lsn = text;
        } else if (field == mark_wal_file) {
            mark.wal_file = text;
        }
    });
    return mark;
}

RestorePoint decode_point(std::string_view message) {
    RestorePoint point;
    for_each_field(message, [&](std::uint64_t field, std::uint64_t, std::string_view bytes) {
        if (field == point_name) {
            point.name = bytes;
        } else if (field == point_time) {
            point.time = bytes;
        } else if (field == point_marks) {
            point.marks.push_back(decode_mark(bytes));
        } else if (field == point_without) {
            point.without.emplace_back(bytes);
        }
    });
    return point;
}

std::string printable(std::string_view text) {
    return concordat::wire::plain_text(text, std::string::npos);
}

bool count_content(std::string_view snapshot, BackupFacts& facts) {
    std::uint64_t transactions = 0;
    std::unordered_set<std::string_view> locks;
    const bool is_valid = for_each_field(
        snapshot, [&](std::uint64_t field, std::uint64_t number, std::string_view bytes) {
            transactions += field == snapshot_transactions ? 1U : 0U;
            facts.finished += field == snapshot_finished_order ? 1U : 0U;
            facts.participants += field == snapshot_participants ? 1U : 0U;
            if (field == snapshot_claims) {
                add_held_locks(bytes, locks);
            } else if (field == snapshot_group) {
                facts.group = number;
            } else if (field == snapshot_restored) {
                facts.restored = number != 0;
            } else if (field == snapshot_point) {
                facts.point = decode_point(bytes);
            }
        });
    facts.unfinished = transactions - facts.finished;
    facts.locks = locks.size();
    return is_valid && facts.finished <= transactions;
}

std::string counted(std::uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

} // namespace

std::string_view why_still_needed(const BackupFacts& former, const BackupFacts& next) {
    // A restore skips 1,024 entries for each millisecond since 1970, or since the last restore.
    constexpr std::uint64_t leap_of_a_restore = 1ULL << 32U;
    if (former.point) {
        return "the state of a restore point";
    }
    if (former.group != next.group) {
        return "a state of another cluster";
    }
    if (former.entry > next.entry) {
        return "a later entry";
    }
    const bool was_restored_since = next.restored && next.entry - former.entry > leap_of_a_restore;
    return was_restored_since ? "a state from before the cluster was restored" : "";
}

std::expected<BackupFacts, std::string> check_backup(std::string_view bytes) {
    if (!bytes.starts_with(backup_magic)) {
        return std::unexpected("it is no saved state");
    }
    if (bytes.size() < backup_header_bytes + backup_frame_bytes + transport::sha256_bytes) {
        return std::unexpected("it is cut off");
    }
    const std::string_view content = bytes.substr(0, bytes.size() - transport::sha256_bytes);
    if (transport::sha256(content) != bytes.substr(content.size())) {
        return std::unexpected("it is cut off or damaged: the digest is wrong");
    }
    BackupFacts facts;
    facts.entry = little_endian_at(content, 16, 8);
    const std::uint64_t frame = backup_header_bytes + little_endian_at(content, 12, 4);
    if (little_endian_at(content, 8, 4) != 1 || frame + backup_frame_bytes > content.size() ||
        !count_content(
            content.substr(frame + backup_frame_bytes, little_endian_at(content, frame + 4, 4)),
            facts)) {
        return std::unexpected(unknown_backup_format);
    }
    return facts;
}

std::expected<BackupFacts, std::string> check_backup_file(const std::filesystem::path& file) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(file, error);
    std::ifstream stream(file, std::ios::binary);
    std::string bytes(error ? 0 : std::min<std::uintmax_t>(size, backup_magic.size()), '\0');
    stream.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    if (bytes == backup_magic) { // another file may have any size
        bytes.resize(size);
        stream.seekg(0).read(bytes.data(), static_cast<std::streamsize>(size));
    }
    return stream && !error ? check_backup(bytes) : std::unexpected(unreadable_backup);
}

bool may_be_intact(std::string_view error) {
    return error == unreadable_backup || error == unknown_backup_format;
}

std::string describe(const BackupFacts& facts) {
    return fmt::format("entry {} of {}: {} unfinished and {} finished transactions, {}, {}",
                       facts.entry,
                       facts.group == 0 ? std::string("a group without an id")
                                        : fmt::format("group {:016x}", facts.group),
                       facts.unfinished, facts.finished, counted(facts.participants, "participant"),
                       counted(facts.locks, "lock"));
}

std::vector<std::string> describe(const RestorePoint& point) {
    std::vector<std::string> lines{fmt::format("restore point {} of {}", point.name, point.time)};
    for (const PointMark& mark : point.marks) {
        for (const std::string& participant : mark.participants) {
            lines.push_back(
                fmt::format("{} needs its WAL up to {} (system {}, timeline {}, LSN {})",
                            participant, mark.wal_file, mark.system, mark.timeline, mark.lsn));
        }
    }
    if (!point.without.empty()) {
        lines.push_back(fmt::format("not in the point: {}", fmt::join(point.without, ", ")));
    }
    std::ranges::transform(lines, lines.begin(), printable);
    return lines;
}

std::string with_point(std::string state, const RestorePoint& point) {
    constexpr std::size_t data_length_offset = 40;
    constexpr std::size_t alignment = 8;
    const std::size_t frame = backup_header_bytes + little_endian_at(state, 12, 4);
    const std::size_t message = frame + backup_frame_bytes;
    state.resize(message + little_endian_at(state, frame + 4, 4));
    add_field(state, snapshot_point, encode_point(point));
    const std::size_t length = state.size() - message;
    state.append((alignment - length % alignment) % alignment, '\0');
    set_little_endian(state, frame + 4, 4, length);
    set_little_endian(state, data_length_offset, 8, state.size() - frame);
    state += transport::sha256(state);
    return state;
}

std::expected<std::string, std::string> check_point(const std::filesystem::path& file,
                                                    const std::optional<std::string>& wanted) {
    if (std::error_code error; !std::filesystem::is_regular_file(file, error)) {
        if (wanted) {
            return std::unexpected(file.string() +
                                   ": there is no such file, and --point needs one");
        }
        return std::string();
    }
    const auto facts = check_backup_file(file);
    if (facts && facts->point) {
        if (wanted && *wanted != facts->point->name) {
            return std::unexpected(fmt::format("{} is the state of the restore point {}, and not "
                                               "of '{}'. Use the state of the point "
                                               "to which the databases were recovered",
                                               file.string(), printable(facts->point->name),
                                               printable(*wanted)));
        }
        return fmt::format("{}\n", fmt::join(describe(*facts->point), "\n"));
    }
    if (!wanted) {
        return std::string();
    }
    return std::unexpected(
        facts
            ? file.string() + " names no restore point: it is an ordinary backup, or concordat "
                              "0.5.0 has written it. If it is that point's state, leave --point out"
            : file.string() + ": " + facts.error());
}

std::expected<std::string, std::string> keep_former_backup(const std::filesystem::path& file,
                                                           const BackupFacts& next) {
    std::error_code error;
    const std::filesystem::path place = std::filesystem::canonical(file, error);
    if (error || !std::filesystem::is_regular_file(place, error) ||
        std::filesystem::is_empty(place, error)) {
        return std::string();
    }
    const auto former = check_backup_file(place);
    if (!former && may_be_intact(former.error())) {
        return std::unexpected(file.string() +
                               " cannot be read, and may hold decisions that the new backup lacks. "
                               "Make it readable, or move it away");
    }
    if (!former) {
        return fmt::format("the former {} is not kept: {}", file.string(), former.error());
    }
    const std::string_view reason = why_still_needed(*former, next);
    if (reason.empty()) {
        return std::string();
    }
    const std::string kept =
        fmt::format("{}.{:016x}-{}", place.string(), former->group, former->entry);
    std::filesystem::create_hard_link(place, kept, error);
    if (error) { // the file system has no hard links, or the name exists
        std::filesystem::rename(place, kept, error);
    }
    if (error) {
        return std::unexpected(fmt::format("{} holds {}, and cannot be kept as {}: {}",
                                           file.string(), reason, kept, error.message()));
    }
    return fmt::format("{} held {} ({}). That file is now {}", file.string(), reason,
                       describe(*former), kept);
}

} // namespace concordat::log
