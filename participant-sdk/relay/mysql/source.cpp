#include "participant-sdk/relay/mysql/source.hpp"

#include "participant-sdk/relay/mysql/fragments.hpp"
#include "participant-sdk/relay/mysql/reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::size_t statement_bytes_per_row = 64; // an id and an event id

// Sets @mine to a bit for each bucket that is still held. A join would lock the leases.
std::string select_own_buckets(std::string_view instance, const Leases& held) {
    return "SELECT BIT_OR(1 << bucket) INTO @mine FROM concordat_outbox_lease WHERE " +
           sql::still_held(instance, held);
}

std::string delete_statement(std::span<const RowIdentity> rows) {
    std::string ids;
    std::string events;
    for (const RowIdentity& row : rows) {
        const char* const comma = ids.empty() ? "" : ",";
        ids.append(comma).append(std::to_string(row.id));
        events.append(comma).append(sql::bytes({row.event_id.data(), row.event_id.size()}));
    }
    return fmt::format("DELETE o FROM {} WHERE o.id IN ({}) AND {} IN ({}) AND @mine >> {} & 1",
                       sql::outbox, ids, sql::event_bytes, events, sql::bucket);
}

OrError<std::uint64_t> delete_published(MysqlConnection& connection, std::string fence,
                                        std::span<const RowIdentity> rows) {
    std::vector<std::string> statements{mysql::fails_if_read_only, std::move(fence)};
    const std::size_t first_delete = statements.size();
    while (!rows.empty()) {
        const std::size_t count =
            std::min(rows.size(), connection.largest_statement() / statement_bytes_per_row);
        statements.push_back(delete_statement(rows.first(count)));
        rows = rows.subspan(count);
    }
    return connection.run(std::move(statements)).transform([&](const Results& results) {
        std::uint64_t deleted = 0;
        for (const MysqlResult& result : std::span(results).subspan(first_delete)) {
            deleted += result.affected_rows;
        }
        return deleted;
    });
}

// What follows FROM to find the refused row while its bucket is held.
std::string refused_row(const Refusal& refusal) {
    std::string digits = refusal.event_id;
    std::erase(digits, '-');
    return fmt::format("{} WHERE o.id = {} AND {} = X'{}' AND @mine <> 0", sql::outbox, refusal.id,
                       sql::event_bytes, digits);
}

std::string reason_and_detail(const Refusal& refusal) {
    return sql::bytes(refusal.reason) + ", " + sql::bytes(refusal.detail);
}

class MysqlSource final : public OutboxSource {
public:
    MysqlSource(const Options& options, std::string instance, const LeaseServer& lease_server,
                RowTable& rows, Telemetry& telemetry, const std::function<void()>& wake)
        : options_(options),
          instance_(std::move(instance)),
          lease_server_(lease_server),
          workers_{Worker(wake), Worker(wake), Worker(wake)},
          reader_(options, rows, telemetry, at(Lane::reading)) {}

    void connect() override {
        if (is_connecting()) {
            return;
        }
        for (const Lane lane : all_lanes) {
            if (!is_connected(lane)) {
                at(lane).start([this, lane] { return open(lane); });
            }
        }
    }

    std::optional<std::string> take_connections() override {
        if (!is_connecting()) {
            return std::nullopt;
        }
        for (const Lane lane : all_lanes) {
            if (is_connected(lane)) {
                continue;
            }
            if (const auto opened = at(lane).take(); opened && *opened) {
                connected_.set(std::to_underlying(lane));
            } else if (opened) {
                trouble_ = opened->error().detail;
            }
        }
        return is_connecting() ? std::nullopt : std::optional(std::exchange(trouble_, {}));
    }

    void close(Lane lane) override {
        connected_.reset(std::to_underlying(lane));
        if (const auto closed = std::move(at(lane).connection());
            closed && lane != Lane::deleting) {
            patience_[std::to_underlying(lane)] = closed->next_patience();
        }
    }

    void stop() override { std::ranges::for_each(workers_, &Worker::stop); }
    bool is_connected(Lane lane) const override { return connected_[std::to_underlying(lane)]; }
    bool is_busy(Lane lane) const override { return is_connected(lane) && at(lane).is_busy(); }
    pollfd descriptor(Lane /*lane*/) const override {
        return {.fd = -1, .events = 0, .revents = 0};
    }

    OrError<bool> advance(Lane lane) override {
        const auto done = at(lane).take();
        if (done && !*done) {
            return std::unexpected(done->error());
        }
        return done.has_value();
    }

    OrError<bool> take_notifications(Lane lane) override {
        if (at(lane).connection()->was_closed()) {
            return std::unexpected(DatabaseError{.connection_lost = true,
                                                 .detail = "the server has closed the connection"});
        }
        return false;
    }

