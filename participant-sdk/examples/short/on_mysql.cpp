// A participant with XA on MySQL. Link concordat::service and concordat::mysql.
//
// Service keeps the URL of any database in `options.postgres`, and links libpq. A program that
// passes the resource to a Participant itself needs no library of PostgreSQL.

#include <concordat/mysql.hpp>
#include <concordat/service.hpp>
#include <concordat/typed.hpp>

struct Goods {
    std::string sku;
    long quantity = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Goods, sku, quantity)

concordat::VoteCast take_goods(const concordat::MysqlBranch& branch) {
    const auto goods = concordat::parse_as<Goods>(branch.payload());
    if (goods.quantity < 1) {
        return concordat::vote_no("the quantity must be positive");
    }
    branch.require({"UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?",
                    {goods.quantity, goods.sku, goods.quantity}},
                   "out of stock");
    return concordat::vote_yes();
}

int main(int argc, char** argv) {
    const auto open = [](const concordat::ServiceOptions& options) {
        return concordat::MysqlResource::open(
            {.url = options.postgres.url, .password_file = options.postgres.password_file},
            take_goods);
    };
    return concordat::Service({.name = "inventory"}).database("mysql", open).run(argc, argv);
}
