// inventory-service: keeps stock. Its share of a transaction takes goods from the shelf, or votes
// no when there are not enough. In a saga it puts them back when a later step fails.
// The URL of its database chooses PostgreSQL (this file), or MySQL or MariaDB (on_mysql.cpp).
//
//   GET /stock/{sku}      PUT /stock/{sku} {"quantity"}

#include "participant-sdk/examples/example.hpp"
#include "participant-sdk/examples/inventory/shelves.hpp"

using concordat::HttpRequest;
using concordat::HttpResponse;
using example::Json;

namespace {

constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS stock (
    sku      text PRIMARY KEY,
    quantity bigint NOT NULL CHECK (quantity >= 0)
))";

concordat::VoteCast take_goods(concordat::PostgresBranch& branch) {
    const Json goods = Json::parse(branch.payload());
    branch.require({"UPDATE stock SET quantity = quantity - $2::bigint"
                    " WHERE sku = $1 AND quantity >= $2::bigint",
                    {goods.at("sku").get<std::string>(), goods.at("quantity").dump()}},
                   "out of stock");
    return concordat::vote_yes();
}

concordat::VoteCast put_goods_back(concordat::PostgresBranch& branch) {
    const Json goods = Json::parse(branch.payload());
    branch.add({"UPDATE stock SET quantity = quantity + $2::bigint WHERE sku = $1",
                {goods.at("sku").get<std::string>(), goods.at("quantity").dump()}});
    return concordat::vote_yes();
}

example::Shelves shelves_on_postgres(const concordat::Service& service) {
    const auto count = [&service](const std::string& sku) {
        return example::in_database(service, [&](pqxx::work& transaction) {
            const auto rows =
                transaction.exec_params("SELECT quantity FROM stock WHERE sku = $1", sku);
            return rows.empty() ? std::nullopt : std::optional(rows[0][0].as<std::int64_t>());
        });
    };
    const auto fill = [&service](const std::string& sku, std::int64_t quantity) {
        example::in_database(service, [&](pqxx::work& transaction) {
            return transaction.exec_params(
                "INSERT INTO stock (sku, quantity) VALUES ($1, $2) "
                "ON CONFLICT (sku) DO UPDATE SET quantity = excluded.quantity",
                sku, quantity);
        });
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
    const Json body = Json::parse(request.body, nullptr, false);
    if (!body.contains("quantity")) {
        return example::answer(400, {{"error", "quantity is missing"}});
    }
    const auto quantity = example::whole_number(body["quantity"]);
    shelves.fill(sku, quantity);
    return example::answer(200, {{"sku", sku}, {"quantity", quantity}});
}

} // namespace

int main(int argc, char** argv) {
    example::Shelves shelves;
    const auto route = [&shelves](const HttpRequest& request) {
        const auto sku = example::after(request.target, "/stock/");
        if (sku.empty()) {
            return example::answer(404, {{"error", "no such resource"}});
        }
        return request.method == "PUT" ? put_stock(shelves, sku, request) : get_stock(shelves, sku);
    };
    concordat::Service service({.name = "inventory",
                                .tables = schema,
                                .server = {.service = example::routes(route)},
                                .strict = true});
    service.work(take_goods, put_goods_back);
    shelves = shelves_on_postgres(service);
    example::offer_mysql(service, shelves);
    return example::run(service, argc, argv);
}
