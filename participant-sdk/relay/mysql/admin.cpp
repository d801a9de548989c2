#include "participant-sdk/relay/mysql/admin.hpp"

#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/relay/mysql/fragments.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <utility>

namespace concordat::relay {
namespace {

using Json = nlohmann::ordered_json;
using Kind = AdminRequest::Kind;

constexpr const char* sql_backlog =
    "SELECT (SELECT COUNT(*) FROM (SELECT 1 FROM concordat_outbox LIMIT 100000) c), "
    "(SELECT TIMESTAMPDIFF(MICROSECOND, created_at, UTC_TIMESTAMP(6)) DIV 1000 "
    " FROM concordat_outbox ORDER BY id LIMIT 1), (SELECT COUNT(*) FROM concordat_outbox_parked), "
    "(SELECT COUNT(*) FROM (SELECT 1 FROM concordat_outbox_dead LIMIT 100000) d), "
    "(SELECT owner FROM concordat_outbox_lease WHERE bucket = "
    " (SELECT {} FROM concordat_outbox o ORDER BY id LIMIT 1))";

// An instance that is alive may own nothing yet.
std::string instances_with_leases() {
    return fmt::format(
        "(SELECT instance FROM concordat_outbox_relay WHERE expires_at > UTC_TIMESTAMP(6) UNION "
        "SELECT owner FROM concordat_outbox_lease l WHERE owner IS NOT NULL "
        "AND {0} > UTC_TIMESTAMP(6)) n LEFT JOIN (SELECT bucket, owner, {0} AS ends_at "
        "FROM concordat_outbox_lease l) e ON e.owner = n.instance AND e.ends_at > UTC_TIMESTAMP(6) "
        "GROUP BY n.instance ORDER BY n.instance",
        sql::lease_end);
}

// No index leads to the rows of a key, so one pass over the oldest rows counts them for all keys.
constexpr const char* parked_with_counts =
    "concordat_outbox_parked p LEFT JOIN (SELECT topic, key_hash, COUNT(*) AS waiting FROM "
    "(SELECT topic, UNHEX(SHA2(event_key, 256)) AS key_hash FROM concordat_outbox ORDER BY id "
    "LIMIT 100000) o GROUP BY topic, key_hash) w USING (topic, key_hash)";

enum class Form : std::uint8_t { text, json, hex, time };

// A member of a JSON object, and the column that it comes from.
struct Member {
    std::string_view name;
    Form form = Form::text;
    std::string_view expression = name;
};

Json value_of(const std::optional<std::string>& cell, Form form) {
    if (!cell) {
        return nullptr;
    }
    switch (form) {
    case Form::json:
        return Json::accept(*cell) ? Json::parse(*cell) : Json(*cell);
    case Form::hex:
        return wire::to_hex(*cell);
    case Form::time:
        return std::string(*cell).replace(cell->find(' '), 1, "T") + "+00:00";
    case Form::text:
        break;
    }
    return *cell;
}

std::vector<Member> members_of_dead_rows() {
    return {{"id", Form::json},
            {"row_id", Form::json},
            {"event_id"},
            {"topic"},
            {"key_hex", Form::hex, "event_key"},
            {"type"},
            {"payload_bytes", Form::json, "LENGTH(payload)"},
            {"reason"},
            {"detail"},
            {"created_at", Form::time},
            {"dead_at", Form::time}};
}

std::string copy_to_outbox(std::string_view from) {
    return fmt::format("INSERT INTO concordat_outbox ({0}) SELECT {0} FROM {1}",
                       "event_id, topic, event_key, type, headers, payload", from);
}

// The second statement locks the entry, the third describes it. @found keeps the later ones from
// an entry that appears in between.
std::vector<std::string> statements_of_change(const AdminRequest& request) {
    const bool of_key = request.kind == Kind::replay_parked || request.kind == Kind::skip_parked;
    const std::string table = of_key ? "concordat_outbox_parked p" : "concordat_outbox_dead p";
    const std::string which =
        of_key ? fmt::format("p.topic = {} AND p.key_hash = UNHEX(SHA2({}, 256))",
                             sql::bytes(request.topic), sql::bytes(request.key))
               : fmt::format("p.id = {}", request.id);
    const std::string entry = fmt::format("{} WHERE {} AND @found", table, which);
    std::vector<std::string> statements{
        "START TRANSACTION",
        fmt::format("SELECT COUNT(*) INTO @found FROM {} WHERE {} FOR UPDATE", table, which),
        "SELECT row_id, event_id, topic FROM " + entry, mysql::fails_if_read_only};
    if (request.kind == Kind::skip_parked) {
        const std::string row = fmt::format("{} STRAIGHT_JOIN {} ON o.id = p.row_id AND o.event_id "
                                            "= p.event_id WHERE {} AND @found",
                                            table, sql::outbox, which);
        statements.push_back(sql::copy_to_dead("p.reason, p.detail", row + " FOR UPDATE"));
        statements.push_back("DELETE o FROM " + row);
    } else if (request.kind == Kind::replay_dead) {
        statements.push_back(copy_to_outbox(entry));
    }
    statements.push_back("DELETE p FROM " + entry);
    statements.emplace_back("COMMIT");
    return statements;
}

class MysqlAdmin final : public AdminTables {
public:
    explicit MysqlAdmin(MysqlConnection connection) : connection_(std::move(connection)) {}

    OrError<std::vector<ParkedKey>> parked_keys() override {
        auto listed = connection_.run(
            {mysql::fails_if_read_only,
             fmt::format("SELECT topic, event_key, row_id FROM concordat_outbox_parked LIMIT {}",
                         Holds::parked_key_limit)});
        return std::move(listed).transform([](const Results& results) {
            std::vector<ParkedKey> keys;
            for (const Cells& row : results.back().rows) {
                keys.push_back({row[0].value_or(""), row[1].value_or(""), integer(row[2])});
            }
            return keys;
        });
    }

