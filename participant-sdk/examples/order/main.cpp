// order-service: takes orders. Its share of a transaction creates the order and takes the payment
// from the customer's balance; the inventory service takes the goods. Both happen, or neither.
// The database gives the order its number, which the client gets as the result of that share.
// Each line becomes an event "order.placed" in the outbox: concordat-relay publishes it if and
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
#include "participant-sdk/examples/order/upgrade.hpp"

#include <concordat/outbox.hpp>

using concordat::HttpRequest;
using concordat::HttpResponse;
using concordat::Respond;
using concordat::Service;
using concordat::sql;
using example::answer;
using example::Json;
using example::Order;
using example::Receipt;

namespace {

constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS customer_balance (
    customer text PRIMARY KEY,
    balance  bigint NOT NULL CHECK (balance >= 0)
);
CREATE TABLE IF NOT EXISTS customer_order (
    id       text PRIMARY KEY,
    customer text NOT NULL REFERENCES customer_balance,
    amount   bigint NOT NULL CHECK (amount >= 0),
    number   bigint GENERATED ALWAYS AS IDENTITY (START 1001) UNIQUE
);
CREATE TABLE IF NOT EXISTS order_line (
    order_id text REFERENCES customer_order,
    line     integer,
    sku      text NOT NULL,
    quantity bigint NOT NULL CHECK (quantity > 0),
    PRIMARY KEY (order_id, line)
);)";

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
    const auto number = concordat::row_as<std::int64_t>(
        branch.run(sql("WITH paid AS (UPDATE customer_balance SET balance = balance - $3"
                       " WHERE customer = $2 AND balance >= $3 RETURNING customer) "
                       "INSERT INTO customer_order (id, customer, amount)"
                       " SELECT $1, customer, $3 FROM paid RETURNING number",
                       order.id, order.customer, order.amount)));
    if (!number) {
        return concordat::vote_no("out of money", "out_of_money");
    }
    for (int line = 0; const auto& [sku, quantity] : order.cart.lines) {
        ++line;
        branch.add(
            sql("INSERT INTO order_line VALUES ($1, $2, $3, $4)", order.id, line, sku, quantity));

        // The relay sees the event only after the commit. A customer's events stay in order,
        // because this transaction holds the lock on the customer's balance.
        const Json placed{{"order", order.id},
                          {"number", *number},
                          {"customer", order.customer},
                          {"line", line},
                          {"sku", sku},
                          {"quantity", quantity},
                          {"amount", line == 1 ? order.amount : 0}};
        const auto event = concordat::outbox::statement({.topic = "order",
                                                         .key = order.customer,
                                                         .payload = placed.dump(),
                                                         .type = "order.placed"});
        if (!event) {
            return concordat::vote_no(event.error().detail);
        }
        branch.add(*event);
    }
    return concordat::vote_yes(Receipt{*number});
}

// ------------------------------------------------------------------------------------ as a client

using Done = concordat::ClientResult<concordat::TransactionStatus>;

struct Placed {
    Order order;
    std::int64_t number = 0;
};

std::optional<Placed> find_order(Service& service, const std::string& id) {
    using std::int64_t, std::string;
    const auto rows = concordat::rows_as<int64_t, string, int64_t, string, int64_t>(
        service.query(sql("SELECT number, customer, amount, sku, quantity FROM customer_order"
                          " JOIN order_line ON order_id = id WHERE id = $1 ORDER BY line",
                          id)));
    std::optional<Placed> placed;
    for (const auto& [number, customer, amount, sku, quantity] : rows) {
        if (!placed) {
            placed = {{id, customer, {}, amount}, number};
        }
        placed->order.cart.lines.push_back({sku, quantity});
    }
    return placed;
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

HttpResponse committed(const std::string& id, std::int64_t number) {
    return answer(201, {{"order", id}, {"number", number}, {"outcome", "committed"}});
}

HttpResponse aborted(const std::string& id, const concordat::TransactionStatus& status) {
    Json body{{"order", id}, {"outcome", "aborted"}, {"reason", status.detail}};
    if (!status.code.empty()) {
        body["code"] = status.code;
    }
    if (!status.details.empty()) {
        body["details"] = Json::parse(status.details);
    }
    return answer(409, body);
}

HttpResponse key_reused() {
    return answer(422, {{"error", "this Idempotency-Key belongs to another order"}});
}

HttpResponse answer_to(Service& service, const Done& done, const Order& order, bool has_key) {
    const std::string& id = order.id;
    const bool is_committed = done && done->outcome == concordat::Outcome::committed;
    if (is_committed) {
        if (const auto receipt = concordat::result_of<Receipt>(*done, 0)) {
            return committed(id, receipt->number);
        }
    }
    // The table remembers an order for ever, and the coordinator only for a while. The primary key
    // aborts a second order, so only a failure or a missing result needs this query.
    if (const auto placed = has_key || is_committed ? find_order(service, id) : std::nullopt) {
        return placed->order == order ? committed(id, placed->number) : key_reused();
    }
    if (is_committed) { // the row may not be there yet
        return answer(202, {{"order", id}, {"outcome", "committed"}});
    }
    if (done) {
        return aborted(id, *done);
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
void submit(Service& service, concordat::Submission checkout, const Order& order, bool has_key,
            const Respond& respond) {
    service.client().submit_async(checkout, [=, &service](const Done& done) mutable {
        // The shop of 0.9.0 may have sent this order. It asked for no result: that is another body.
        if (!done && done.error().code == "xid-reused" && checkout.branches[0].result) {
            checkout.branches[0].result = false;
            submit(service, checkout, order, has_key, respond);
        } else {
            respond(answer_to(service, done, order, has_key));
        }
    });
}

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
    concordat::Submission checkout{
        .xid = concordat::Xid::of(order.id),
        .protocol = protocol,
        // Each branch has a service's name, and a struct as its payload.
        .branches = {concordat::branch(names.orders, order, {.result = true}),
                     concordat::branch(names.inventory, order.cart)},
        .timeout = timeout,
        // Another order may hold the same rows. But each attempt would get the whole timeout.
        .conflict_retries = timeout ? 0U : 3U,
    };
    submit(service, std::move(checkout), order, key.has_value(), respond);
}

// ----------------------------------------------------------------------------------- other routes

HttpResponse get_order(Service& service, const std::string& path) {
    const auto find = [&service](const std::string& id) { return find_order(service, id); };
    const auto placed = find(example::name_in(path, find));
    if (!placed) {
        return answer(404, {{"error", "no such order"}});
    }
    Json body = describe(placed->order);
    body["number"] = placed->number;
    return answer(200, body);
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
        .tables = std::string(schema) + example::upgrade_tables,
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
