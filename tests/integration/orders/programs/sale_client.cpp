// sale_client ORDER NODE…: places one order as docs/guides/hot-rows.md advises, and prints its
// outcome and the reason. ORDER is the payload of the example's order service, with its order_id.

#include "participant-sdk/examples/order/order.hpp"

#include <concordat/client.hpp>

#include <iostream>
#include <span>

namespace {

using concordat::payload_of;
using example::Order;

concordat::Submission sale_of(const Order& order) {
    return {
        .xid = concordat::Xid::of(order.id),
        .conflict_retries = 3,
        .steps = {
            {.name = "order", .participant = "order", .payload = payload_of(order), .hold = true},
            {.name = "goods",
             .participant = "inventory",
             .payload = payload_of(order.cart),
             .pivot = true}}};
}

} // namespace

int main(int argc, char** argv) try {
    const std::span words(argv, static_cast<std::size_t>(argc));
    if (words.size() < 3) {
        throw std::invalid_argument("usage: sale_client ORDER NODE…");
    }
    concordat::Client client(
        {.coordinators = {words.begin() + 2, words.end()}, .reserve_retry_xids = true});
    const auto done = client.submit(sale_of(concordat::parse_as<Order>(words[1])));
    if (!done || !done->outcome) {
        throw std::runtime_error(done ? done->state : done.error().detail);
    }
    std::cout << name_of(*done->outcome) << ' ' << done->detail << '\n';
    return 0;
} catch (const std::exception& error) {
    std::cerr << "sale_client: " << error.what() << '\n';
    return 1;
}
