// order-service: takes orders. Its share of a transaction creates the order and takes the payment
// from the customer's balance; the inventory service takes the goods. Both happen, or neither.
// With them goes the event "order.placed", through the outbox: concordat-relay publishes it if and
// only if the transaction commits. The shipping service beside this one consumes it.
//
//   POST /orders {"customer", "sku", "quantity", "amount", "protocol"?: "2pc"|"3pc"}
//   GET  /orders/{id}
//   GET  /balances/{customer}      PUT /balances/{customer} {"balance"}

#include "participant-sdk/examples/example.hpp"

#include <concordat/outbox.hpp>

using concordat::HttpRequest;
using concordat::HttpResponse;
using example::Json;

namespace {

constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS customer_balance (
    customer text PRIMARY KEY,
    balance  bigint NOT NULL CHECK (balance >= 0)
);
CREATE TABLE IF NOT EXISTS customer_order (
    id       text PRIMARY KEY,
    customer text NOT NULL REFERENCES customer_balance,
    sku      text NOT NULL,
    quantity bigint NOT NULL CHECK (quantity > 0),
    amount   bigint NOT NULL CHECK (amount >= 0)
))";

// Published with the transaction, which ends with PREPARE TRANSACTION: the row of the outbox is
// invisible until COMMIT PREPARED and gone after ROLLBACK PREPARED. The key keeps a customer's
// orders in order: whoever is here holds the lock of the customer's balance.
concordat::VoteCast announce(concordat::PostgresBranch& branch, const Json& order) {
    const Json event = {{"order", branch.key().xid.value()},
                        {"customer", order.at("customer")},
                        {"sku", order.at("sku")},
                        {"quantity", order.at("quantity")},
                        {"amount", order.at("amount")}};
    concordat::outbox::Message message;
    message.topic = "order";
    message.type = "order.placed";
    message.key = order.at("customer").get<std::string>();
    message.payload = event.dump();
    const auto event_row = concordat::outbox::statement(message);
    if (!event_row) {
        return concordat::vote_no(event_row.error().detail);
    }
    branch.add(*event_row);
    return concordat::vote_yes();
}

// The order service's branch. What it throws, or a no, leaves nothing behind.
concordat::VoteCast place_order(concordat::PostgresBranch& branch) {
    const Json order = Json::parse(branch.payload());
    const auto customer = order.at("customer").get<std::string>();
    const std::string amount = order.at("amount").dump();
    // Nobody needs more of the results: everything travels together.
    branch.require({"UPDATE customer_balance SET balance = balance - $2::bigint"
                    " WHERE customer = $1 AND balance >= $2::bigint",
                    {customer, amount}},
                   "out of money");
    branch.add({"INSERT INTO customer_order (id, customer, sku, quantity, amount) "
                "VALUES ($1, $2, $3, $4, $5)",
                {branch.key().xid.value(), customer, order.at("sku").get<std::string>(),
                 order.at("quantity").dump(), amount}});
    return announce(branch, order);
}

class OrderApi {
public:
    OrderApi(concordat::Service& service, const std::string& inventory)
        : service_(service), inventory_(inventory) {}

