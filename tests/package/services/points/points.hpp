#pragma once

// Loyalty points. A transaction reserves them first, and spends them when it commits.

#include <concordat/outbox.hpp>
#include <concordat/typed.hpp>

namespace points {

// `spending` has no unique key, so a confirm that ran twice would show.
inline constexpr const char* tables = R"(
CREATE TABLE IF NOT EXISTS account (
    name text PRIMARY KEY, available bigint NOT NULL, reserved bigint NOT NULL DEFAULT 0);
CREATE TABLE IF NOT EXISTS spending (xid text NOT NULL, account text NOT NULL, points bigint NOT NULL))";

struct Spending {
    std::string account;
    long points = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Spending, account, points)

inline concordat::VoteCast reserve(const concordat::PostgresBranch& branch, const Spending& order) {
    branch.require(concordat::sql("UPDATE account SET available = available - $2, reserved = "
                                  "reserved + $2 WHERE name = $1 AND available >= $2 AND $2 > 0",
                                  order.account, order.points),
                   "not enough points");
    return concordat::vote_yes();
}

inline void confirm(const concordat::PostgresBranch& branch, const Spending& order) {
    const std::string& xid = branch.key().xid.value();
    branch.add(concordat::sql("UPDATE account SET reserved = reserved - $2 WHERE name = $1",
                              order.account, order.points));
    branch.add(concordat::sql("INSERT INTO spending VALUES ($1, $2, $3)", xid, order.account,
                              order.points));
    const nlohmann::json event{{"xid", xid}, {"account", order.account}, {"points", order.points}};
    const concordat::outbox::Message message{
        .topic = "points", .key = order.account, .payload = event.dump(), .type = "points.spent"};
    branch.add(concordat::outbox::statement(message).value());
}

inline void release(const concordat::PostgresBranch& branch, const Spending& order) {
    branch.add(concordat::sql(
        "UPDATE account SET available = available + $2, reserved = reserved - $2 WHERE name = $1",
        order.account, order.points));
}

inline concordat::ReservationWork work() {
    return {.reserve = concordat::typed(reserve),
            .confirm = concordat::typed(confirm),
            .release = concordat::typed(release)};
}

} // namespace points
