#pragma once

// Whether libpq can read a connection string, said without quoting what may be a password.
//
// libpq's own errors repeat the string or the piece at which it stumbled, in the language of the
// process. Some strings it reads, and takes a part of the password for the host: that part comes
// back in the error about a host that does not exist.
//
// Threading: any thread.

#include <libpq-fe.h>

#include <memory>
#include <string>
#include <string_view>

namespace concordat::postgres {

using ConnectionOptions = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

/// The rest of a sentence about the string. Empty when libpq reads it as meant.
[[nodiscard]] inline std::string why_unreadable(const std::string& conninfo) {
    const ConnectionOptions options(PQconninfoParse(conninfo.c_str(), nullptr), &PQconninfoFree);
    bool is_readable = options != nullptr;
    for (const auto* option = options.get(); is_readable && option->keyword != nullptr; ++option) {
        const std::string_view name = option->keyword;
        const std::string_view value = option->val != nullptr ? option->val : "";
        if (name == "host" && !value.starts_with('/')) {
            // Outside a URL, the name of an abstract socket may begin with @.
            is_readable = value.find_first_of("@;", conninfo.contains("://") ? 0 : 1) ==
                          std::string_view::npos;
        } else if (name == "dbname" && conninfo.contains("://")) {
            // A / in the password has ended the host, and the real one follows the @.
            is_readable = value.find_first_of(":/", value.find('@')) == std::string_view::npos;
        } else if (name == "port") {
            is_readable = value.find_first_not_of("0123456789,") == std::string_view::npos;
        }
    }
    return is_readable ? ""
                       : "cannot be read by libpq. Write postgresql://user:password@host:port/name "
                         "without quotes, with only libpq's parameters, and with %40 for @, %2F "
                         "for / and %25 for % in the password";
}

} // namespace concordat::postgres