    HttpResponse operator()(const HttpRequest& request) {
        if (request.method == "POST" && request.target == "/orders") {
            return post_order(request);
        }
        if (const auto id = example::after(request.target, "/orders/"); !id.empty()) {
            return get_order(id);
        }
        if (const auto who = example::after(request.target, "/balances/"); !who.empty()) {
            return request.method == "PUT" ? put_balance(who, request) : get_balance(who);
        }
        return example::answer(404, {{"error", "no such resource"}});
    }

private:
    HttpResponse post_order(const HttpRequest& request) {
        const Json order = Json::parse(request.body);
        for (const char* member : {"customer", "sku", "quantity", "amount"}) {
            if (!order.contains(member)) {
                return example::answer(400, {{"error", std::string(member) + " is missing"}});
            }
        }
        if (example::whole_number(order["quantity"]) < 1 ||
            example::whole_number(order["amount"]) < 0) {
            return example::answer(400, {{"error", "quantity or amount is too small"}});
        }
        const Json goods = {{"sku", order["sku"]}, {"quantity", order["quantity"]}};
        concordat::Submission submission;
        submission.xid = concordat::Xid::random(); // the order's id, unless it is placed again
        submission.protocol = order.value("protocol", "2pc") == "3pc"
                                  ? concordat::Protocol::three_phase
                                  : concordat::Protocol::two_phase;
        submission.branches = {{service_.options().name, order.dump()}, {inventory_, goods.dump()}};
        submission.conflict_retries = 3; // two orders may want the same customer and the same goods

        const auto done = service_.client().submit(submission);
        const std::string& id = done ? done->xid : done.error().xid;
        if (!done) {
            // With effect none nothing was ordered. Otherwise the order may exist: look later.
            const bool nothing = done.error().effect == concordat::Effect::none;
            return example::answer(nothing ? 503 : 202, {{"order", id},
                                                         {"outcome", nothing ? "none" : "unknown"},
                                                         {"error", done.error().detail}});
        }
        if (done->outcome == concordat::Outcome::committed) {
            return example::answer(201, {{"order", id}, {"outcome", "committed"}});
        }
        return example::answer(409,
                               {{"order", id}, {"outcome", "aborted"}, {"reason", done->detail}});
    }

    HttpResponse get_order(const std::string& id) {
        return example::in_database(service_, [&](pqxx::work& transaction) {
            const auto rows = transaction.exec_params(
                "SELECT customer, sku, quantity, amount FROM customer_order"
                " WHERE id IN ($1, $1 || '.2', $1 || '.3', $1 || '.4')", // any of its runs
                id);
            if (rows.empty()) {
                return example::answer(404, {{"error", "no such order"}});
            }
            return example::answer(200, {{"order", id},
                                         {"customer", rows[0][0].as<std::string>()},
                                         {"sku", rows[0][1].as<std::string>()},
                                         {"quantity", rows[0][2].as<std::int64_t>()},
                                         {"amount", rows[0][3].as<std::int64_t>()}});
        });
    }

    HttpResponse get_balance(const std::string& customer) {
        return example::in_database(service_, [&](pqxx::work& transaction) {
            const auto rows = transaction.exec_params(
                "SELECT balance FROM customer_balance WHERE customer = $1", customer);
            if (rows.empty()) {
                return example::answer(404, {{"error", "no such customer"}});
            }
            return example::answer(
                200, {{"customer", customer}, {"balance", rows[0][0].as<std::int64_t>()}});
        });
    }

    HttpResponse put_balance(const std::string& customer, const HttpRequest& request) {
        const Json body = Json::parse(request.body, nullptr, false);
        if (!body.contains("balance")) {
            return example::answer(400, {{"error", "balance is missing"}});
        }
        const auto balance = example::whole_number(body["balance"]);
        return example::in_database(service_, [&](pqxx::work& transaction) {
            transaction.exec_params(
                "INSERT INTO customer_balance (customer, balance) VALUES ($1, $2) "
                "ON CONFLICT (customer) DO UPDATE SET balance = excluded.balance",
                customer, balance);
            return example::answer(200, {{"customer", customer}, {"balance", balance}});
        });
    }

    concordat::Service& service_;
    const std::string& inventory_;
};

} // namespace

int main(int argc, char** argv) {
    std::string inventory = "inventory";
    std::optional<OrderApi> api;
    concordat::Service service(
        {.name = "order",
         .tables = schema,
         .postgres = {.after_commit = concordat::outbox::wake},
         .server = {.service = example::routes(
                        [&api](const HttpRequest& request) { return (*api)(request); })},
         .client = {.reserve_retry_xids = true},
         .strict = true});
    api.emplace(service, inventory);
    service.work(place_order).setting("inventory", inventory, "participant that has the goods");
    return example::run(service, argc, argv);
}
