// BranchStore: the results that clients ask of prepares and reservations. The rows are those of
// migrations/functions/postgresql/results.sql.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"

#include <fmt/format.h>

#include <utility>

namespace concordat::postgres {

Command copy_result(const BranchKey& key, std::string_view result,
                    std::optional<std::string> attempt) {
    return {"SELECT concordat_keep_result($1::text, $2::integer, $3::text, $4::text)",
            name_of_branch(key, {readable(result), std::move(attempt)})};
}

std::string with_advice_on_results(std::string reason) {
    if (reason.contains("concordat_keep_result") || reason.contains("concordat_result")) {
        reason +=
            ". To keep results, run `concordat schema apply --database URL --grant service=ROLE`";
    }
    return reason;
}

// The work's own connection is intact, so no error may say that a connection is lost.
SqlDone BranchStore::keep_result(const BranchKey& key, std::string_view result,
                                 std::string_view attempt) {
    Rows is_kept;
    const auto lease = acquire(ConnectionPool::Use::nested);
    const SqlDone done =
        lease ? (*lease)->execute({into(is_kept, copy_result(key, result, std::string(attempt)))})
              : std::unexpected(lease.error());
    if (done && is_kept.is_true(0, 0)) {
        return {};
    }
    if (lease && !done && !done.error().connection_lost && !done.error().sqlstate.empty()) {
        return std::unexpected(
            SqlError{done.error().sqlstate,
                     with_advice_on_results(std::string(primary_message(done.error().message)))});
    }
    constexpr const char* connection_failure = "08006";
    return std::unexpected(SqlError{
        connection_failure, "no second connection to the work's server could store the result"});
}

// The function finds a prepared branch only under the database's own prefix.
std::expected<std::string, NotDone> BranchStore::stored_result(const BranchKey& key) {
    const auto answer = ask(fmt::format("SELECT result FROM concordat_result WHERE (xid, branch) = "
                                        "('{0}', {1}) AND attempt::xid IN "
                                        "(SELECT transaction FROM pg_prepared_xacts WHERE gid = "
                                        "'{2}' AND database = current_database()); "
                                        "SELECT concordat_stored_result('{0}', {1})",
                                        key.xid.value(), key.branch, gid(key)));
    if (answer) {
        return std::string(
            (answer->front().size() > 0 ? answer->front() : answer->back()).text(0, 0));
    }
    if (not_voted(answer.error()).kind == NotDone::Kind::refused) { // the schema keeps no results
        return {};
    }
    return std::unexpected(nothing_done(answer.error()));
}

} // namespace concordat::postgres
