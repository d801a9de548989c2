// order-service: takes orders. Its share of a transaction creates the order and takes the payment
// from the customer's balance; the inventory service takes the goods. Both happen, or neither.
// With them goes the event "order.placed", through the outbox: concordat-relay publishes it if and
// only if the transaction commits. The shipping service beside this one consumes it.
//
//   POST /orders {"customer", "sku", "quantity", "amount", "protocol"?: "2pc"|"3pc"}
//        With the header Idempotency-Key, a caller can retry without ordering twice.
//   GET  /orders/{id}
//   GET  /balances/{customer}      PUT /balances/{customer} {"balance"}

#include "participant-sdk/examples/example.hpp"
#include "participant-sdk/examples/inventory/goods.hpp"

#include <concordat/outbox.hpp>

using concordat::HttpRequest;
using concordat::HttpResponse;
using concordat::Service;
using concordat::sql;
using example::answer;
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

struct Order {
    std::string customer;
    std::string sku;
    std::int64_t quantity = 0;
    std::int64_t amount = 0;

    bool operator==(const Order&) const = default;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Order, customer, sku, quantity, amount)

Json with_id(const Order& order, const std::string& id, const char* field = "order") {
    Json json = order;
    json[field] = id;
    return json;
}

// ------------------------------------------------------------------------------ as a participant

// The SDK begins this branch's transaction, and commits it only if all services agree. After a no
// or an exception, nothing of it remains.
concordat::VoteCast place_order(concordat::PostgresBranch& branch, const Order& order) {
    // The id is in the payload, because each attempt after a conflict has an xid of its own.
    // Clients that submit the transaction themselves may leave it out.
    const auto id = Json::parse(branch.payload()).value("order_id", branch.key().xid.value());
    branch.require(sql("UPDATE customer_balance SET balance = balance - $2"
                       " WHERE customer = $1 AND balance >= $2",
                       order.customer, order.amount),
                   "out of money");
    branch.add(sql("INSERT INTO customer_order (id, customer, sku, quantity, amount) "
                   "VALUES ($1, $2, $3, $4, $5)",
                   id, order.customer, order.sku, order.quantity, order.amount));

    // The relay sees the event only after the commit. A customer's events stay in order, because
    // this transaction holds the lock on the customer's balance.
    const auto event = concordat::outbox::statement({.topic = "order",
                                                     .key = order.customer,
                                                     .payload = with_id(order, id).dump(),
                                                     .type = "order.placed"});
    if (!event) {
        return concordat::vote_no(event.error().detail);
    }
    branch.add(*event);
    return concordat::vote_yes();
}

// ------------------------------------------------------------------------------------ as a client

std::optional<Order> find_order(Service& service, const std::string& id) {
    const auto found =
        service.query(sql("SELECT to_json(o) FROM customer_order o WHERE id = $1", id));
    if (found.rows.empty()) {
        return std::nullopt;
    }
    return concordat::parse_as<Order>(found.rows[0][0].value_or(""));
}

// The same key gives the same xid, which the coordinator runs only once. The prefix keeps callers
// from choosing the xid of some other kind of transaction.
concordat::Xid xid_for(std::string key) {
    if (key.size() > 2 && key.starts_with('"') && key.ends_with('"')) {
        key = key.substr(1, key.size() - 2); // the header's specification asks for quotes
    }
    const auto xid = concordat::Xid::parse("order-" + key);
    if (!xid || key.empty() || key.size() > 50 || key.contains('.')) {
        throw std::invalid_argument("an Idempotency-Key has 1 to 50 letters, digits, - and _");
    }
    return *xid;
}

