// The inventory example as a reservation. It takes the goods at once and puts them back after an
// abort, so a committed order changes the article's row only once.

#include "participant-sdk/examples/inventory/goods.hpp"

#include <concordat/service.hpp>

namespace {

using concordat::sql;

concordat::VoteCast reserve(const concordat::PostgresBranch& branch, const example::Goods& goods) {
    branch.require(
        sql("UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2",
            goods.sku, goods.quantity),
        "out of stock");
    return concordat::vote_yes();
}

void release(const concordat::PostgresBranch& branch) {
    const auto goods = concordat::parse_as<example::Goods>(branch.payload());
    branch.add(
        sql("UPDATE stock SET quantity = quantity + $2 WHERE sku = $1", goods.sku, goods.quantity));
}

} // namespace

int main(int argc, char** argv) {
    return concordat::Service({.name = "inventory"})
        .reserve({.reserve = concordat::typed(reserve),
                  .confirm = [](concordat::PostgresBranch&) {},
                  .release = release})
        .run(argc, argv);
}
