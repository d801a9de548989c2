#pragma once

// The ways in which a terminal can run its requests: through Concordat, or by one of two baselines.
// All read the prices first, lock the stock before the district, and end with the receipt.

#include "tests/bench/load_generator/observation.hpp"
#include "tests/bench/tpcc/direct_session.hpp"
#include "tests/bench/tpcc/transactions.hpp"

namespace concordat::tpcc {

/// `refused` is the specification's one order in a hundred. `failed` had no effect either.
enum class Result : std::uint8_t { committed, refused, failed, unknown };

/// The two services. Threading: any thread.
struct Coordinated {
    Client& coordinator;
    transport::Client& http;
    transport::Origin orders;
    transport::Origin inventory;
    bool uses_sagas = false;

    /// Empty after an error.
    [[nodiscard]] std::string prices(const std::string& items) const {
        const auto answer = post(inventory, "/prices", items);
        return answer && answer->status == 200 ? answer->body : "";
    }

    [[nodiscard]] Result run(const NewOrder& order) const {
        const auto done = coordinator.submit(uses_sagas ? saga_of(order) : two_phases_of(order));
        if (!done || !done->outcome) {
            return Result::unknown;
        }
        if (done->outcome == Outcome::aborted) {
            return done->detail.contains(unknown_item) ? Result::refused : Result::failed;
        }
        return uses_sagas ? Result::committed : result_of(post(orders, "/receipt", order.request));
    }

    [[nodiscard]] Result run(const Payment& payment) const {
        return result_of(post(orders, "/payments", payload_of(payment)));
    }

private:
    using Answer = std::expected<transport::Response, std::string>;

    static Submission two_phases_of(const NewOrder& order) {
        return {.xid = Xid::of(order.request),
                .branches = {branch("inventory", operation("take", order)),
                             branch("orders", operation("enter", order))},
                .wait_for = WaitFor::completion}; // for the receipt
    }

    static Submission saga_of(const NewOrder& order) {
        return {.xid = Xid::of(order.request),
                .steps = {{.name = "stock",
                           .participant = "inventory",
                           .payload = payload_of(operation("take", order)),
                           .hold = true},
                          {.name = "entry",
                           .participant = "orders",
                           .payload = payload_of(operation("enter-with-receipt", order)),
                           .pivot = true}}};
    }

    static Result result_of(const Answer& answer) {
        if (answer && answer->status == 200) {
            return Result::committed;
        }
        return answer && answer->status == 409 ? Result::failed : Result::unknown;
    }

    [[nodiscard]] Answer post(const transport::Origin& service, const char* target,
                              const std::string& body) const {
        return bench::exchange(
            http, service, {.target = target, .headers = {}, .body = body, .idempotent = false});
    }
};

/// Baseline: all tables are in one database.
class OneDatabase {
public:
    explicit OneDatabase(const std::string& url) : session_(url) {}

    std::string prices(const std::string& items) {
        return session_.add(price_query(items)).send().value;
    }

    Result run(const NewOrder& order) {
        take_stock(session_.command("BEGIN"), order);
        if (session_.send().missed_a_row) {
            session_.command("ROLLBACK").send();
            return Result::refused;
        }
        enter_order(session_, order);
        session_.command("COMMIT").add(receipt_query(order.request)).send();
        return Result::committed;
    }

    Result run(const Payment& payment) {
        pay(session_.command("BEGIN"), payment);
        session_.command("COMMIT").add(receipt_query(payment.request)).send();
        return Result::committed;
    }

protected:
    DirectSession session_;
};

/// Baseline: two databases, and PREPARE TRANSACTION by hand, the inventory first. It logs no
/// decision.
class ByHand : OneDatabase {
public:
    ByHand(const std::string& orders, const std::string& inventory)
        : OneDatabase(orders), inventory_(inventory) {}

    std::string prices(const std::string& items) {
        return inventory_.add(price_query(items)).send().value;
    }

    using OneDatabase::run;
    Result run(const NewOrder& order) {
        const std::string first = " '" + order.request + ":0'";
        const std::string second = " '" + order.request + ":1'";
        take_stock(inventory_.command("BEGIN"), order);
        if (inventory_.command("PREPARE TRANSACTION" + first).send().missed_a_row) {
            inventory_.command("ROLLBACK PREPARED" + first).send();
            return Result::refused;
        }
        enter_order(session_.command("BEGIN"), order);
        session_.command("PREPARE TRANSACTION" + second).send();
        inventory_.command("COMMIT PREPARED" + first).start();
        session_.command("COMMIT PREPARED" + second).add(receipt_query(order.request)).send();
        inventory_.finish();
        return Result::committed;
    }

private:
    DirectSession inventory_;
};

} // namespace concordat::tpcc
