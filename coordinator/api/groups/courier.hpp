#pragma once

// Takes a request to a group of the list, with its caller's credentials. Api::forward() carries it
// to another group, as it does to the own leader.
//
// The field Concordat-Group names the group, and the list by which the sender has chosen it. A node
// with another name or list refuses. Its answers have the same field, so a proxy's page never
// counts as an answer.
//
// Threading: any thread. A callback runs later, on the io thread of the exchange. Errors: problem
// documents. A group that is silent gives 503, or 504 if the request may have had an effect.

#include "coordinator/api/routes.hpp"
#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

namespace concordat::api::groups {

inline constexpr const char* group_header = "Concordat-Group";

/// What the field says: `NAME`, `NAME; list=FINGERPRINT`, or the same with `; route`.
struct Address {
    std::string_view group;
    std::string_view list; ///< empty: a client has written the field
    bool is_routed = false;
};
[[nodiscard]] Address parse_address(std::string_view field);
[[nodiscard]] std::string address_of(const core::GroupList& list, std::string_view group);

enum class Delivery : std::uint8_t {
    here,   ///< the group serves the request as it is
    routed, ///< the group treats it as a client's
};

using Answered = std::function<void(transport::Response)>;
/// By the places of the groups in the list.
using AllAnswered = std::function<void(std::vector<transport::Response>)>;

/// The exchange must have a list. The own group gets the request without a connection.
void send(Api& api, const ExchangePtr& exchange, std::size_t group, transport::Request request,
          Delivery delivery, Answered answered);
/// Answers the exchange with what the group says.
void relay(Api& api, const ExchangePtr& exchange, std::size_t group, transport::Request request,
           Delivery delivery = Delivery::here);
/// Sends one request to each group from `first` on, all at once.
void send_all(Api& api, const ExchangePtr& exchange, std::vector<transport::Request> requests,
              AllAnswered answered, std::size_t first = 0);

/// A request of the node's own, with the credentials of the exchange's caller.
[[nodiscard]] transport::Request request_for(const Exchange& exchange, std::string method,
                                             std::string target, std::string body = {});
/// The exchange's request, once for each group.
[[nodiscard]] std::vector<transport::Request> copies_of(const Exchange& exchange);
/// A group's problem document, with the group's name before its detail.
[[nodiscard]] transport::Response blamed(transport::Response problem, std::string_view group);

} // namespace concordat::api::groups
