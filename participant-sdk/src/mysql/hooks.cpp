#include "participant-sdk/src/mysql/hooks.hpp"

#include "participant-sdk/src/mysql/xa_branch.hpp"

#include <fmt/format.h>

namespace concordat::mysql {
namespace {

/// The keys have voted yes. XA ROLLBACK removes the row of such a branch.
std::map<BranchKey, Outcome> read_outcomes(Session& session, Style style,
                                           std::span<const BranchKey> keys) {
    Query select{style == Style::xa
                     ? "SELECT xid, branch, outcome FROM concordat_outcome WHERE FALSE"
                     : "SELECT xid, branch, state FROM concordat_reservation WHERE FALSE"};
    std::map<BranchKey, Outcome> outcomes;
    for (const BranchKey& key : keys) {
        select.sql += fmt::format(" OR ({})", sql_where(key));
        outcomes.emplace(key, Outcome::aborted);
    }
    const auto answers = session.ask({{fails_if_read_only}, {read_uncommitted}, select, select});
    if (!answers) {
        return {};
    }
    for (const auto& row : (*answers)[2].rows) {
        if (const auto key = key_in(row)) {
            outcomes.erase(*key);
        }
    }
    for (const auto& row : (*answers)[3].rows) {
        if (const auto key = key_in(row); key && (row[2] == "committed" || row[2] == "aborted")) {
            outcomes.emplace(*key, row[2] == "committed" ? Outcome::committed : Outcome::aborted);
        }
    }
    return outcomes;
}

std::map<BranchKey, Outcome> poll_outcomes(SessionPool& pool, std::span<const BranchKey> keys) {
    constexpr std::size_t keys_in_a_query = 100;
    std::map<BranchKey, Outcome> outcomes;
    const auto session = pool.acquire();
    while (session && !keys.empty()) {
        const std::size_t count = std::min(keys.size(), keys_in_a_query);
        outcomes.merge(read_outcomes(**session, pool.style(), keys.first(count)));
        keys = keys.subspan(count);
    }
    return outcomes;
}

} // namespace

ResourceHooks::ResourceHooks(SessionPool& pool)
    : BranchHooks([&pool](std::span<const BranchKey> keys) { return poll_outcomes(pool, keys); }) {}

void ResourceHooks::take(const BranchKey& key, store::Hooks hooks, State state) {
    if (state == State::prepared) {
        keep(key, std::move(hooks));
    } else if (state == State::committed || state == State::aborted) {
        keep(key, std::move(hooks),
             state == State::committed ? Outcome::committed : Outcome::aborted);
    }
}

} // namespace concordat::mysql
