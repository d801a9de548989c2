// order-service: takes orders. Its share of a transaction creates the order and takes the payment
// from the customer's balance; the inventory service takes the goods. Both happen, or neither.
// With them goes the event "order.placed", through the outbox: concordat-relay publishes it if and
// only if the transaction commits. The shipping service beside this one consumes it.
//
//   POST /orders {"customer", "sku", "quantity", "amount", "protocol"?: "2pc"|"3pc"}
//        For a cart, "lines": [{"sku", "quantity"}, …] replaces "sku" and "quantity".
//        With the header Idempotency-Key, a caller can retry without ordering twice.
//        Without a key, "Prefer: wait=5" aborts an order that is undecided after five seconds.
//   GET  /orders/{id}
//   GET  /balances/{customer}      PUT /balances/{customer} {"balance"}

#include "participant-sdk/examples/example.hpp"
#include "participant-sdk/examples/order/order.hpp"

#include <concordat/outbox.hpp>

using concordat::HttpRequest;
using concordat::HttpResponse;
using concordat::Respond;
using concordat::Service;
using concordat::sql;
using example::answer;
using example::Json;
using example::Order;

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

// The two services, as the coordinator knows them.
struct Names {
    std::string orders;
    std::string inventory;
};

// ------------------------------------------------------------------------------ as a participant

// The SDK begins this branch's transaction, and commits it only if all services agree. After a no
// or an exception, nothing of it remains.
concordat::VoteCast place_order(concordat::PostgresBranch& branch, Order order) {
    if (order.id.empty()) {
        order.id = branch.key().xid.value();
    }
    branch.require(sql("UPDATE customer_balance SET balance = balance - $2"
                       " WHERE customer = $1 AND balance >= $2",
                       order.customer, order.amount),
                   "out of money");
    for (const Order& entry : entries_of(order)) {
        const auto& [sku, quantity] = entry.cart.lines.front();
        branch.add(sql("INSERT INTO customer_order (id, customer, sku, quantity, amount) "
                       "VALUES ($1, $2, $3, $4, $5)",
                       entry.id, entry.customer, sku, quantity, entry.amount));

        // The relay sees the event only after the commit. A customer's events stay in order,
        // because this transaction holds the lock on the customer's balance.
        const auto event = concordat::outbox::statement({.topic = "order",
                                                         .key = order.customer,
                                                         .payload = describe(entry).dump(),
                                                         .type = "order.placed"});
        if (!event) {
            return concordat::vote_no(event.error().detail);
        }
        branch.add(*event);
    }
    return concordat::vote_yes();
}

// ------------------------------------------------------------------------------------ as a client

std::optional<Order> find_order(Service& service, const std::string& id) {
    if (service.query(sql("SELECT FROM customer_order WHERE id = $1", id)).rows.empty()) {
        return std::nullopt; // nearly every key is new, and this is the cheapest way to see it
    }
    const auto entries =
        concordat::rows_as<std::string, std::string, std::int64_t, std::int64_t>(service.query(
            sql("WITH RECURSIVE entry AS (SELECT 1 AS line, customer, sku, quantity, amount "
                "FROM customer_order WHERE id = $1 UNION ALL SELECT line + 1, o.* FROM entry, "
                "LATERAL (SELECT customer, sku, quantity, amount FROM customer_order "
                "WHERE id = $1 || ':' || entry.line + 1 AND customer = entry.customer "
                "AND amount = 0 LIMIT 1) o) "
                "SELECT customer, sku, quantity, amount FROM entry ORDER BY line",
                id)));
    Order order{.id = id, .customer = {}, .cart = {}};
    for (const auto& [customer, sku, quantity, amount] : entries) {
        order.customer = customer;
        order.cart.lines.push_back({sku, quantity});
        order.amount += amount;
    }
    return entries.empty() ? std::nullopt : std::optional(order);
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

concordat::Protocol protocol_of(const Json& body) {
    const std::string name = body.value("protocol", "2pc");
    if (name != "2pc" && name != "2PC" && name != "3pc" && name != "3PC") {
        throw std::invalid_argument("the protocol must be 2pc or 3pc");
    }
    return name[0] == '3' ? concordat::Protocol::three_phase : concordat::Protocol::two_phase;
}

// An order goes on when its caller leaves. If it had more time than the caller waits, a backlog
// would keep the services busy with orders whose callers have given up and ordered again.
std::optional<std::chrono::milliseconds> time_allowed_by(const HttpRequest& request) {
    const std::string preferences{request.header("Prefer").value_or("")};
    const std::size_t wait = preferences.find("wait=");
    if (wait == std::string::npos) {
        return std::nullopt;
    }
    unsigned seconds = 0;
    std::from_chars(&preferences[wait + 5], preferences.data() + preferences.size(), seconds);
    if (seconds == 0) {
        throw std::invalid_argument("Prefer needs whole seconds from 1, such as wait=5");
    }
    return std::chrono::seconds(std::min(seconds, 30U));
}

HttpResponse committed(const std::string& id) {
    return answer(201, {{"order", id}, {"outcome", "committed"}});
}

HttpResponse key_reused() {
    return answer(422, {{"error", "this Idempotency-Key belongs to another order"}});
}

HttpResponse answer_to(const concordat::ClientResult<concordat::TransactionStatus>& done,
                       const std::string& id, bool has_key) {
    if (done && done->outcome == concordat::Outcome::committed) {
        return committed(id);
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
                   {"outcome", had_no_effect && !has_key ? "none" : "unknown"},
                   {"error", done.error().detail}});
}

