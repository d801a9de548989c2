#include "participant-sdk/src/mysql/identity.hpp"

#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/store/outdated_schema.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <random>

namespace concordat::mysql {
namespace {

constexpr const char* read_ids = "SELECT id FROM concordat_identity ORDER BY id";

std::string random_id() {
    std::random_device source;
    return fmt::format("{:016x}",
                       std::uniform_int_distribution<std::uint64_t>(1, UINT64_MAX - 1)(source));
}

// At REPEATABLE READ the read locks the empty table. Replicas that all insert then deadlock, and
// one wins. concordat_identify() waits at a row of concordat_part, which not every database has.
Answers fill(SessionPool& pool, const std::string& id) {
    const auto session = pool.acquire();
    if (!session) {
        return std::unexpected(session.error());
    }
    Queries queries{{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"},
                    {"START TRANSACTION"},
                    {"INSERT INTO concordat_part SET digest = UNHEX(SHA2('identity', 256)), "
                     "joined_at = UTC_TIMESTAMP(6) ON DUPLICATE KEY UPDATE digest = digest"},
                    {"DELETE FROM concordat_part WHERE digest = UNHEX(SHA2('identity', 256))"},
                    {fmt::format("{} LOCK IN SHARE MODE", read_ids)}};
    auto locked = (*session)->ask(queries);
    if (!locked && lacks_table(locked.error())) {
        std::erase_if(queries,
                      [](const Query& query) { return query.sql.contains("concordat_part"); });
        locked = (*session)->ask(queries);
    }
    if (!locked || !locked->back().rows.empty()) {
        return locked;
    }
    return (*session)->ask(
        {{"INSERT INTO concordat_identity SET id = " + mysql::quoted(id)}, {"COMMIT"}, {read_ids}});
}

} // namespace

std::expected<DatabaseIds, NotDone> identify(SessionPool& pool, const std::string& earlier) {
    return twice([&]() -> std::expected<DatabaseIds, NotDone> {
        auto answers = pool.ask({{read_ids}});
        if (answers && answers->back().rows.empty()) {
            answers = fill(pool, earlier.empty() ? random_id() : earlier);
        }
        if (!answers && lacks_table(answers.error())) {
            pool.close_idle(); // only a new connection sees a grant on the whole database
            NotDone refusal = store::later(store::outdated_schema());
            refusal.kind = NotDone::Kind::refused;
            return std::unexpected(std::move(refusal));
        }
        if (!answers) {
            return std::unexpected(not_begun(answers.error(), Phases::one));
        }
        std::vector<std::string> ids;
        for (const auto& row : answers->back().rows) {
            ids.push_back(row[0].value_or(""));
        }
        if (ids.empty()) {
            return std::unexpected(store::later("the id of the database has just been deleted"));
        }
        return ids;
    });
}

} // namespace concordat::mysql
