// The order example with a handler that only queues statements, and with an undo. An order has one
// line, and gets no number. ../orders.py starts it on the example's database.
//
//   POST /orders {"customer", "sku", "quantity", "amount", "protocol": "saga"|"pivot"}
//
// With "pivot", the order is a held step and the goods are the pivot.

#include "participant-sdk/examples/example.hpp"
#include "participant-sdk/examples/order/order.hpp"

#include <concordat/outbox.hpp>

namespace {

using concordat::sql;
using example::Order;

concordat::Statement event(const Order& order, const char* type) {
    const std::string payload = describe(order).dump();
    return concordat::outbox::statement(
               {.topic = "order", .key = order.customer, .payload = payload, .type = type})
        .value();
}

concordat::VoteCast place_order(const concordat::PostgresBranch& branch, const Order& order) {
    const auto& [sku, quantity] = order.cart.lines.front();
    branch.require(sql("UPDATE customer_balance SET balance = balance - $2"
                       " WHERE customer = $1 AND balance >= $2",
                       order.customer, order.amount),
                   "out of money");
    branch.add(sql("INSERT INTO customer_order (id, customer, amount) VALUES ($1, $2, $3)",
                   order.id, order.customer, order.amount));
    branch.add(sql("INSERT INTO order_line VALUES ($1, 1, $2, $3)", order.id, sku, quantity));
    branch.add(event(order, "order.placed"));
    return concordat::vote_yes();
}

concordat::VoteCast cancel_order(const concordat::PostgresBranch& branch, const Order& order) {
    branch.add(sql("UPDATE customer_balance SET balance = balance + $2 WHERE customer = $1",
                   order.customer, order.amount));
    branch.add(sql("DELETE FROM order_line WHERE order_id = $1", order.id));
    branch.add(sql("DELETE FROM customer_order WHERE id = $1", order.id));
    branch.add(event(order, "order.cancelled"));
    return concordat::vote_yes();
}

void post_order(concordat::Service& service, const concordat::HttpRequest& request,
                const concordat::Respond& respond) {
    const auto body = example::Json::parse(request.body);
    auto order = body.get<Order>();
    order.id = example::uuid_v7();
    const bool holds = body.at("protocol") == "pivot";
    const auto undo = holds ? std::nullopt : std::optional(concordat::Compensation{});
    service.client().submit_async(
        {.xid = concordat::Xid::of(order.id),
         .wait_for = concordat::WaitFor::completion,
         .steps = {{.name = "order",
                    .participant = service.options().name,
                    .payload = example::Json(order).dump(),
                    .compensation = undo,
                    .hold = holds},
                   {.name = "goods",
                    .participant = "inventory",
                    .payload = example::Json(order.cart).dump(),
                    .compensation = undo,
                    .pivot = holds}}},
        [respond](const concordat::ClientResult<concordat::TransactionStatus>& done) {
            const int status = !done || !done->outcome                          ? 202
                               : done->outcome == concordat::Outcome::committed ? 201
                                                                                : 409;
            respond({.status = status});
        });
}

} // namespace

int main(int argc, char** argv) {
    concordat::Service service(
        {.name = "saga-order",
         .postgres = {.after_commit = concordat::outbox::wake},
         .server = {.async_service = example::routes([&](const auto& request, const auto& respond) {
                        post_order(service, request, respond);
                    })}});
    service.work(concordat::typed(place_order), concordat::typed(cancel_order));
    return example::run(service, argc, argv);
}