// It returns when the order is on its way, so a waiting order holds no thread.
void post_order(Service& service, const Names& names, const HttpRequest& request,
                const Respond& respond) {
    auto order = concordat::parse_as<Order>(request.body);
    const auto key = request.header("Idempotency-Key");
    order.id = key ? xid_for(*key).value() : example::uuid_v7();
    const auto is_too_small = [](const example::Goods& line) { return line.quantity < 1; };
    if (std::ranges::any_of(order.cart.lines, is_too_small) || order.amount < 0) {
        throw std::invalid_argument("quantity or amount is too small");
    }
    const concordat::Protocol protocol = protocol_of(Json::parse(request.body));
    // A caller with a key comes back for the outcome, and its retry must have the same timeout.
    const auto timeout = key ? std::nullopt : time_allowed_by(request);
    // The table remembers an order for ever, and the coordinator only for a while.
    if (const auto earlier = key ? find_order(service, order.id) : std::nullopt) {
        respond(*earlier == order ? committed(order.id) : key_reused());
        return;
    }

    const bool has_key = key.has_value();
    service.client().submit_async(
        {
            .xid = concordat::Xid::of(order.id),
            .protocol = protocol,
            // Each branch has a service's name, and a struct as its payload.
            .branches = {concordat::branch(names.orders, order),
                         concordat::branch(names.inventory, order.cart)},
            .timeout = timeout,
            // Another order may hold the same rows. But each attempt would get the whole timeout.
            .conflict_retries = timeout ? 0U : 3U,
        },
        [=](const concordat::ClientResult<concordat::TransactionStatus>& done) {
            respond(answer_to(done, order.id, has_key));
        });
}

// ----------------------------------------------------------------------------------- other routes

HttpResponse get_order(Service& service, const std::string& path) {
    const auto find = [&service](const std::string& id) { return find_order(service, id); };
    const auto order = find(example::name_in(path, find));
    return order ? answer(200, describe(*order)) : answer(404, {{"error", "no such order"}});
}

std::optional<std::int64_t> balance_of(Service& service, const std::string& customer) {
    return concordat::row_as<std::int64_t>(
        service.query(sql("SELECT balance FROM customer_balance WHERE customer = $1", customer)));
}

HttpResponse get_balance(Service& service, const std::string& customer) {
    const auto balance = balance_of(service, customer);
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

HttpResponse serve_balance(Service& service, const std::string& path, const HttpRequest& request) {
    const auto customer = example::name_in(path, std::bind_front(balance_of, std::ref(service)));
    if (request.method == "PUT") {
        return put_balance(service, customer, request);
    }
    return example::only_reads(request) ? get_balance(service, customer)
                                        : example::wrong_method("GET, HEAD, PUT");
}

void route(Service& service, const Names& names, const HttpRequest& request,
           const Respond& respond) {
    if (request.method == "POST" && request.target == "/orders") {
        post_order(service, names, request, respond);
    } else if (request.target == "/orders") {
        respond(example::wrong_method("POST"));
    } else if (const auto id = example::after(request.target, "/orders/"); !id.empty()) {
        respond(example::only_reads(request) ? get_order(service, id)
                                             : example::wrong_method("GET, HEAD"));
    } else if (const auto name = example::after(request.target, "/balances/"); !name.empty()) {
        respond(serve_balance(service, name, request));
    } else {
        respond(answer(404, {{"error", "no such resource"}}));
    }
}

} // namespace

int main(int argc, char** argv) {
    std::string inventory = "inventory";
    Service service({
        .name = "order",
        .tables = schema,
        .postgres = {.after_commit = concordat::outbox::wake},
        .server = {.max_queue_time = std::chrono::seconds(20),
                   .async_service =
                       example::routes([&](const HttpRequest& request, const Respond& respond) {
                           route(service, {service.options().name, inventory}, request, respond);
                       })},
        // Three conflicts of 5 s may come before an attempt that times out after 30 s.
        .client = {.deadline = std::chrono::seconds(55)},
    });
    service.work(concordat::typed(place_order));
    service.setting("inventory", inventory, "participant that has the goods");
    return example::run(service, argc, argv);
}
