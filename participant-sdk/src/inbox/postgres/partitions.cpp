#include "participant-sdk/src/inbox/postgres/partitions.hpp"

namespace concordat::inbox {
namespace {

constexpr const char* sql_may_maintain =
    "SELECT pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE') "
    "FROM pg_class WHERE oid = 'concordat_inbox'::regclass";

// The lock of the SQL functions. Without it, an empty slice would not prove that no id is left.
constexpr const char* sql_take_turn =
    "SELECT pg_try_advisory_xact_lock(hashtext('concordat_inbox_maintain')), "
    "set_config('lock_timeout', '1s', true)";

constexpr const char* sql_expire_slice =
    "SELECT concordat_inbox_expire(make_interval(hours => $1), 5000) > 0";

constexpr const char* sql_maintain = "SELECT concordat_inbox_maintain(make_interval(hours => $1))";

constexpr const char* sql_is_ready =
    "SELECT to_regclass('concordat_inbox_' || "
    "to_char((now() AT TIME ZONE 'UTC')::date + 1, 'YYYYMMDD')) IS NOT NULL";

} // namespace

Maintenance look_after_partitions(PqxxConnection& connection, std::chrono::hours keep,
                                  bool has_retention) {
    const auto holds = [](const pqxx::result& rows) { return rows.at(0).at(0).as<bool>(); };
    pqxx::work work(connection);
    const bool may_maintain = holds(work.exec(sql_may_maintain));
    if (may_maintain && holds(work.exec(sql_take_turn))) {
        if (holds(work.exec_params(sql_expire_slice, keep.count()))) {
            work.commit();
            return {.has_more = true};
        }
        work.exec_params(sql_maintain, keep.count());
    }
    const bool is_ready = holds(work.exec(sql_is_ready));
    work.commit();
    if (is_ready || has_retention) {
        return {};
    }
    return {
        .complaint =
            may_maintain
                ? "there is no partition for tomorrow: concordat_inbox_default is locked, or holds "
                  "ids of that day"
                : "there is no partition for tomorrow: let the owner of concordat_inbox run SELECT "
                  "concordat_inbox_maintain() daily"};
}

} // namespace concordat::inbox
