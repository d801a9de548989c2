// Which records a consumer has acted on, as its database knows it.
//
// What: two memories, written in the transaction of the effects. Ids (concordat_inbox) tell a
// repeat wherever it comes, and are forgotten by days. Positions (concordat_inbox_position) tell
// for ever how far each partition is done: a record before its position whose id may be forgotten
// is a repeat, whatever Kafka still knows of the group's offsets.
//
// A topic that is deleted and made again has new records before the old position. Nearly all are
// young enough for their ids to tell. The others were sent after the position was last written, as
// their time stamps say; the first of them sets the position back.
//
// Beside the released versions: those keep `message_id` alone, and it is written for them as well.
// A row of theirs bears no identity, and stands for every message with its id. Without migration
// 000010 everything is as with them.
//
// Threading: that of the connection. Errors: throws as libpqxx does, and if the tables do not take
// what they are given.
#pragma once

#include "participant-sdk/src/inbox/checkpoint.hpp"
#include "participant-sdk/src/inbox/record.hpp"

#include <concordat/inbox.hpp>
#include <concordat/pqxx.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace concordat::inbox {

class Ledger {
public:
    struct Entered {
        std::vector<bool> is_new;        // for each record
        std::optional<Positions> before; // none: the database keeps no positions
    };

    explicit Ledger(const Options& options) noexcept : options_(options) {}

    // Looks for what migration 000010 makes. What is missing, in words; nothing else changes then.
    [[nodiscard]] std::string examine(PqxxConnection& connection);
    // All positions of the consumer, if the database keeps positions.
    [[nodiscard]] std::optional<Positions> positions(PqxxConnection& connection) const;
    // Enters the records as acted on. Those of a partition come in the
    // order of their offsets.
    [[nodiscard]] Entered enter(pqxx::work& work, std::span<const Message> batch,
                                const std::vector<Record>& records);

private:
    struct Entry {
        std::int32_t day;
        std::string message_id;
        std::string identity;
    };
    struct Position {
        std::int64_t next_offset;
        std::int64_t time_ms; // nothing before it was sent later
        std::int64_t newest_ms;
    };

    [[nodiscard]] std::map<Partition, Position> advance(pqxx::work& work,
                                                        std::span<const Message> batch) const;
    // Those that lie before their position, and whose ids may be forgotten.
    [[nodiscard]] std::vector<bool> find_done(pqxx::work& work, std::span<const Message> batch,
                                              std::map<Partition, Position> positions) const;
    // Enters those of `wanted` that are not there. Of the others, those are left in it whose id
    // another message has.
    void enter_ids(pqxx::work& work, const std::vector<Entry>& entries,
                   std::set<std::size_t>& wanted, std::vector<bool>& is_new) const;
    void count_repeats(pqxx::work& work, std::span<const Message> batch,
                       const std::vector<bool>& is_new) const;

    const Options& options_;
    bool has_positions_ = false;
};

} // namespace concordat::inbox
