#pragma once

// An order, as a request's body and as the payload of the order service's branch.

#include "participant-sdk/examples/inventory/goods.hpp"

namespace example {

struct Order {
    /// It is in the payload, because each attempt after a conflict has an xid of its own. A client
    /// that submits the transaction itself may leave it out.
    std::string id;
    std::string customer;
    Cart cart; ///< in JSON its fields stand beside the others
    std::int64_t amount = 0;

    bool operator==(const Order&) const = default;
};

/// Answers call the id "order".
[[nodiscard]] inline nlohmann::json describe(const Order& order, const char* id = "order") {
    nlohmann::json json = order.cart;
    json[id] = order.id;
    json["customer"] = order.customer;
    json["amount"] = order.amount;
    return json;
}

inline void to_json(nlohmann::json& json, const Order& order) {
    json = describe(order, "order_id");
}

inline void from_json(const nlohmann::json& json, Order& order) {
    json.at("customer").get_to(order.customer);
    json.get_to(order.cart);
    json.at("amount").get_to(order.amount);
    if (const auto id = json.find("order_id"); id != json.end() && id->is_string()) {
        id->get_to(order.id);
    }
}

/// The result of that branch.
struct Receipt {
    std::int64_t number = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Receipt, number)

} // namespace example
