#include "participant-sdk/relay/postgres/rights.hpp"

#include "participant-sdk/src/postgres/schema/hidden_rows.hpp"
#include "participant-sdk/src/postgres/schema/missing_rights.hpp"

#include <string_view>
#include <vector>

namespace concordat::relay {
namespace {

struct Need {
    std::string_view name;
    std::vector<std::string_view> rights;
};

const std::vector<Need>& needed_always() {
    static const std::vector<Need> needs{
        {"concordat_outbox", {"SELECT", "DELETE"}},
        {"concordat_outbox_id_seq", {"SELECT"}},
        {"concordat_outbox_lease", {"SELECT", "UPDATE"}},
        {"concordat_outbox_relay", {"SELECT", "INSERT", "UPDATE", "DELETE"}},
        {"concordat_outbox_parked", {"SELECT"}},
    };
    return needs;
}

const std::vector<Need>& needed_later(bool is_admin) {
    static const std::vector<Need> for_refused_rows{
        {"concordat_outbox_lease", {"INSERT"}},
        {"concordat_outbox_parked", {"INSERT", "UPDATE"}},
        {"concordat_outbox_dead", {"SELECT", "INSERT"}},
    };
    static const std::vector<Need> for_operators{
        {"concordat_outbox", {"INSERT"}},
        {"concordat_outbox_lease", {"INSERT"}},
        {"concordat_outbox_parked", {"INSERT", "UPDATE", "DELETE"}},
        {"concordat_outbox_dead", {"SELECT", "INSERT", "DELETE"}},
    };
    return is_admin ? for_operators : for_refused_rows;
}

// One text about the role and these rights, which the statement takes as $1 and $2.
OrError<std::string> ask(Connection& connection, const char* sql, const std::vector<Need>& needs) {
    std::vector<std::string> names;
    std::vector<std::string> rights;
    for (const Need& need : needs) {
        for (const std::string_view right : need.rights) {
            names.emplace_back(need.name);
            rights.emplace_back(right);
        }
    }
    const auto answer = connection.execute(sql, Parameters().text_array(names).text_array(rights));
    if (!answer) {
        return std::unexpected(answer.error());
    }
    return answer->text(0, 0);
}

} // namespace

std::expected<void, std::string> check_rights(Connection& connection) {
    auto sentence = ask(connection, postgres::sql_missing_rights, needed_always());
    if (!sentence) {
        return std::unexpected(sentence.error().detail);
    }
    if (!sentence->empty()) {
        return std::unexpected(std::move(*sentence));
    }
    return {};
}

std::string rights_missing_later(Connection& connection, bool is_admin) {
    return ask(connection, postgres::sql_missing_rights, needed_later(is_admin)).value_or("");
}

OrError<std::string> hidden_rows(Connection& connection) {
    return ask(connection, postgres::sql_hidden_rows, needed_always());
}

} // namespace concordat::relay
