#pragma once

// The random inputs of one terminal, by clauses 2.4.1 and 2.5.1 of TPC-C.

#include "tests/bench/tpcc/transactions.hpp"

#include <random>

namespace concordat::tpcc {

class Inputs {
public:
    Inputs(long home, long warehouses) : home_(home), warehouses_(warehouses) {}

    bool wants_new_order() { return uniform(1, 45 + 43) <= 45; }

    NewOrder new_order(const std::string& request) {
        NewOrder order{request, home_, uniform(1, 10), nurand(1023, 1, 3000), {}};
        for (long left = uniform(5, 15); left > 0; --left) {
            order.lines.push_back(
                {nurand(8191, 1, items), percent(1) ? remote() : home_, uniform(1, 10)});
        }
        if (percent(1)) {
            order.lines.back().item = items + 1;
        }
        return order;
    }

    Payment payment(const std::string& request) {
        const long district = uniform(1, 10);
        const bool is_remote = percent(15);
        const bool by_name = percent(60);
        return {.request = request,
                .warehouse = home_,
                .district = district,
                .customer_warehouse = is_remote ? remote() : home_,
                .customer_district = is_remote ? uniform(1, 10) : district,
                .by_name = by_name,
                .customer = by_name ? nurand(255, 0, 999) : nurand(1023, 1, 3000),
                .amount = uniform(100, 500'000)};
    }

private:
    static constexpr long items = 100'000;
    static constexpr long nurand_constant = 87;

    long uniform(long low, long high) { return std::uniform_int_distribution(low, high)(random_); }
    bool percent(long share) { return uniform(1, 100) <= share; }
    long nurand(long a, long low, long high) {
        return ((uniform(0, a) | uniform(low, high)) + nurand_constant) % (high - low + 1) + low;
    }
    long remote() {
        return warehouses_ == 1 ? home_ : (home_ + uniform(0, warehouses_ - 2)) % warehouses_ + 1;
    }

    long home_;
    long warehouses_;
    std::mt19937 random_{std::random_device{}()};
};

} // namespace concordat::tpcc
