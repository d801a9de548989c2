// inventory-service: keeps stock. Its share of a transaction takes goods from the shelf, or votes
// no when there are not enough. In a saga it puts them back when a later step fails.
// The URL of its database chooses PostgreSQL (this file), or MySQL or MariaDB (on_mysql.cpp).
//
//   GET /stock/{sku}      PUT /stock/{sku} {"quantity"}

#include "participant-sdk/examples/example.hpp"
#include "participant-sdk/examples/inventory/goods.hpp"
#include "participant-sdk/examples/inventory/shelves.hpp"

using concordat::HttpRequest;
using concordat::HttpResponse;
using concordat::sql;
using example::Cart;
using example::Json;

namespace {

constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS stock (
    sku      text PRIMARY KEY,
    quantity bigint NOT NULL CHECK (quantity >= 0)
))";

// The inventory's branch. The SDK begins its transaction, and commits it only if all services
// agree.
// A negative quantity is a delivery, with which one transaction moves goods between two
// inventories. So a client must check the quantities that its users send, as the order service
// does.
concordat::VoteCast take_goods(concordat::PostgresBranch& branch, const Cart& cart) {
    for (const auto& [sku, quantity] : cart.sorted()) {
        branch.require(
            sql("UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2", sku,
                quantity),
            concordat::vote_no("out of stock", "out_of_stock", Json{{"sku", sku}}));
    }
    return concordat::vote_yes();
}

// Only sagas need this function. Two-phase and three-phase commit roll the transaction back.
concordat::VoteCast put_goods_back(concordat::PostgresBranch& branch, const Cart& cart) {
    for (const auto& [sku, quantity] : cart.sorted()) {
        branch.add(sql("UPDATE stock SET quantity = quantity + $2 WHERE sku = $1", sku, quantity));
    }
    return concordat::vote_yes();
}

example::Shelves shelves_on_postgres(concordat::Service& service) {
    const auto count = [&service](const std::string& sku) {
        return concordat::row_as<std::int64_t>(
            service.query(sql("SELECT quantity FROM stock WHERE sku = $1", sku)));
    };
    const auto fill = [&service](const std::string& sku, std::int64_t quantity) {
        service.query(sql("INSERT INTO stock (sku, quantity) VALUES ($1, $2) "
                          "ON CONFLICT (sku) DO UPDATE SET quantity = excluded.quantity",
                          sku, quantity));
    };
    return {count, fill};
}

HttpResponse get_stock(const example::Shelves& shelves, const std::string& sku) {
    const auto quantity = shelves.count(sku);
    return quantity ? example::answer(200, {{"sku", sku}, {"quantity", *quantity}})
                    : example::answer(404, {{"error", "no such sku"}});
}

HttpResponse put_stock(const example::Shelves& shelves, const std::string& sku,
                       const HttpRequest& request) {
    const auto quantity = example::count_in(request, "quantity");
    shelves.fill(sku, quantity);
    return example::answer(200, {{"sku", sku}, {"quantity", quantity}});
}

} // namespace

int main(int argc, char** argv) {
    example::Shelves shelves;
    const auto route = [&shelves](const HttpRequest& request, const concordat::Respond& respond) {
        const auto sku = example::name_in(example::after(request.target, "/stock/"), shelves.count);
        if (sku.empty()) {
            respond(example::answer(404, {{"error", "no such resource"}}));
        } else if (request.method == "PUT") {
            respond(put_stock(shelves, sku, request));
        } else {
            respond(example::only_reads(request) ? get_stock(shelves, sku)
                                                 : example::wrong_method("GET, HEAD, PUT"));
        }
    };
    // After a conflict, the coordinator prepares this service before the order service. The shorter
    // lock timeout here ends a deadlock by aborting the transaction that locked in the other order.
    concordat::Service service({.name = "inventory",
                                .tables = schema,
                                .postgres = {.lock_timeout = std::chrono::seconds(2)},
                                .server = {.async_service = example::routes(route)}});
    service.work(concordat::typed(take_goods), concordat::typed(put_goods_back));
    shelves = shelves_on_postgres(service);
    example::offer_mysql(service, shelves);
    return example::run(service, argc, argv);
}
