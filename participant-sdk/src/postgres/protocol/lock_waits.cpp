#include "participant-sdk/src/postgres/protocol/lock_waits.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace concordat::postgres {

namespace {

// The prepared transaction that holds what a branch waits for. The branch's lock shows its process,
// whose number a pooler hides. Of several that want one row, all but the first wait for the first,
// which has a lock on the row's version. Locks of a prepared transaction have no process, and the
// lock on its own number tells which one it is.
constexpr const char* sql_holder =
    "SELECT p.gid FROM pg_locks w "
    "LEFT JOIN pg_locks f ON w.locktype = 'tuple' AND f.locktype = 'tuple' AND f.granted "
    "AND (f.database, f.relation, f.page, f.tuple) = (w.database, w.relation, w.page, w.tuple) "
    "JOIN pg_locks b ON b.pid = coalesce(f.pid, w.pid) AND NOT b.granted "
    "JOIN pg_locks h ON h.pid IS NULL AND h.granted AND h.locktype = b.locktype "
    "AND (h.database, h.relation, h.page, h.tuple, h.transactionid, h.classid, h.objid, "
    "h.objsubid) IS NOT DISTINCT FROM (b.database, b.relation, b.page, b.tuple, b.transactionid, "
    "b.classid, b.objid, b.objsubid) "
    "JOIN pg_locks x ON x.virtualtransaction = h.virtualtransaction AND x.pid IS NULL "
    "AND x.locktype = 'transactionid' "
    "JOIN pg_prepared_xacts p ON p.transaction = x.transactionid "
    "WHERE w.pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND granted "
    "AND (classid::bigint << 32 | objid::bigint) = hashtextextended({}, 0)) "
    "AND NOT w.granted AND 0 = ANY (pg_blocking_pids(b.pid)) "
    "AND p.database = current_database() AND starts_with(p.gid, {}) LIMIT 1";

} // namespace

LockWaits::Watch::~Watch() {
    const std::lock_guard lock(waits_.mutex_);
    waits_.branches_.erase(number_);
}

std::string LockWaits::cause(const BranchKey& key) {
    const std::lock_guard lock(mutex_);
    const auto found =
        std::ranges::find_if(branches_, [&key](const auto& one) { return one.second.key == key; });
    return found == branches_.end() ? std::string() : found->second.cause;
}

LockWaits::Watch LockWaits::watch(const Connection& connection, const BranchKey& key) {
    const Connection::Backend backend = connection.backend();
    if (backend.process == 0) {
        return {*this, 0};
    }
    const std::lock_guard lock(mutex_);
    branches_.emplace_hint(branches_.end(), ++last_, Branch{.key = key, .since = Clock::now()});
    if (!thread_.joinable()) {
        constexpr std::chrono::milliseconds shortest{10};
        pause_ = std::max(backend.lock_timeout / 4, shortest);
        thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    } else if (is_idle_) {
        begun_.notify_one();
    }
    return {*this, last_};
}

// Under load it is woken once for all branches of a pause.
void LockWaits::run(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (!stop.stop_requested()) {
        is_idle_ = true;
        begun_.wait(lock, stop, [this] { return !branches_.empty(); });
        is_idle_ = false;
        begun_.wait_for(lock, stop, pause_, [] { return false; });
        look(lock);
    }
}

void LockWaits::look(std::unique_lock<std::mutex>& lock) {
    const auto latest = Clock::now() - pause_;
    std::vector<std::pair<std::uint64_t, Branch>> old;
    for (const auto& [number, branch] : branches_) {
        if (branch.since <= latest && branch.cause.empty()) {
            old.emplace_back(number, branch);
        }
    }
    for (const auto& [number, branch] : old) {
        lock.unlock();
        std::string cause = ask(branch.key);
        lock.lock();
        if (const auto found = branches_.find(number); found != branches_.end()) {
            found->second.cause = std::move(cause);
        }
    }
}

std::string LockWaits::ask(const BranchKey& key) {
    const std::string gid = store_.gid(key);
    const std::string kin = gid.substr(0, gid.rfind(':') + 1);
    auto lease = store_.connect();
    if (!lease) {
        return {};
    }
    const auto holder =
        (*lease)->run(fmt::format(sql_holder, quoted_literal(gid), quoted_literal(kin)));
    if (!holder || holder->front().size() == 0) {
        return {};
    }
    return fmt::format("another branch of this transaction, {}, holds a row or lock that this one "
                       "needs, and keeps it until both are decided: one branch must do the work of "
                       "both",
                       holder->front().text(0, 0));
}

} // namespace concordat::postgres
