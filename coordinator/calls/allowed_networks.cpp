#include "coordinator/calls/allowed_networks.hpp"

#include "participant-sdk/base/transport/addresses.hpp"

#include <algorithm>

namespace concordat::calls {

std::expected<AllowedNetworks, std::string>
AllowedNetworks::parse(const std::vector<std::string>& networks) {
    if (const auto wrong = std::ranges::find_if_not(networks, transport::is_network);
        wrong != networks.end()) {
        return std::unexpected("'" + *wrong + "' is not a network such as 10.0.0.0/8");
    }
    AllowedNetworks out;
    out.restricted_ = !networks.empty();
    out.networks_ = networks;
    return out;
}

AllowedNetworks AllowedNetworks::none() {
    AllowedNetworks out;
    out.restricted_ = true;
    return out;
}

bool AllowedNetworks::allows(const std::string& ip) const {
    const auto is_in = [&ip](const std::string& network) {
        return transport::is_in_network(ip, network);
    };
    // Clouds serve a machine's own credentials at link-local addresses.
    return restricted_ ? std::ranges::any_of(networks_, is_in)
                       : is_in("::/0") && !is_in("169.254.0.0/16") && !is_in("fe80::/10");
}

} // namespace concordat::calls
