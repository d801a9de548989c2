// A participant for two-phase commit and for sagas.

#include <concordat/service.hpp>
#include <concordat/typed.hpp>

struct Charge {
    std::string account;
    long amount = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Charge, account, amount)

concordat::VoteCast charge(const concordat::PostgresBranch& branch, const Charge& order) {
    branch.require(
        concordat::sql(
            "UPDATE wallet SET balance = balance - $2 WHERE account = $1 AND balance >= $2",
            order.account, order.amount),
        "out of money");
    return concordat::vote_yes(order); // the step's result: JSON, up to 16 KiB
}

concordat::VoteCast refund(const concordat::PostgresBranch& branch, const Charge& /*order*/,
                           const Charge& charged) {
    branch.add(concordat::sql("UPDATE wallet SET balance = balance + $2 WHERE account = $1",
                              charged.account, charged.amount));
    return concordat::vote_yes();
}

const auto tables = "CREATE TABLE IF NOT EXISTS wallet (account text PRIMARY KEY, balance bigint)";

int main(int argc, char** argv) {
    return concordat::Service({.name = "wallet", .tables = tables})
        .work(concordat::typed(charge), concordat::typed(refund))
        .run(argc, argv);
}