HttpResponse post_order(Service& service, const std::string& inventory,
                        const HttpRequest& request) {
    const auto order = concordat::parse_as<Order>(request.body);
    if (order.quantity < 1 || order.amount < 0) {
        return answer(400, {{"error", "quantity or amount is too small"}});
    }
    const std::string protocol = Json::parse(request.body).value("protocol", "2pc");
    if (protocol != "2pc" && protocol != "2PC" && protocol != "3pc" && protocol != "3PC") {
        return answer(400, {{"error", "the protocol must be 2pc or 3pc"}});
    }
    const auto key = request.header("Idempotency-Key");
    const auto xid = key ? xid_for(*key) : concordat::Xid::random();
    const std::string& id = xid.value();
    const auto committed = [&] { return answer(201, {{"order", id}, {"outcome", "committed"}}); };
    const auto key_reused = [] {
        return answer(422, {{"error", "this Idempotency-Key belongs to another order"}});
    };
    // The table remembers an order for ever, and the coordinator only for a while.
    if (const auto earlier = key ? find_order(service, id) : std::nullopt) {
        return *earlier == order ? committed() : key_reused();
    }

    const auto done = service.client().submit({
        .xid = xid,
        .protocol =
            protocol[0] == '3' ? concordat::Protocol::three_phase : concordat::Protocol::two_phase,
        .branches = {concordat::branch(service.options().name, with_id(order, id, "order_id")),
                     concordat::branch(inventory, example::Goods{order.sku, order.quantity})},
        .conflict_retries = 3, // two orders may want the same customer and the same goods
    });
    if (done && done->outcome == concordat::Outcome::committed) {
        return committed();
    }
    if (done) {
        return answer(409, {{"order", id}, {"outcome", "aborted"}, {"reason", done->detail}});
    }
    if (done.error().code == "xid-reused") {
        return key_reused();
    }
    // The order may still commit, so the caller must retry with the same key, or look it up later.
    // Even if this request had no effect, an earlier one with the same key may have had one.
    const bool had_no_effect = done.error().effect == concordat::Effect::none;
    return answer(had_no_effect ? 503 : 202,
                  {{"order", id},
                   {"outcome", had_no_effect && !key ? "none" : "unknown"},
                   {"error", done.error().detail}});
}

// ----------------------------------------------------------------------------------- other routes

HttpResponse get_order(Service& service, const std::string& id) {
    const auto order = find_order(service, id);
    return order ? answer(200, with_id(*order, id)) : answer(404, {{"error", "no such order"}});
}

HttpResponse get_balance(Service& service, const std::string& customer) {
    const auto balance = example::number_in(
        service.query(sql("SELECT balance FROM customer_balance WHERE customer = $1", customer)));
    return balance ? answer(200, {{"customer", customer}, {"balance", *balance}})
                   : answer(404, {{"error", "no such customer"}});
}

HttpResponse put_balance(Service& service, const std::string& customer,
                         const HttpRequest& request) {
    const auto balance = example::count_in(request, "balance");
    service.query(sql("INSERT INTO customer_balance (customer, balance) VALUES ($1, $2) "
                      "ON CONFLICT (customer) DO UPDATE SET balance = excluded.balance",
                      customer, balance));
    return answer(200, {{"customer", customer}, {"balance", balance}});
}

HttpResponse route(Service& service, const std::string& inventory, const HttpRequest& request) {
    if (request.method == "POST" && request.target == "/orders") {
        return post_order(service, inventory, request);
    }
    if (const auto id = example::after(request.target, "/orders/"); !id.empty()) {
        return get_order(service, id);
    }
    if (const auto customer = example::after(request.target, "/balances/"); !customer.empty()) {
        return request.method == "PUT" ? put_balance(service, customer, request)
                                       : get_balance(service, customer);
    }
    return answer(404, {{"error", "no such resource"}});
}

} // namespace

int main(int argc, char** argv) {
    std::string inventory = "inventory";
    Service service({
        .name = "order",
        .tables = schema,
        .postgres = {.after_commit = concordat::outbox::wake},
        .server = {.service = example::routes([&](const HttpRequest& request) {
                       return route(service, inventory, request);
                   }),
                   .max_queue_time = std::chrono::seconds(20)},
        .strict = true,
    });
    service.work(concordat::typed(place_order));
    service.setting("inventory", inventory, "participant that has the goods");
    return example::run(service, argc, argv);
}
