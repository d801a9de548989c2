#include "participant-sdk/relay/postgres/admin.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

namespace concordat::relay {
namespace {

constexpr const char* sql_parked_keys =
    "SELECT topic, key, row_id FROM concordat_outbox_parked LIMIT $1";

constexpr const char* sql_measure =
    "WITH oldest AS (SELECT bucket, created_at "
    " FROM generate_series(0, 63) AS b (bucket) CROSS JOIN LATERAL (SELECT created_at FROM "
    " concordat_outbox c WHERE c.bucket = b.bucket ORDER BY c.id LIMIT 1) o ORDER BY 2 LIMIT 1) "
    "SELECT (SELECT count(*) FROM (SELECT FROM concordat_outbox LIMIT 100000) c), "
    "coalesce((SELECT (extract(epoch FROM clock_timestamp() - created_at) * 1000)::bigint "
    " FROM oldest), 0), "
    "(SELECT count(*) FROM concordat_outbox_parked), "
    "(SELECT count(*) FROM (SELECT FROM concordat_outbox_dead LIMIT 100000) d), "
    "coalesce((SELECT owner FROM concordat_outbox_lease JOIN oldest USING (bucket)), '')";

// Keys and payloads may be any bytes: keys go out as hex, payloads as their size only.
constexpr const char* sql_list_parked =
    "SELECT coalesce(json_agg(row_to_json(r) ORDER BY r.row_id), '[]')::text FROM (SELECT topic, "
    "encode(key, 'hex') AS key_hex, row_id, event_id, reason, detail, parked_at, (SELECT count(*) "
    "FROM (SELECT FROM concordat_outbox o WHERE o.topic = p.topic AND o.key = p.key "
    "AND o.bucket = (hashtext(encode(p.key, 'hex')) & 63)::smallint LIMIT 1000) w) AS rows_waiting "
    "FROM concordat_outbox_parked p WHERE row_id > $1 ORDER BY row_id LIMIT $2) r";

constexpr const char* sql_list_dead =
    "SELECT coalesce(json_agg(row_to_json(r) ORDER BY r.id), '[]')::text FROM (SELECT id, "
    "row_id, event_id, topic, encode(key, 'hex') AS key_hex, type, octet_length(payload) AS "
    "payload_bytes, reason, detail, created_at, dead_at FROM concordat_outbox_dead WHERE id > $1 "
    "ORDER BY id LIMIT $2) r";

constexpr const char* sql_show_dead =
    "SELECT row_to_json(r)::text FROM (SELECT id, row_id, event_id, topic, encode(key, 'hex') AS "
    "key_hex, type, headers, encode(substr(payload, 1, 1048576), 'hex') AS payload_hex, "
    "octet_length(payload) AS payload_bytes, reason, detail, created_at, dead_at "
    "FROM concordat_outbox_dead WHERE id = $1) r";

// A lease that has run out is free, whoever had it. An instance that is alive may own nothing yet.
constexpr const char* sql_list_leases =
    "SELECT json_build_object('instances', coalesce((SELECT json_agg(row_to_json(r) ORDER BY "
    "r.instance) FROM (SELECT n.instance, count(l.bucket) AS buckets, "
    "(min(extract(epoch FROM l.expires_at - clock_timestamp())) * 1000)::bigint AS expires_in_ms "
    "FROM (SELECT instance FROM concordat_outbox_relay WHERE expires_at > clock_timestamp() UNION "
    "SELECT owner FROM concordat_outbox_lease WHERE owner IS NOT NULL "
    "AND expires_at > clock_timestamp()) n LEFT JOIN concordat_outbox_lease l "
    "ON l.owner = n.instance AND l.expires_at > clock_timestamp() GROUP BY n.instance) r), '[]'), "
    "'free_buckets', (SELECT count(*) FROM concordat_outbox_lease "
    "WHERE owner IS NULL OR expires_at <= clock_timestamp()))::text";

// Each names the row it is about, for the log: done, row id, event id, topic.
constexpr const char* sql_replay_parked =
    "SELECT concordat_outbox_replay_parked(topic, key), row_id, event_id, topic "
    "FROM concordat_outbox_parked WHERE topic = $1 AND key = $2";
constexpr const char* sql_skip_parked =
    "SELECT concordat_outbox_skip_parked(topic, key), row_id, event_id, topic "
    "FROM concordat_outbox_parked WHERE topic = $1 AND key = $2";
constexpr const char* sql_replay_dead =
    "SELECT concordat_outbox_replay_dead(id), row_id, event_id, topic "
    "FROM concordat_outbox_dead WHERE id = $1";
constexpr const char* sql_drop_dead =
    "DELETE FROM concordat_outbox_dead WHERE id = $1 RETURNING true, row_id, event_id, topic";

// unnest() keeps the order of the array.
constexpr const char* sql_replay_dead_rows = "SELECT count(*) FROM unnest($1::text::bigint[]) AS d "
                                             "(id) WHERE concordat_outbox_replay_dead(id)";

class PostgresAdmin final : public AdminTables {
public:
    explicit PostgresAdmin(Connection connection) : connection_(std::move(connection)) {}

