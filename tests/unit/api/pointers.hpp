#pragma once

#include "coordinator/api/body_reading.hpp"

#include <string>
#include <vector>

namespace concordat::api {

/// Where the body is wrong, in order.
template <class Value>
std::vector<std::string> pointers(const Decoded<Value>& decoded) {
    std::vector<std::string> out;
    if (!decoded) {
        for (const Complaint& complaint : decoded.error()) {
            out.push_back(complaint.where);
        }
    }
    return out;
}

} // namespace concordat::api
