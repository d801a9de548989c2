#pragma once

// Why libpq cannot read a connection string, said without quoting what may be a password.
//
// libpq's own errors repeat the string or the piece at which it stumbled, in the language of the
// process. Some strings it reads, and takes a part of the password for the host: that part comes
// back in the error about a host that does not exist.
//
// Threading: any thread.

#include <libpq-fe.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>

namespace concordat::postgres {

using ConnectionOptions = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

namespace detail {

/// The first name that is no parameter of libpq, in "name=value" divided by any of `separators`.
[[nodiscard]] inline std::string unknown_parameter(std::string_view text,
                                                   std::string_view separators) {
    constexpr std::string_view of_names = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_-";
    const ConnectionOptions known(PQconndefaults(), &PQconninfoFree);
    const auto is_known = [&known](std::string_view name) {
        const PQconninfoOption* option = known.get();
        while (option != nullptr && option->keyword != nullptr && option->keyword != name) {
            ++option;
        }
        return option == nullptr || option->keyword != nullptr || name == "ssl";
    };
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find_first_of(separators));
        const std::string_view name = part.substr(0, part.find('='));
        if (!name.empty() && name.size() < part.size() && !is_known(name)) {
            return name.find_first_not_of(of_names) == std::string_view::npos ? std::string(name)
                                                                              : std::string();
        }
        if (name.find("password") != std::string_view::npos ||
            part.find(';') != std::string_view::npos) {
            return {}; // behind it anything may be a part of a password
        }
        text.remove_prefix(std::min(part.size() + 1, text.size()));
    }
    return {};
}

[[nodiscard]] inline bool has_broken_escape(std::string_view url) {
    constexpr std::string_view digits = "0123456789abcdefABCDEF";
    for (std::size_t at = 0; (at = url.find('%', at)) != std::string_view::npos; ++at) {
        const std::string_view code = url.substr(at + 1, 2);
        if (code.size() < 2 || code.find_first_not_of(digits) != std::string_view::npos) {
            return true;
        }
    }
    return false;
}

/// What libpq reads, but not as it was meant.
[[nodiscard]] inline std::string why_misread(const ConnectionOptions& options, bool is_url) {
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        const std::string_view name = option->keyword;
        const std::string_view value = option->val != nullptr ? option->val : "";
        if (is_url && name == "host" && value.find('@') != std::string_view::npos) {
            return "has more than one @: write %40 for one in the password";
        }
        if (name == "host" && !value.starts_with('/') &&
            value.find(';') != std::string_view::npos) {
            return "has a ; in its host: libpq separates parameters by blanks, or by & in a URL";
        }
        if (name == "port" && value.find_first_not_of("0123456789,") != std::string_view::npos) {
            return is_url ? "has a port that is no number: write %2F for a / in the password"
                          : "has a port that is no number";
        }
    }
    return {};
}

[[nodiscard]] inline std::string why_not_a_url(std::string_view url) {
    if (has_broken_escape(url)) {
        return "has a % that begins no escape: write %25 for the character itself";
    }
    const std::size_t host = url.rfind('@');
    const std::size_t query = url.find('?', host == std::string_view::npos ? 0 : host);
    const std::string name =
        query == std::string_view::npos ? "" : unknown_parameter(url.substr(query + 1), "&");
    return name.empty() ? "is no URL that libpq can read"
                        : "has a parameter that libpq does not know: " + name;
}

} // namespace detail

/// The rest of a sentence about the string: "begins with …". Empty when libpq reads it as meant.
[[nodiscard]] inline std::string why_unreadable(const std::string& conninfo) {
    const std::string_view text = conninfo;
    const std::string_view scheme = text.substr(0, std::min(text.find("://"), text.size()));
    const bool is_url = scheme == "postgresql" || scheme == "postgres";
    const ConnectionOptions options(PQconninfoParse(conninfo.c_str(), nullptr), &PQconninfoFree);
    if (options != nullptr) {
        return detail::why_misread(options, is_url);
    }
    if (text.starts_with('"') || text.starts_with('\'')) {
        return "begins with a quotation mark; files of variables may keep those around a value";
    }
    if (is_url) {
        return detail::why_not_a_url(text);
    }
    if (text.starts_with("jdbc:mysql:") || text.starts_with("jdbc:mariadb:")) {
        return "is a JDBC URL: write mysql://user@host:3306/database, without the driver's "
               "parameters";
    }
    constexpr std::string_view of_schemes =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.:";
    if (scheme.size() < text.size() &&
        scheme.find_first_not_of(of_schemes) == std::string_view::npos) {
        return "begins with " + std::string(scheme) + "://, and libpq reads postgresql:// only";
    }
    const std::string name = detail::unknown_parameter(text, " \t\r\n");
    return name.empty()
               ? "is neither a URL (postgresql://…) nor a list of name=value; a value with blanks "
                 "needs single quotes"
               : "has a parameter that libpq does not know: " + name;
}

} // namespace concordat::postgres
