#include "participant-sdk/relay/mysql/leases.hpp"

#include "participant-sdk/relay/mysql/fragments.hpp"
#include "participant-sdk/relay/mysql/readiness.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::relay {
namespace {

constexpr int tied_durations = 60; // how far expires_at of a tied lease lies ahead

std::string is_free() {
    return fmt::format("(l.owner IS NULL OR {} < UTC_TIMESTAMP(6))", sql::lease_end);
}

std::string from_now(std::chrono::microseconds duration) {
    return fmt::format("UTC_TIMESTAMP(6) + INTERVAL {} MICROSECOND", duration.count());
}

// Keeps the heartbeats of owners, whose leases would otherwise last until their distant end.
std::string remove_heartbeats(std::string_view condition) {
    return fmt::format("DELETE FROM concordat_outbox_relay WHERE {} AND instance NOT IN (SELECT "
                       "owner FROM concordat_outbox_lease WHERE owner IS NOT NULL)",
                       condition);
}

// There is no UPDATE … RETURNING, so a SELECT follows in the same round trip.
class MysqlLeases final : public LeaseTables {
public:
    MysqlLeases(MysqlConnection connection, std::string instance, Duty duty)
        : connection_(std::move(connection)), instance_(std::move(instance)), duty_(duty) {}

    std::string missing_rights() override { return missing_for(connection_, duty_).value_or(""); }
    OrError<std::string> obstacle() override { return unsafe_setup(connection_); }

    OrError<std::int64_t> count_leases() override {
        return connection_.select("SELECT COUNT(*) FROM concordat_outbox_lease")
            .transform([](const auto& rows) { return integer(rows.at(0)[0]); });
    }

    OrError<std::int64_t> make_leases() override {
        const std::string insert = fmt::format(
            "INSERT IGNORE INTO concordat_outbox_lease (bucket, epoch) WITH RECURSIVE b (n) AS "
            "(SELECT 0 UNION ALL SELECT n + 1 FROM b WHERE n < 63) SELECT n, {} FROM b",
            sql::microseconds("UTC_TIMESTAMP(6)"));
        return connection_.run({insert}).transform([](const Results& results) {
            return static_cast<std::int64_t>(results[0].affected_rows);
        });
    }

    // renew() writes it. A user with an administrator's rights could write in spite of read_only.
    OrError<Heartbeat> heartbeat(std::chrono::milliseconds /*duration*/) override {
        return connection_.run({mysql::fails_if_read_only}).transform([this](const Results&) {
            return heartbeat_;
        });
    }

    std::chrono::milliseconds renewal_interval(const Options::Lease& lease) const override {
        return std::clamp((lease.duration - lease.margin) / 2 - lease.heartbeat, lease.duration / 4,
                          lease.duration / 3);
    }

    OrError<Census> census() override {
        const std::string count = fmt::format(
            "SELECT (SELECT COUNT(*) FROM concordat_outbox_relay WHERE expires_at > "
            "UTC_TIMESTAMP(6)), (SELECT COUNT(*) FROM concordat_outbox_lease l WHERE {})",
            is_free());
        return connection_.select(count).transform([](const auto& rows) {
            return Census{integer(rows.at(0)[0]), integer(rows.at(0)[1])};
        });
    }

