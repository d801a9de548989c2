// A participant with XA on MySQL. Link concordat::service and concordat::mysql.
//
// Service keeps the URL of any database in `options.postgres`, and links libpq. A program that
// passes the resource to a Participant itself needs no library of PostgreSQL.

#include <concordat/mysql.hpp>
#include <concordat/service.hpp>

#include <nlohmann/json.hpp>

concordat::VoteCast take_goods(const concordat::MysqlBranch& branch) {
    const auto goods = nlohmann::json::parse(branch.payload());
    const auto quantity = goods.at("quantity").get<std::int64_t>();
    branch.require({"UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?",
                    {quantity, goods.at("sku").get<std::string>(), quantity}},
                   "out of stock");
    return concordat::vote_yes();
}

int main(int argc, char** argv) {
    const auto open = [](const concordat::ServiceOptions& options) {
        return concordat::MysqlResource::open(
            {.url = options.postgres.url, .password_file = options.postgres.password_file},
            take_goods);
    };
    return concordat::Service({.name = "inventory", .strict = true})
        .database("mysql", open)
        .run(argc, argv);
}
