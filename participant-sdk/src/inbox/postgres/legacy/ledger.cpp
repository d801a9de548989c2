#include "participant-sdk/src/inbox/postgres/legacy/ledger.hpp"

#include "participant-sdk/src/inbox/postgres/array.hpp"
#include "participant-sdk/src/inbox/postgres/skipped.hpp"
#include "participant-sdk/src/postgres/schema/missing_rights.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>
#include <string_view>
#include <tuple>

namespace concordat::inbox {
namespace {

// Days travel as numbers: as text they depend on DateStyle, which a role or a database may set.
// In one order for all consumers, so that two that hold the same records cannot deadlock.
constexpr const char* sql_insert_ids =
    "INSERT INTO concordat_inbox (day, consumer, message_id, identity) "
    "SELECT DATE '1970-01-01' + day, $1, id, identity "
    "FROM unnest($2::integer[], $3::text[], $4::uuid[]) AS r (day, id, identity) "
    "ORDER BY day, id, identity ON CONFLICT DO NOTHING "
    "RETURNING day - DATE '1970-01-01', message_id, identity";

constexpr const char* sql_find_ids =
    "SELECT n, i.day IS NOT NULL, coalesce(i.identity = r.identity, true) "
    "FROM unnest($2::integer[], $3::text[], $4::uuid[]) WITH ORDINALITY AS r (day, id, identity, "
    "n) "
    "LEFT JOIN concordat_inbox i ON i.day = DATE '1970-01-01' + r.day AND i.consumer = $1 "
    "AND i.message_id = r.id";

// The same before migration 000010. An identity that is not kept comes back as it was given.
constexpr const char* sql_insert_bare_ids =
    "INSERT INTO concordat_inbox (day, consumer, message_id) "
    "SELECT DATE '1970-01-01' + day, $1, id "
    "FROM unnest($2::integer[], $3::text[], $4::text[]) AS r (day, id, identity) "
    "ORDER BY day, id ON CONFLICT DO NOTHING RETURNING day - DATE '1970-01-01', message_id, ''";

constexpr const char* sql_find_bare_ids =
    "SELECT n, i.day IS NOT NULL, true "
    "FROM unnest($2::integer[], $3::text[], $4::text[]) WITH ORDINALITY AS r (day, id, identity, "
    "n) "
    "LEFT JOIN concordat_inbox i ON i.day = DATE '1970-01-01' + r.day AND i.consumer = $1 "
    "AND i.message_id = r.id";

// What the positions were, and moves them. One that everything lies before, though some of it was
// sent after it was written, belongs to a topic that is no more.
constexpr const char* sql_advance =
    "WITH reached AS (SELECT * FROM unnest($2::text[], $3::integer[], $4::bigint[], $5::bigint[]) "
    " AS r (topic, partition, next_offset, newest_ms)), "
    "found AS (SELECT p.topic, p.partition, p.next_offset, p.newest_ms, "
    " greatest(p.newest_ms, (extract(epoch FROM p.updated_at) * 1000)::bigint) AS time_ms "
    " FROM concordat_inbox_position p JOIN reached r USING (topic, partition) "
    " WHERE p.consumer = $1::text ORDER BY p.topic, p.partition FOR UPDATE OF p), "
    "moved AS (INSERT INTO concordat_inbox_position AS p "
    " (consumer, topic, partition, next_offset, newest_ms) "
    " SELECT $1::text, topic, partition, next_offset, newest_ms FROM reached "
    " ORDER BY topic, partition ON CONFLICT (consumer, topic, partition) DO UPDATE SET "
    " next_offset = CASE WHEN EXCLUDED.newest_ms > "
    "  greatest(p.newest_ms, (extract(epoch FROM p.updated_at) * 1000)::bigint) "
    "  THEN EXCLUDED.next_offset ELSE greatest(p.next_offset, EXCLUDED.next_offset) END, "
    " newest_ms = greatest(p.newest_ms, EXCLUDED.newest_ms), updated_at = now()) "
    "SELECT topic, partition, next_offset, time_ms, newest_ms FROM found";

constexpr const char* sql_positions = "SELECT topic, partition, newest_ms, next_offset FROM "
                                      "concordat_inbox_position WHERE consumer = $1";

// Days whose ids are dropped, or may be at any moment. Somebody else may keep them for less long.
constexpr const char* sql_find_forgotten_days =
    "SELECT day FROM unnest($1::integer[]) AS r (day), "
    "LATERAL (SELECT DATE '1970-01-01' + day AS date, (now() AT TIME ZONE 'UTC')::date AS today) d "
    "WHERE day > 0 AND (date < today - make_interval(hours => $2) OR (date < today AND "
    "to_regclass('concordat_inbox_' || to_char(date, 'YYYYMMDD')) IS NULL))";

constexpr const char* rights_on_positions =
    "{concordat_inbox_position,concordat_inbox_position,concordat_inbox_position}";

constexpr const char* sql_may_write_identities =
    "SELECT has_column_privilege('concordat_inbox', 'identity', 'SELECT') "
    "AND has_column_privilege('concordat_inbox', 'identity', 'INSERT')";

} // namespace

std::string Ledger::examine(PqxxConnection& connection) {
    has_positions_ = false;
    pqxx::nontransaction work(connection);
    auto missing = work.exec_params(postgres::sql_missing_rights, rights_on_positions,
                                    "{SELECT,INSERT,UPDATE}")
                       .at(0)
                       .at(0)
                       .as<std::string>();
    if (!missing.empty()) {
        return missing;
    }
    if (!work.exec(sql_may_write_identities).at(0).at(0).as<bool>()) {
        return "the role lacks SELECT, INSERT on the column identity of concordat_inbox";
    }
    has_positions_ = true;
    return {};
}

std::optional<Positions> Ledger::positions(PqxxConnection& connection) const {
    if (!has_positions_) {
        return std::nullopt;
    }
    pqxx::nontransaction work(connection);
    Positions found;
    for (const auto& row : work.exec_params(sql_positions, options_.consumer)) {
        found[{row[0].as<std::string>(), row[1].as<std::int32_t>()}] = {
            .newest_ms = row[2].as<std::int64_t>(), .next_offset = row[3].as<std::int64_t>()};
    }
    return found;
}

Ledger::Entered Ledger::enter(pqxx::work& work, std::span<const Message> batch,
                              const std::vector<Record>& records) {
    std::vector<bool> is_new(batch.size());
    std::vector<bool> is_done(batch.size());
    std::optional<Positions> before;
    if (has_positions_) {
        auto found = advance(work, batch);
        Positions& progress = before.emplace();
        for (const auto& [partition, position] : found) {
            progress[partition] = {.newest_ms = position.newest_ms,
                                   .next_offset = position.next_offset};
        }
        is_done = find_done(work, batch, std::move(found));
    }
    std::vector<Entry> entries;
    std::set<std::size_t> wanted;
    for (std::size_t i = 0; i < batch.size(); ++i) {
        entries.push_back({.day = day_of(records[i]),
                           .message_id = records[i].message_id,
                           .identity = has_positions_ ? identity_of(*batch[i], records[i]) : ""});
        if (!is_done[i]) {
            wanted.insert(i);
        }
    }
    enter_ids(work, entries, wanted, is_new);
    for (const std::size_t i : wanted) {
        entries[i].message_id = "identity:" + entries[i].identity;
    }
    enter_ids(work, entries, wanted, is_new);
    if (has_positions_) {
        count_repeats(work, batch, is_new);
    }
    return {.is_new = std::move(is_new), .before = std::move(before)};
}

std::map<Partition, Ledger::Position> Ledger::advance(pqxx::work& work,
                                                      std::span<const Message> batch) const {
    std::map<Partition, Position> reached;
    for (const Message& message : batch) {
        Position& position = reached[partition_of(*message)];
        position.next_offset = std::max(position.next_offset, message->offset + 1);
        position.time_ms = std::max(position.time_ms, stamp_of(*message));
    }
    Array topics;
    Array partitions;
    Array offsets;
    Array times;
    for (const auto& [partition, position] : reached) {
        topics.add(partition.first);
        partitions.add(partition.second);
        offsets.add(position.next_offset);
        times.add(position.time_ms);
    }
    std::map<Partition, Position> before;
    for (const auto& row : work.exec_params(sql_advance, options_.consumer, topics.text(),
                                            partitions.text(), offsets.text(), times.text())) {
        before[{row[0].as<std::string>(), row[1].as<std::int32_t>()}] = {
            .next_offset = row[2].as<std::int64_t>(),
            .time_ms = row[3].as<std::int64_t>(),
            .newest_ms = row[4].as<std::int64_t>()};
    }
    return before;
}

std::vector<bool> Ledger::find_done(pqxx::work& work, std::span<const Message> batch,
                                    std::map<Partition, Position> positions) const {
    std::vector<bool> is_done(batch.size());
    std::set<std::int32_t> days;
    for (std::size_t i = 0; i < batch.size(); ++i) {
        const auto position = positions.find(partition_of(*batch[i]));
        if (position == positions.end() || batch[i]->offset >= position->second.next_offset) {
            continue;
        }
        if (stamp_of(*batch[i]) > position->second.time_ms) {
            positions.erase(position); // another topic with the same name
            continue;
        }
        is_done[i] = true;
        days.insert(day_of(to_record(*batch[i])));
    }
    if (days.empty()) {
        return is_done;
    }
    Array asked;
    for (const std::int32_t day : days) {
        asked.add(day);
    }
    std::set<std::int32_t> forgotten;
    for (const auto& row :
         work.exec_params(sql_find_forgotten_days, asked.text(), options_.keep.count())) {
        forgotten.insert(row[0].as<std::int32_t>());
    }
    for (std::size_t i = 0; i < batch.size(); ++i) {
        is_done[i] = is_done[i] && forgotten.contains(day_of(to_record(*batch[i])));
    }
    return is_done;
}

void Ledger::enter_ids(pqxx::work& work, const std::vector<Entry>& entries,
                       std::set<std::size_t>& wanted, std::vector<bool>& is_new) const {
    const auto execute = [&](const char* sql) {
        Array days;
        Array ids;
        Array identities;
        for (const std::size_t i : wanted) {
            days.add(entries[i].day);
            ids.add(entries[i].message_id);
            identities.add(entries[i].identity);
        }
        return work.exec_params(sql, options_.consumer, days.text(), ids.text(), identities.text());
    };
    if (wanted.empty()) {
        return;
    }
    std::set<std::tuple<std::int32_t, std::string, std::string>> inserted;
    for (const auto& row : execute(has_positions_ ? sql_insert_ids : sql_insert_bare_ids)) {
        inserted.emplace(row[0].as<std::int32_t>(), row[1].as<std::string>(),
                         row[2].as<std::string>());
    }
    // Erased on first use: a second copy in the same batch is a repeat.
    std::erase_if(wanted, [&](std::size_t i) {
        const Entry& entry = entries[i];
        is_new[i] = inserted.erase({entry.day, entry.message_id, entry.identity}) > 0;
        return is_new[i];
    });
    if (wanted.empty()) {
        return;
    }
    const std::vector<std::size_t> asked(wanted.begin(), wanted.end());
    for (const auto& row : execute(has_positions_ ? sql_find_ids : sql_find_bare_ids)) {
        // A trigger, say, keeps rows out as well: only an id that is there makes a repeat.
        if (!row[1].as<bool>()) {
            throw std::runtime_error("concordat_inbox took the ids of some records, and does not "
                                     "have them: look for triggers and policies on it");
        }
        if (row[2].as<bool>()) {
            wanted.erase(asked.at(row[0].as<std::size_t>() - 1));
        }
    }
}

void Ledger::count_repeats(pqxx::work& work, std::span<const Message> batch,
                           const std::vector<bool>& is_new) const {
    std::map<Partition, std::int64_t> repeats;
    for (std::size_t i = 0; i < batch.size(); ++i) {
        if (!is_new[i]) {
            ++repeats[partition_of(*batch[i])];
        }
    }
    add_skipped(work, options_.consumer, repeats);
}

} // namespace concordat::inbox
