// The inventory on MySQL and MariaDB. With mysql:// its branches are XA transactions. With
// mariadb:// they are reservations: the goods leave the shelf at the vote, and an abort puts them
// back.
//
// If the environment variable INVENTORY_TOPIC names a topic, it publishes changes of the stock.

#include "participant-sdk/examples/inventory/goods.hpp"
#include "participant-sdk/examples/inventory/shelves.hpp"

#include <concordat/mysql.hpp>
#include <concordat/mysql_outbox.hpp>
#include <concordat/typed.hpp>

#include <nlohmann/json.hpp>

#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <utility>

namespace example {
namespace {

using Opened = std::expected<std::shared_ptr<concordat::Resource>, concordat::NotDone>;

// A varchar with the default collation would take "Lamp" for "lamp".
constexpr const char* stock_table = R"(
CREATE TABLE IF NOT EXISTS stock (
    sku      varbinary(255) PRIMARY KEY,
    quantity bigint NOT NULL CHECK (quantity >= 0)
) ENGINE = InnoDB)";

std::vector<Goods> goods_of(const concordat::MysqlBranch& branch) {
    auto goods = concordat::parse_as<Cart>(branch.payload()).sorted();
    if (std::ranges::any_of(goods, [](const Goods& line) { return line.quantity < 0; })) {
        throw std::invalid_argument("the quantity must not be negative");
    }
    return goods;
}

concordat::VoteCast take_from_shelf(const concordat::MysqlBranch& branch) {
    for (const auto& [sku, quantity] : goods_of(branch)) {
        branch.require(
            {"UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?",
             {quantity, sku, quantity}},
            concordat::vote_no("out of stock", "out_of_stock", nlohmann::json{{"sku", sku}}));
    }
    return concordat::vote_yes();
}

concordat::VoteCast put_on_shelf(const concordat::MysqlBranch& branch) {
    for (const auto& [sku, quantity] : goods_of(branch)) {
        branch.add({"UPDATE stock SET quantity = quantity + ? WHERE sku = ?", {quantity, sku}});
    }
    return concordat::vote_yes();
}

// The caller has locked the row of the goods, so the events of one sku stay in order.
void announce(auto& transaction, const std::string& topic, const char* type, const Goods& goods) {
    if (topic.empty()) {
        return;
    }
    const nlohmann::json body{{"sku", goods.sku}, {"quantity", goods.quantity}, {"type", type}};
    const auto event = concordat::outbox::publish(
        transaction, {.topic = topic, .key = goods.sku, .payload = body.dump(), .type = type});
    if (!event) {
        throw std::invalid_argument(event.error().detail);
    }
}

concordat::MysqlWork announced(concordat::MysqlWork work, std::string topic, const char* type) {
    return
        [work = std::move(work), topic = std::move(topic), type](concordat::MysqlBranch& branch) {
            concordat::VoteCast vote = work(branch);
            for (const Goods& goods : goods_of(branch)) {
                announce(branch, topic, type, goods);
            }
            return vote;
        };
}

concordat::VoteCast lock_shelf(const concordat::MysqlBranch& branch) {
    for (const Goods& goods : goods_of(branch)) {
        branch.add({"SELECT 1 FROM stock WHERE sku = ? FOR UPDATE", {goods.sku}});
    }
    return concordat::vote_yes();
}

Shelves shelves_on(const std::shared_ptr<concordat::MysqlDatabase>& database,
                   const std::string& topic) {
    const auto run = [database](const concordat::MysqlStatement& statement) {
        auto result = database->run(statement);
        if (!result) {
            throw std::runtime_error(result.error().detail);
        }
        return std::move(result->rows);
    };
    const auto count = [run](const std::string& sku) -> std::optional<std::int64_t> {
        const auto rows = run({"SELECT quantity FROM stock WHERE sku = ?", {sku}});
        return rows.empty() ? std::nullopt : std::optional(std::stoll(rows[0][0].value_or("0")));
    };
    const auto fill = [database, topic](const std::string& sku, std::int64_t quantity) {
        const auto done = database->transaction([&](concordat::MysqlTransaction& transaction) {
            transaction.add({"INSERT INTO stock VALUES (?, ?) ON DUPLICATE KEY UPDATE quantity = ?",
                             {sku, quantity, quantity}});
            announce(transaction, topic, "stock.counted", {sku, quantity});
        });
        if (!done) {
            throw std::runtime_error(done.error().detail);
        }
    };
    return {count, fill};
}

Opened open_stock(const concordat::ServiceOptions& service, Shelves& shelves) {
    const auto lock_timeout =
        std::chrono::ceil<std::chrono::seconds>(service.postgres.lock_timeout);
    const concordat::MysqlOptions options{.url = service.postgres.url,
                                          .password_file = service.postgres.password_file,
                                          .max_connections = service.postgres.max_connections,
                                          .lock_timeout = lock_timeout,
                                          .outcome_retention = service.postgres.outcome_retention};
    const auto database = std::make_shared<concordat::MysqlDatabase>(options);
    // DDL may wait for prepared branches, which only the running service can end.
    if (!database->run({"SELECT 1 FROM stock LIMIT 0"})) {
        if (const auto made = database->run({stock_table}); !made) {
            return std::unexpected(made.error());
        }
    }
    const char* const variable = std::getenv("INVENTORY_TOPIC");
    const std::string topic = variable == nullptr ? "" : variable;
    shelves = shelves_on(database, topic);
    const auto undo = announced(put_on_shelf, topic, "stock.returned");
    if (options.url.starts_with("mysql:")) {
        return concordat::MysqlResource::open(
            options, announced(take_from_shelf, topic, "stock.taken"), undo);
    }
    concordat::MysqlReservationWork work{
        .reserve = take_from_shelf, .release = put_on_shelf, .undo = undo};
    if (!topic.empty()) { // a reservation commits before the decision, so its event must wait
        work.confirm = announced(lock_shelf, topic, "stock.taken");
    }
    return concordat::MysqlReservationResource::open(options, std::move(work));
}

} // namespace

void offer_mysql(concordat::Service& service, Shelves& shelves) {
    const auto open = [&shelves](const concordat::ServiceOptions& options) {
        return open_stock(options, shelves);
    };
    service.database("mysql", open).database("mariadb", open);
}

} // namespace example
