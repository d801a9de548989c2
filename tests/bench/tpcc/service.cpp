// Both services of the workload. Each process registers all handlers, and its --name and its
// database decide which of them are used.
//
//   service     operations                   routes
//   inventory   take                         POST /prices
//   orders      enter, enter-with-receipt    POST /payments, POST /receipt

#include "tests/bench/tpcc/transactions.hpp"

#include <concordat/service.hpp>
#include <concordat/typed_rows.hpp>

namespace concordat::tpcc {
namespace {

VoteCast take(PostgresBranch& branch, const NewOrder& order) {
    take_stock(branch, order);
    return vote_yes();
}

VoteCast enter(PostgresBranch& branch, const NewOrder& order) {
    enter_order(branch, order);
    return vote_yes();
}

/// Only the step of a saga can return a result.
VoteCast enter_with_receipt(PostgresBranch& branch, const NewOrder& order) {
    enter_order(branch, order);
    return vote_yes(rows_as<Json>(branch.run(receipt_query(order.request))).at(0));
}

HttpResponse answer_with(Service& service, const Statement& query) {
    const auto found = row_as<std::string>(service.query(query));
    return {.status = found ? 200 : 404, .body = found.value_or("")};
}

HttpResponse post_payment(Service& service, const Payment& payment) {
    const auto done = service.local_transaction([&](PostgresBranch& branch) {
        pay(branch, payment);
        return vote_yes();
    });
    if (!done) {
        return {.status = done.error().kind == TransactionError::Kind::unknown ? 500 : 409};
    }
    return answer_with(service, receipt_query(payment.request));
}

HttpResponse route(Service& service, const HttpRequest& request) {
    if (request.target == "/payments") {
        return post_payment(service, parse_as<Payment>(request.body));
    }
    if (request.target == "/prices") {
        return answer_with(service, price_query(request.body));
    }
    if (request.target == "/receipt") {
        return answer_with(service, receipt_query(request.body));
    }
    return {.status = 404};
}

} // namespace
} // namespace concordat::tpcc

int main(int argc, char** argv) {
    using namespace concordat;
    Service service(
        {.server = {.service = [&](const HttpRequest& one) { return tpcc::route(service, one); }}});
    service.operation("take", typed(tpcc::take))
        .operation("enter", typed(tpcc::enter))
        .operation("enter-with-receipt", typed(tpcc::enter_with_receipt));
    return service.run(argc, argv);
}
