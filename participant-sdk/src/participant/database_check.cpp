#include "participant-sdk/src/participant/database_check.hpp"

#include "participant-sdk/base/wire/database_ids.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace concordat::participant {
namespace {

constexpr std::chrono::seconds pause_between_reads{1};

} // namespace

DatabaseCheck::DatabaseCheck(Resource& resource, Clock now)
    : resource_(resource), now_(std::move(now)) {}

std::expected<std::vector<std::string>, std::string> DatabaseCheck::read() {
    std::unique_lock lock(mutex_);
    const std::string earlier = earlier_;
    lock.unlock();
    auto found = resource_.database_ids(earlier);
    lock.lock();
    if (found) {
        obstacle_.clear();
        ids_ = std::move(*found);
    } else if (found.error().kind == NotDone::Kind::refused) {
        obstacle_ = found.error().reason;
        is_known_ = false;
    }
    if (!found && !is_known_) {
        return std::unexpected(std::move(found.error().reason));
    }
    is_known_ = true;
    std::vector<std::string> ids = ids_.value_or(std::vector<std::string>{});
    if (!ids.empty() && std::ranges::find(ids, earlier_) == ids.end()) {
        earlier_ = ids.front();
    }
    return ids;
}

std::optional<DatabaseCheck::Refusal>
DatabaseCheck::cached_refusal_of(std::string_view wanted) const {
    const std::lock_guard lock(mutex_);
    if (wanted.empty() && obstacle_.empty()) {
        return std::nullopt;
    }
    Refusal refusal;
    if (!is_known_) {
        refusal.answer.status = 503;
        refusal.answer.reason =
            obstacle_.empty() ? "the id of the database is not known yet" : obstacle_;
        refusal.answer.retry_after = pause_between_reads;
        return refusal;
    }
    if (!ids_ || std::ranges::find(*ids_, wanted) != ids_->end()) {
        return std::nullopt;
    }
    refusal.own_ids = wire::list_of_ids(*ids_);
    refusal.answer.status = 421;
    refusal.answer.reason =
        "the call is for " +
        (wire::is_database_id(wanted) ? "database " + std::string(wanted) : "another database") +
        (ids_->empty() ? ", and this database has no id"
                       : ", and this is database " + refusal.own_ids);
    return refusal;
}

bool DatabaseCheck::is_worth_a_read(std::string_view wanted) const {
    const std::lock_guard lock(mutex_);
    return now_() >= next_read_ &&
           (!is_known_ || (wire::is_database_id(wanted) && wanted != wire::probing_database_id));
}

std::optional<DatabaseCheck::Refusal> DatabaseCheck::refusal_of(std::string_view wanted) {
    if (cached_refusal_of(wanted) && is_worth_a_read(wanted)) {
        std::ignore = read();
        const std::lock_guard lock(mutex_);
        next_read_ = now_() + pause_between_reads;
    }
    return cached_refusal_of(wanted);
}

} // namespace concordat::participant
