#pragma once

// The payload of the inventory's branch. The order service sends it.

#include <nlohmann/json.hpp>

#include <cstdint>
#include <string>

namespace example {

struct Goods {
    std::string sku;
    std::int64_t quantity = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Goods, sku, quantity)

} // namespace example
