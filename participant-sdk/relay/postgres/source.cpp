#include "participant-sdk/relay/postgres/source.hpp"

#include "participant-sdk/relay/postgres/connector.hpp"
#include "participant-sdk/relay/postgres/reader.hpp"

#include <utility>

namespace concordat::relay {
namespace {

constexpr const char* sql_sweep =
    "SELECT min(o.id) FROM unnest($1::smallint[]) AS b (bucket) CROSS JOIN LATERAL "
    "(SELECT id FROM concordat_outbox c WHERE c.bucket = b.bucket AND c.id > $4 AND c.id <= $2 "
    " AND c.topic <> ALL($3::text[]) AND NOT EXISTS (SELECT FROM concordat_outbox_parked p "
    "  WHERE p.topic = c.topic AND p.key = c.key) ORDER BY c.id LIMIT 1) o";

constexpr const char* sql_park =
    "INSERT INTO concordat_outbox_parked (topic, key, row_id, event_id, reason, detail) "
    "SELECT $3, $4, $2, $5::text::uuid, $6, $7 FROM concordat_outbox_lease l "
    "WHERE l.bucket = $1 AND l.owner = $8 AND l.epoch = $9 "
    "AND EXISTS (SELECT FROM concordat_outbox o WHERE o.bucket = $1 AND o.id = $2 "
    " AND o.event_id = $5::text::uuid) "
    "ON CONFLICT (topic, key) DO UPDATE SET row_id = excluded.row_id, event_id = excluded.event_id,"
    " reason = excluded.reason, detail = excluded.detail, parked_at = now()";

constexpr const char* sql_kill =
    "WITH taken AS (DELETE FROM concordat_outbox o USING concordat_outbox_lease l "
    " WHERE o.bucket = $1 AND o.id = $2 AND o.event_id = $7::text::uuid AND l.bucket = $1 "
    " AND l.owner = $5 AND l.epoch = $6 "
    " RETURNING o.*) "
    "INSERT INTO concordat_outbox_dead "
    "(row_id, event_id, created_at, topic, key, type, headers, payload, reason, detail) "
    "SELECT id, event_id, created_at, topic, key, type, headers, payload, $3, $4 FROM taken";

constexpr const char* sql_delete =
    "DELETE FROM concordat_outbox WHERE ctid = ANY (ARRAY("
    "SELECT found.at FROM unnest($1::smallint[], $2::bigint[], $6::uuid[]) AS d (bucket, id, "
    "event) "
    "CROSS JOIN LATERAL (SELECT ctid AS at FROM concordat_outbox o "
    " WHERE o.bucket = d.bucket AND o.id = d.id AND o.event_id = d.event OFFSET 0) found "
    "WHERE d.bucket = ANY (ARRAY(SELECT l.bucket FROM concordat_outbox_lease l "
    " JOIN unnest($3::smallint[], $4::bigint[]) AS h (bucket, epoch) "
    " ON l.bucket = h.bucket AND l.epoch = h.epoch WHERE l.owner = $5))))";

class PostgresSource final : public OutboxSource {
public:
    PostgresSource(const Options& options, std::string instance, postgres::Server server,
                   std::vector<std::string> settings, RowTable& rows, Telemetry& telemetry,
                   std::function<void()> wake)
        : instance_(std::move(instance)),
          connector_(std::move(server), options.database.timeout, std::move(settings),
                     std::move(wake)),
          reader_(options, rows, telemetry, at(Lane::reading)) {}

    void connect() override {
        if (!connector_.busy()) {
            connector_.open({.reader = !at(Lane::reading),
                             .deleter = !at(Lane::deleting),
                             .sweeper = !at(Lane::sweeping)});
        }
    }

    std::optional<std::string> take_connections() override {
        auto opened = connector_.take();
        if (!opened) {
            return std::nullopt;
        }
        const auto take = [this](Lane lane, std::optional<Connection>& made) {
            if (made) {
                at(lane) = std::make_unique<Connection>(std::move(*made));
            }
        };
        take(Lane::reading, opened->reader);
        take(Lane::deleting, opened->deleter);
        take(Lane::sweeping, opened->sweeper);
        return opened->trouble;
    }

    void close(Lane lane) override { at(lane).reset(); }
    void stop() override { connector_.stop(); }
    bool is_connected(Lane lane) const override { return at(lane) != nullptr; }
    bool is_busy(Lane lane) const override { return at(lane) && at(lane)->busy(); }

