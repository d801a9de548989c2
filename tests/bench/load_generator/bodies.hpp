// The xids and bodies of the transactions that the driver submits.
//
// Threading: next() from any thread.
#pragma once

#include "tests/bench/load_generator/options.hpp"

#include <atomic>
#include <cstddef>
#include <string>
#include <vector>

namespace concordat::bench {

class Bodies {
public:
    explicit Bodies(const Options& options);
    [[nodiscard]] std::string next();

private:
    std::vector<std::string> pieces_; // a number goes between two of them
    const std::size_t rows_;
    std::atomic<std::size_t> row_{0};
};

// Real clients name their transactions, which costs the participants more than the leader's own
// xids do. Like UUIDs, these are scattered over the databases' indexes.
[[nodiscard]] std::string random_xid();

} // namespace concordat::bench