    OrError<Backlog> measure() override {
        return connection_.select(fmt::format(sql_backlog, sql::bucket))
            .transform([](const auto& rows) {
                const Cells& row = rows.at(0);
                return Backlog{integer(row[0]), integer(row[1]), integer(row[2]), integer(row[3]),
                               row[4].value_or("")};
            });
    }

    OrError<std::optional<std::string>> show(const AdminRequest& request) override {
        return document_of(request).transform([](const Json& found) -> std::optional<std::string> {
            if (found.is_null()) {
                return std::nullopt;
            }
            return found.dump(-1, ' ', false, Json::error_handler_t::replace);
        });
    }

    OrError<std::optional<ChangedRow>> change(const AdminRequest& request) override {
        const auto results = connection_.run(statements_of_change(request));
        if (!results) {
            return std::unexpected(results.error());
        }
        const std::vector<Cells>& rows = results->at(2).rows;
        if (rows.empty()) {
            return std::nullopt;
        }
        return ChangedRow{integer(rows[0][0]), rows[0][1].value_or(""), rows[0][2].value_or("")};
    }

    // One INSERT for each row, because the server would sort the payloads in memory. @found keeps
    // the statements from a row that appears in between.
    OrError<std::int64_t> replay_dead_rows(const std::vector<std::int64_t>& ids) override {
        const std::string rows =
            fmt::format("concordat_outbox_dead WHERE id IN ({})", fmt::join(ids, ","));
        std::vector<std::string> statements{
            mysql::fails_if_read_only, connection_.limit_idle_time(),
            "SET group_concat_max_len = 65536", "START TRANSACTION",
            fmt::format("SELECT GROUP_CONCAT(id) INTO @found FROM {} FOR UPDATE", rows)};
        for (const std::int64_t id : ids) {
            statements.push_back(copy_to_outbox(fmt::format(
                "concordat_outbox_dead WHERE id = {} AND FIND_IN_SET(id, @found)", id)));
        }
        const std::size_t deletion = statements.size();
        statements.push_back(fmt::format("DELETE FROM {} AND FIND_IN_SET(id, @found)", rows));
        statements.emplace_back("COMMIT");
        statements.emplace_back(MysqlConnection::allow_idle_time);
        return connection_.run(std::move(statements)).transform([&](const Results& results) {
            return static_cast<std::int64_t>(results[deletion].affected_rows);
        });
    }

private:
    // An array with an object for each row.
    OrError<Json> objects(const std::vector<Member>& members, std::string_view from) {
        std::string columns;
        for (const Member& member : members) {
            columns.append(columns.empty() ? "" : ", ").append(member.expression);
        }
        const auto rows = connection_.select(fmt::format("SELECT {} FROM {}", columns, from));
        if (!rows) {
            return std::unexpected(rows.error());
        }
        Json list = Json::array();
        for (const Cells& row : *rows) {
            Json& object = list.emplace_back();
            for (std::size_t at = 0; at < members.size(); ++at) {
                object[std::string(members[at].name)] = value_of(row[at], members[at].form);
            }
        }
        return list;
    }

    OrError<Json> document_of(const AdminRequest& request) {
        if (request.kind == Kind::list_leases) {
            return leases();
        }
        if (request.kind == Kind::list_parked) {
            return parked(request);
        }
        return request.kind == Kind::list_dead ? dead_rows(request) : dead_row(request.id);
    }

    OrError<Json> leases() {
        const std::vector<Member> members{
            {"instance"},
            {"buckets", Form::json, "COUNT(e.bucket)"},
            {"expires_in_ms", Form::json,
             "MIN(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), e.ends_at)) DIV 1000"}};
        return objects(members, instances_with_leases()).transform([](const Json& instances) {
            std::int64_t free = bucket_count;
            for (const Json& instance : instances) {
                free -= instance["buckets"].get<std::int64_t>();
            }
            return Json{{"instances", instances}, {"free_buckets", free}};
        });
    }

    OrError<Json> parked(const AdminRequest& page) {
        const std::vector<Member> members{
            {"topic"},
            {"key_hex", Form::hex, "event_key"},
            {"row_id", Form::json},
            {"event_id"},
            {"reason"},
            {"detail"},
            {"parked_at", Form::time},
            {"rows_waiting", Form::json, "LEAST(COALESCE(waiting, 0), 1000)"}};
        const std::string from = fmt::format("{} WHERE row_id > {} ORDER BY row_id LIMIT {}",
                                             parked_with_counts, page.id, page.limit);
        return objects(members, from).transform([](const Json& list) {
            return Json{{"parked", list}};
        });
    }

    OrError<Json> dead_rows(const AdminRequest& page) {
        const std::string from = fmt::format(
            "concordat_outbox_dead WHERE id > {} ORDER BY id LIMIT {}", page.id, page.limit);
        return objects(members_of_dead_rows(), from).transform([](const Json& list) {
            return Json{{"dead", list}};
        });
    }

    OrError<Json> dead_row(std::int64_t id) {
        std::vector<Member> members = members_of_dead_rows();
        members.push_back({"headers", Form::json});
        members.push_back({"payload_hex", Form::hex, "LEFT(payload, 1048576)"});
        return objects(members, fmt::format("concordat_outbox_dead WHERE id = {}", id))
            .transform([](const Json& list) { return list.empty() ? Json() : list.front(); });
    }

    MysqlConnection connection_;
};

} // namespace

std::unique_ptr<AdminTables> make_mysql_admin(MysqlConnection connection) {
    return std::make_unique<MysqlAdmin>(std::move(connection));
}

} // namespace concordat::relay