    Reader& reader() override { return reader_; }

    OrError<> finish_read() override {
        reader_.finish();
        return {};
    }

    OrError<> start_sweep(const std::vector<std::int16_t>& buckets, Sweep::Slice slice,
                          const std::vector<std::string>& waiting_topics) override {
        std::string statement =
            fmt::format("SELECT id FROM {} WHERE id > {} AND id <= {} AND {}{} ORDER BY id LIMIT 1",
                        sql::outbox, slice.after, slice.upto,
                        sql::of_buckets(buckets, waiting_topics), sql::and_not_parked());
        at(Lane::sweeping).start([this, statement = std::move(statement)] {
            const auto results =
                at(Lane::sweeping).connection()->run({mysql::fails_if_read_only, statement});
            swept_.reset();
            if (results && !results->back().rows.empty()) {
                swept_ = integer(results->back().rows[0][0]);
            }
            return without_value(results);
        });
        return {};
    }

    std::optional<std::int64_t> finish_sweep() override { return swept_; }

    OrError<> start_delete(const std::vector<RowIdentity>& rows, const Leases& held) override {
        at(Lane::deleting).start([this, rows, held] {
            const auto deleted =
                delete_published(deleter(), select_own_buckets(instance_, held), rows);
            deleted_ = deleted.value_or(0);
            return without_value(deleted);
        });
        return {};
    }

    std::uint64_t finish_delete() override { return deleted_; }

    OrError<bool> park(const Refusal& refusal, std::int64_t epoch) override {
        const std::string insert =
            fmt::format("INSERT INTO concordat_outbox_parked (topic, key_hash, event_key, row_id, "
                        "event_id, reason, detail, parked_at) SELECT o.topic, "
                        "UNHEX(SHA2(o.event_key, 256)), o.event_key, o.id, o.event_id, {}, "
                        "UTC_TIMESTAMP(6) FROM {} ON DUPLICATE KEY UPDATE row_id = o.id, event_id "
                        "= o.event_id, reason = {}, detail = {}, parked_at = UTC_TIMESTAMP(6)",
                        reason_and_detail(refusal), refused_row(refusal),
                        sql::bytes(refusal.reason), sql::bytes(refusal.detail));
        return deleter()
            .run({mysql::fails_if_read_only, fence_of(refusal, epoch), insert})
            .transform([](const Results& results) { return results.back().affected_rows > 0; });
    }

    OrError<bool> bury(const Refusal& refusal, std::int64_t epoch) override {
        const std::string row = refused_row(refusal);
        auto moved =
            deleter().run({mysql::fails_if_read_only, fence_of(refusal, epoch), "START TRANSACTION",
                           sql::copy_to_dead(reason_and_detail(refusal), row + " FOR UPDATE"),
                           "DELETE o FROM " + row, "COMMIT"});
        return std::move(moved).transform(
            [](const Results& results) { return results[results.size() - 2].affected_rows > 0; });
    }

private:
    Worker& at(Lane lane) { return workers_[std::to_underlying(lane)]; }
    const Worker& at(Lane lane) const { return workers_[std::to_underlying(lane)]; }
    MysqlConnection& deleter() { return *at(Lane::deleting).connection(); }

    bool is_connecting() const {
        return std::ranges::any_of(
            all_lanes, [this](Lane lane) { return !is_connected(lane) && at(lane).is_busy(); });
    }

    OrError<> open(Lane lane) {
        auto opened = MysqlConnection::open(options_.database, &lease_server_,
                                            patience_[std::to_underlying(lane)]);
        if (opened) {
            at(lane).connection() = std::make_unique<MysqlConnection>(std::move(*opened));
        }
        return without_value(opened);
    }

    std::string fence_of(const Refusal& refusal, std::int64_t epoch) const {
        return select_own_buckets(
            instance_, {.buckets = {static_cast<std::int16_t>(refusal.bucket)}, .epochs = {epoch}});
    }

    const Options& options_;
    const std::string instance_;
    const LeaseServer& lease_server_;
    std::bitset<all_lanes.size()> connected_;
    std::array<int, all_lanes.size()> patience_{1, 1, 1};
    std::string trouble_; // of the present attempt to connect
    std::optional<std::int64_t> swept_;
    std::uint64_t deleted_ = 0;
    std::array<Worker, all_lanes.size()> workers_;
    MysqlReader reader_;
};

} // namespace

std::unique_ptr<OutboxSource> make_mysql_source(const Options& options, std::string instance,
                                                const LeaseServer& lease_server, RowTable& rows,
                                                Telemetry& telemetry,
                                                const std::function<void()>& wake) {
    return std::make_unique<MysqlSource>(options, std::move(instance), lease_server, rows,
                                         telemetry, wake);
}

} // namespace concordat::relay
