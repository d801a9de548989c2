#include "participant-sdk/src/mysql/facts.hpp"

#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"

#include <fmt/format.h>

#include <vector>

namespace concordat::mysql {
namespace {

std::string json_array_of(const std::vector<std::string>& texts) {
    std::string array = "[";
    for (const std::string& text : texts) {
        array += array.size() > 1 ? "," : "";
        wire::append_json_string(array, text);
    }
    return array + "]";
}

/// The procedure's argument `heard`.
std::string heard_of_xa_recover(Session& session) {
    const auto listed = session.ask({{"XA RECOVER CONVERT XID"}});
    if (!listed) {
        return fmt::format(R"({{"error": {}}})", listed.error().code);
    }
    std::vector<std::string> lines;
    for (const auto& row : listed->front().rows) {
        lines.push_back(fmt::format("{} {} {} {}", row[0].value_or(""), row[1].value_or(""),
                                    row[2].value_or(""), row[3].value_or("")));
    }
    return fmt::format(R"({{"rows": {}}})", json_array_of(lines));
}

} // namespace

std::expected<std::string, NotDone> read_database_facts(SessionPool& pool) {
    const bool prepares = pool.style() == Style::xa;
    const auto session = pool.acquire(prepares ? Use::ending_prepared : Use::work);
    const auto revision =
        session ? (*session)->revision_of("concordat_facts") : std::unexpected(session.error());
    Answers answers = revision ? Answers() : std::unexpected(revision.error());
    if (revision) {
        if (*revision == 0) {
            return std::unexpected(
                store::later("concordat_facts() is missing or not granted: run `concordat schema "
                             "apply --database URL --grant service=ROLE`"));
        }
        answers = (*session)->ask(
            {{.sql = fmt::format("CALL concordat_facts_{}({:d}, {}, {})", *revision, prepares,
                                 mysql::quoted(json_array_of(pool.options().ignored_tables)),
                                 prepares ? mysql::quoted(heard_of_xa_recover(**session)) : "NULL"),
              .is_call = true}});
    }
    if (!answers) {
        return std::unexpected(nothing_done(answers.error()));
    }
    return answers->front().rows.at(0)[0].value_or("");
}

} // namespace concordat::mysql
