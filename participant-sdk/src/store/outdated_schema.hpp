#pragma once

// The refusal of services and consumers whose database is older than this version can serve.

#include <string>
#include <string_view>

namespace concordat::store {

[[nodiscard]] inline std::string outdated_schema(std::string_view role = "ROLE") {
    return "Concordat's tables or this role's privileges are older than version 0.9.0. As the "
           "tables' owner, run: concordat schema apply --database URL --grant service=" +
           std::string(role);
}

} // namespace concordat::store
