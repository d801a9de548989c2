#include "participant-sdk/relay/postgres/leases.hpp"

#include "participant-sdk/relay/postgres/rights.hpp"
#include "participant-sdk/src/postgres/libpq/durable_commits.hpp"

#include <utility>

namespace concordat::relay {
namespace {

// What the row was before, and what it is now.
constexpr const char* sql_heartbeat =
    "WITH written AS (INSERT INTO concordat_outbox_relay (instance, expires_at) "
    "VALUES ($1, clock_timestamp() + $2::bigint * interval '1 ms') "
    "ON CONFLICT (instance) DO UPDATE SET expires_at = excluded.expires_at RETURNING expires_at) "
    "SELECT (SELECT expires_at FROM concordat_outbox_relay WHERE instance = $1), expires_at "
    "FROM written";

constexpr const char* sql_forget_dead =
    "DELETE FROM concordat_outbox_relay WHERE expires_at < clock_timestamp() - interval '1 minute'";

constexpr const char* sql_renew =
    "UPDATE concordat_outbox_lease l "
    "SET expires_at = clock_timestamp() + $2::bigint * interval '1 ms' "
    "FROM unnest($3::smallint[], $4::bigint[]) AS held (bucket, epoch) "
    "WHERE l.bucket = held.bucket AND l.epoch = held.epoch AND l.owner = $1 "
    "RETURNING l.bucket";

constexpr const char* sql_census =
    "SELECT (SELECT count(*) FROM concordat_outbox_relay WHERE expires_at > clock_timestamp()), "
    "(SELECT count(*) FROM concordat_outbox_lease "
    " WHERE owner IS NULL OR expires_at < clock_timestamp())";

constexpr const char* sql_count_leases = "SELECT count(*) FROM concordat_outbox_lease";

// With epochs that no row has had before: they count the changes of owners.
constexpr const char* sql_make_leases =
    "INSERT INTO concordat_outbox_lease (bucket, epoch) "
    "SELECT bucket, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint "
    "FROM generate_series(0, 63) AS b (bucket) ON CONFLICT DO NOTHING";

constexpr const char* sql_take =
    "WITH free AS (SELECT bucket FROM concordat_outbox_lease "
    " WHERE owner IS NULL OR expires_at < clock_timestamp() "
    " ORDER BY random() LIMIT $3 FOR UPDATE SKIP LOCKED) "
    "UPDATE concordat_outbox_lease l SET owner = $1, epoch = l.epoch + 1, "
    "expires_at = clock_timestamp() + $2::bigint * interval '1 ms' "
    "FROM free WHERE l.bucket = free.bucket RETURNING l.bucket, l.epoch";

constexpr const char* sql_release =
    "UPDATE concordat_outbox_lease l SET owner = NULL, expires_at = '-infinity' "
    "FROM unnest($2::smallint[], $3::bigint[]) AS held (bucket, epoch) "
    "WHERE l.bucket = held.bucket AND l.epoch = held.epoch AND l.owner = $1";

constexpr const char* sql_leave = "DELETE FROM concordat_outbox_relay WHERE instance = $1";

class PostgresLeases final : public LeaseTables {
public:
    PostgresLeases(Connection connection, std::string instance, bool is_admin)
        : connection_(std::move(connection)), instance_(std::move(instance)), is_admin_(is_admin) {}

    std::string missing_rights() override { return rights_missing_later(connection_, is_admin_); }
    OrError<std::string> obstacle() override { return hidden_rows(connection_); }

    OrError<std::int64_t> count_leases() override {
        return connection_.execute(sql_count_leases, Parameters())
            .transform([](const Result& result) { return result.int64(0, 0); });
    }

    OrError<std::int64_t> make_leases() override {
        return connection_.execute(sql_make_leases, Parameters())
            .transform([](const Result& result) { return result.affected_rows(); });
    }

    OrError<Heartbeat> heartbeat(std::chrono::milliseconds duration) override {
        const Parameters parameters = own().int64(duration.count());
        return connection_.execute(sql_heartbeat, parameters).transform([](const Result& result) {
            return Heartbeat{result.is_null(0, 0) ? 0 : result.int64(0, 0), result.int64(0, 1)};
        });
    }

    OrError<Census> census() override {
        return connection_.execute(sql_census, Parameters()).transform([](const Result& result) {
            return Census{result.int64(0, 0), result.int64(0, 1)};
        });
    }

    OrError<Buckets> renew(const Leases& held, std::chrono::milliseconds duration) override {
        const Parameters parameters =
            own().int64(duration.count()).int16_array(held.buckets).int64_array(held.epochs);
        return connection_.execute(sql_renew, parameters).transform([](const Result& result) {
            Buckets kept;
            for (int row = 0; row < result.rows(); ++row) {
                kept.set(static_cast<std::size_t>(result.int16(row, 0)));
            }
            return kept;
        });
    }

    OrError<Leases> take(std::size_t count, std::chrono::milliseconds duration) override {
        const Parameters parameters =
            own().int64(duration.count()).int64(static_cast<std::int64_t>(count));
        return connection_.execute(sql_take, parameters).transform([](const Result& result) {
            Leases taken;
            for (int row = 0; row < result.rows(); ++row) {
                taken.buckets.push_back(result.int16(row, 0));
                taken.epochs.push_back(result.int64(row, 1));
            }
            return taken;
        });
    }

    OrError<> release(const Leases& held) override {
        return without_value(connection_.execute(
            sql_release, own().int16_array(held.buckets).int64_array(held.epochs)));
    }

    OrError<> leave() override { return without_value(connection_.execute(sql_leave, own())); }

private:
    // The instance is $1.
    Parameters own() const { return Parameters().text(instance_); }

    Connection connection_;
    const std::string instance_;
    const bool is_admin_;
};

} // namespace

OrError<std::unique_ptr<LeaseTables>> open_postgres_leases(Connection connection,
                                                           std::string instance, bool is_admin) {
    if (const auto rights = check_rights(connection); !rights) {
        return std::unexpected(DatabaseError{.detail = rights.error()});
    }
    // An epoch that a crash takes back would be given out a second time.
    for (const char* sql : {postgres::sql_durable_commits, sql_forget_dead}) {
        if (const auto done = connection.execute(sql, Parameters()); !done) {
            return std::unexpected(done.error());
        }
    }
    return std::make_unique<PostgresLeases>(std::move(connection), std::move(instance), is_admin);
}

} // namespace concordat::relay