    OrError<std::vector<ParkedKey>> parked_keys() override {
        const auto result = connection_.execute(
            sql_parked_keys,
            Parameters().int64(static_cast<std::int64_t>(Holds::parked_key_limit)));
        if (!result) {
            return std::unexpected(result.error());
        }
        std::vector<ParkedKey> keys;
        keys.reserve(static_cast<std::size_t>(result->rows()));
        for (int row = 0; row < result->rows(); ++row) {
            keys.push_back({.topic = result->text(row, 0),
                            .key = result->text(row, 1),
                            .row_id = result->int64(row, 2)});
        }
        return keys;
    }

    OrError<Backlog> measure() override {
        return connection_.execute(sql_measure, Parameters()).transform([](const Result& row) {
            return Backlog{row.int64(0, 0), row.int64(0, 1), row.int64(0, 2), row.int64(0, 3),
                           row.text(0, 4)};
        });
    }

    OrError<std::optional<std::string>> show(const AdminRequest& request) override {
        return run(request).transform([&](const Result& result) -> std::optional<std::string> {
            if (result.rows() == 0) {
                return std::nullopt;
            }
            if (request.kind == AdminRequest::Kind::list_parked) {
                return R"({"parked":)" + result.text(0, 0) + "}";
            }
            if (request.kind == AdminRequest::Kind::list_dead) {
                return R"({"dead":)" + result.text(0, 0) + "}";
            }
            return result.text(0, 0);
        });
    }

    OrError<std::optional<ChangedRow>> change(const AdminRequest& request) override {
        return run(request).transform([](const Result& result) -> std::optional<ChangedRow> {
            if (result.rows() == 0 || !result.boolean(0, 0)) {
                return std::nullopt;
            }
            return ChangedRow{.id = result.int64(0, 1),
                              .event_id = format_uuid(result.bytes(0, 2)),
                              .topic = result.text(0, 3)};
        });
    }

    OrError<std::int64_t> replay_dead_rows(const std::vector<std::int64_t>& ids) override {
        const std::string array = fmt::format("{{{}}}", fmt::join(ids, ","));
        return connection_.execute(sql_replay_dead_rows, Parameters().text(array))
            .transform([](const Result& row) { return row.int64(0, 0); });
    }

private:
    OrError<Result> run(const AdminRequest& request) {
        const Parameters id = Parameters().int64(request.id);
        const Parameters page = Parameters().int64(request.id).int64(request.limit);
        const Parameters key = Parameters().text(request.topic).bytes(request.key);
        switch (request.kind) {
        case AdminRequest::Kind::list_parked:
            return connection_.execute(sql_list_parked, page);
        case AdminRequest::Kind::list_dead:
            return connection_.execute(sql_list_dead, page);
        case AdminRequest::Kind::list_leases:
            return connection_.execute(sql_list_leases, Parameters());
        case AdminRequest::Kind::show_dead:
            return connection_.execute(sql_show_dead, id);
        case AdminRequest::Kind::replay_parked:
            return connection_.execute(sql_replay_parked, key);
        case AdminRequest::Kind::skip_parked:
            return connection_.execute(sql_skip_parked, key);
        case AdminRequest::Kind::replay_dead:
            return connection_.execute(sql_replay_dead, id);
        case AdminRequest::Kind::drop_dead:
            return connection_.execute(sql_drop_dead, id);
        }
        std::unreachable();
    }

    Connection connection_;
};

} // namespace

std::unique_ptr<AdminTables> make_postgres_admin(Connection connection) {
    return std::make_unique<PostgresAdmin>(std::move(connection));
}

} // namespace concordat::relay