    OrError<Buckets> renew(const Leases& held, std::chrono::milliseconds duration) override {
        // MariaDB logs the text of this statement, so it is short.
        const std::string beat = "INSERT concordat_outbox_relay SET instance=@me,expires_at=@until "
                                 "ON DUPLICATE KEY UPDATE expires_at=@until";
        const std::string choose_end =
            "SELECT IF(COUNT(*), @until, @far) INTO @far FROM concordat_outbox_lease WHERE "
            "flushes <> -epoch AND expires_at > UTC_TIMESTAMP(6)";
        const std::string own = sql::still_held(instance_, held);
        auto renewed = connection_.run(
            {fmt::format("SET @me = {}, @until = {}, @far = {}", sql::bytes(instance_),
                         from_now(duration), from_now(tied_durations * duration)),
             "SELECT MAX(expires_at) INTO @was FROM concordat_outbox_relay WHERE instance = @me",
             // The heartbeat must not prolong the leases of an earlier process with the same name.
             fmt::format("UPDATE concordat_outbox_lease l SET expires_at = {}, flushes = 0 WHERE "
                         "owner = @me AND flushes = -epoch AND NOT ({})",
                         sql::lease_end, own),
             beat, choose_end,
             "UPDATE concordat_outbox_lease SET expires_at = @far, flushes = -epoch WHERE (flushes "
             "<> -epoch OR expires_at < @until OR expires_at > @far) AND " +
                 own,
             // The lock waits for a take() that has not seen the heartbeat.
             fmt::format("SELECT BIT_OR(1 << bucket), {}, {} FROM concordat_outbox_lease WHERE {} "
                         "FOR UPDATE",
                         sql::microseconds("@was"), sql::microseconds("@until"), own)});
        return std::move(renewed).transform([this](const Results& results) {
            const Cells& row = results.back().rows.at(0);
            heartbeat_ = {integer(row[1]), integer(row[2])};
            return Buckets(mysql::number_in(row[0]));
        });
    }

    // The time tells these leases from those of an earlier process with the same name.
    OrError<Leases> take(std::size_t count, std::chrono::milliseconds duration) override {
        const std::string owner = sql::bytes(instance_);
        auto updated = connection_.run(
            {"START TRANSACTION", "SELECT bucket FROM concordat_outbox_lease FOR UPDATE",
             "SET @until = " + from_now(duration),
             fmt::format("UPDATE concordat_outbox_lease l SET owner = {}, flushes = -(epoch + 1), "
                         "epoch = epoch + 1, expires_at = @until WHERE {} ORDER BY bucket LIMIT {}",
                         owner, is_free(), count),
             "SELECT bucket, epoch FROM concordat_outbox_lease WHERE bucket BETWEEN 0 AND 63 AND "
             "expires_at = @until AND owner = " +
                 owner,
             "COMMIT"});
        return std::move(updated).transform([](const Results& results) {
            Leases taken;
            for (const Cells& row : results[results.size() - 2].rows) {
                taken.buckets.push_back(static_cast<std::int16_t>(integer(row[0])));
                taken.epochs.push_back(integer(row[1]));
            }
            return taken;
        });
    }

    OrError<> release(const Leases& held) override {
        return without_value(connection_.run(
            {"UPDATE concordat_outbox_lease SET owner = NULL, expires_at = DEFAULT WHERE " +
             sql::still_held(instance_, held)}));
    }

    // A successor with the same name may use the row already.
    OrError<> leave() override {
        return without_value(connection_.run(
            {remove_heartbeats(fmt::format("instance = {} AND {} = {}", sql::bytes(instance_),
                                           sql::microseconds("expires_at"), heartbeat_.now))}));
    }

private:
    MysqlConnection connection_;
    const std::string instance_;
    const Duty duty_;
    Heartbeat heartbeat_{};
};

} // namespace

OrError<std::unique_ptr<LeaseTables>> open_mysql_leases(const Options& options,
                                                        std::string instance, LeaseServer& server) {
    auto connection = MysqlConnection::open(options.database, nullptr);
    if (!connection) {
        return std::unexpected(connection.error());
    }
    server.set(connection->server());
    const auto missing = missing_for(*connection, Duty::publishing);
    if (!missing || !missing->empty()) {
        return std::unexpected(missing ? DatabaseError{.detail = *missing} : missing.error());
    }
    const auto forgotten =
        connection->run({remove_heartbeats("expires_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE")});
    if (!forgotten) {
        return std::unexpected(forgotten.error());
    }
    return std::make_unique<MysqlLeases>(std::move(*connection), std::move(instance),
                                         options.http.admin ? Duty::operators : Duty::refused_rows);
}

} // namespace concordat::relay
