#pragma once

// The payload of the inventory's branch. The order service sends it.

#include <concordat/typed.hpp>

#include <algorithm>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

namespace example {

struct Goods {
    std::string sku;
    std::int64_t quantity = 0;

    bool operator==(const Goods&) const = default;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Goods, sku, quantity)

/// In JSON it is {"lines": [{"sku", "quantity"}, …]}, or {"sku", "quantity"} for a single line.
struct Cart {
    std::vector<Goods> lines;

    bool operator==(const Cart&) const = default;

    /// If all carts lock their rows in this order, no two of them can deadlock.
    [[nodiscard]] std::vector<Goods> sorted() const {
        std::vector<Goods> all = lines;
        std::ranges::sort(all, {}, &Goods::sku);
        return all;
    }
};

inline void to_json(nlohmann::json& json, const Cart& cart) {
    json = cart.lines.size() == 1 ? nlohmann::json(cart.lines[0])
                                  : nlohmann::json{{"lines", cart.lines}};
}

inline void from_json(const nlohmann::json& json, Cart& cart) {
    if (!json.contains("lines")) {
        cart.lines = {json.get<Goods>()};
        return;
    }
    const nlohmann::json& lines = json["lines"];
    if (!lines.is_array() || lines.empty() || lines.size() > 100 || json.contains("sku")) {
        throw std::invalid_argument("a cart has either a sku, or a list of 1 to 100 lines");
    }
    cart.lines.clear();
    for (const nlohmann::json& line : lines) {
        if (!line.at("sku").is_string() || !line.at("quantity").is_number()) {
            throw std::invalid_argument(
                "each line needs a sku as text, and a quantity as a number");
        }
        // get() would take 1.9 for 1.
        const nlohmann::json goods{{"sku", line["sku"]}, {"quantity", line["quantity"]}};
        cart.lines.push_back(concordat::parse_as<Goods>(goods.dump()));
    }
}

} // namespace example