    pollfd descriptor(Lane lane) const override {
        const bool writes = at(lane) && at(lane)->wants_write();
        return {.fd = at(lane) ? at(lane)->socket() : -1,
                .events = static_cast<short>(POLLIN | (writes ? POLLOUT : 0)),
                .revents = 0};
    }

    OrError<bool> advance(Lane lane) override {
        auto advanced = at(lane)->advance();
        if (!advanced) {
            return std::unexpected(advanced.error());
        }
        const bool is_done = advanced->has_value();
        result_ = std::move(*advanced).value_or(Result(nullptr));
        return is_done;
    }

    OrError<bool> take_notifications(Lane lane) override { return at(lane)->take_notifications(); }
    Reader& reader() override { return reader_; }
    OrError<> finish_read() override { return reader_.finish(std::move(result_)); }

    OrError<> start_sweep(const std::vector<std::int16_t>& buckets, Sweep::Slice slice,
                          const std::vector<std::string>& waiting_topics) override {
        Connection& connection = *at(Lane::sweeping);
        return connection.send(sql_sweep, Parameters()
                                              .int16_array(buckets)
                                              .int64(slice.upto)
                                              .text_array(waiting_topics)
                                              .int64(slice.after));
    }

    std::optional<std::int64_t> finish_sweep() override {
        if (result_.rows() != 1 || result_.is_null(0, 0)) {
            return std::nullopt;
        }
        return result_.int64(0, 0);
    }

    OrError<> start_delete(const std::vector<RowIdentity>& rows, const Leases& held) override {
        std::vector<std::int16_t> buckets;
        std::vector<std::int64_t> ids;
        std::vector<Uuid> events;
        buckets.reserve(rows.size());
        ids.reserve(rows.size());
        events.reserve(rows.size());
        for (const RowIdentity& row : rows) {
            buckets.push_back(row.bucket);
            ids.push_back(row.id);
            events.push_back(row.event_id);
        }
        Connection& connection = *at(Lane::deleting);
        return connection.send(sql_delete, Parameters()
                                               .int16_array(buckets)
                                               .int64_array(ids)
                                               .int16_array(held.buckets)
                                               .int64_array(held.epochs)
                                               .text(instance_)
                                               .uuid_array(events));
    }

    std::uint64_t finish_delete() override {
        return static_cast<std::uint64_t>(result_.affected_rows());
    }

    OrError<bool> park(const Refusal& refusal, std::int64_t epoch) override {
        return changes_row(sql_park, Parameters()
                                         .int16(static_cast<std::int16_t>(refusal.bucket))
                                         .int64(refusal.id)
                                         .text(refusal.topic)
                                         .bytes(refusal.key)
                                         .text(refusal.event_id)
                                         .text(refusal.reason)
                                         .text(refusal.detail)
                                         .text(instance_)
                                         .int64(epoch));
    }

    OrError<bool> bury(const Refusal& refusal, std::int64_t epoch) override {
        return changes_row(sql_kill, Parameters()
                                         .int16(static_cast<std::int16_t>(refusal.bucket))
                                         .int64(refusal.id)
                                         .text(refusal.reason)
                                         .text(refusal.detail)
                                         .text(instance_)
                                         .int64(epoch)
                                         .text(refusal.event_id));
    }

private:
    std::unique_ptr<Connection>& at(Lane lane) { return connections_[std::to_underlying(lane)]; }
    const std::unique_ptr<Connection>& at(Lane lane) const {
        return connections_[std::to_underlying(lane)];
    }

    OrError<bool> changes_row(const char* sql, const Parameters& parameters) {
        return at(Lane::deleting)->execute(sql, parameters).transform([](const Result& result) {
            return result.affected_rows() > 0;
        });
    }

    const std::string instance_;
    Connector connector_;
    std::array<std::unique_ptr<Connection>, all_lanes.size()> connections_;
    Result result_{nullptr}; // between advance() and finish_…()
    PostgresReader reader_;
};

} // namespace

std::unique_ptr<OutboxSource> make_postgres_source(const Options& options, std::string instance,
                                                   postgres::Server server,
                                                   std::vector<std::string> settings,
                                                   RowTable& rows, Telemetry& telemetry,
                                                   std::function<void()> wake) {
    return std::make_unique<PostgresSource>(options, std::move(instance), std::move(server),
                                            std::move(settings), rows, telemetry, std::move(wake));
}

} // namespace concordat::relay
