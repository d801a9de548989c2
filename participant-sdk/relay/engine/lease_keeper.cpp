#include "participant-sdk/relay/engine/lease_keeper.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace concordat::relay {
namespace {

constexpr std::chrono::milliseconds reconnect_pause{200};
constexpr std::chrono::seconds table_look_interval{2};

// What keeps events from a relay that is connected; empty: nothing. TRUNCATE ends no connection,
// and neither does row security that is switched on.
//
// The leases are made with their table. TRUNCATE takes them away, and a dump without data does not
// have them.
OrError<std::string> look_at_tables(LeaseTables& tables) {
    auto obstacle = tables.obstacle();
    if (!obstacle || !obstacle->empty()) {
        return obstacle;
    }
    const auto present = tables.count_leases();
    if (!present) {
        return std::unexpected(present.error());
    }
    const std::int64_t missing = std::int64_t{bucket_count} - *present;
    if (missing <= 0) {
        return "";
    }
    const auto made = tables.make_leases();
    if (!made && made.error().connection_lost) {
        return std::unexpected(made.error());
    }
    if (!made) {
        return fmt::format("{} of the {} rows of concordat_outbox_lease are missing, and their "
                           "events wait: {}",
                           missing, bucket_count, made.error().detail);
    }
    daemon::log_event(
        daemon::Severity::warning, "leases_made",
        {{"rows", *made}, {"message", "rows of concordat_outbox_lease were missing"}});
    return "";
}

} // namespace

LeaseKeeper::LeaseKeeper(const Options& options, std::string instance, const Database& database,
                         std::function<void()> changed)
    : options_(options),
      instance_(std::move(instance)),
      database_(database),
      changed_(std::move(changed)) {
    thread_ = std::thread([this] { run(); });
}

LeaseKeeper::~LeaseKeeper() {
    stop();
}

Grant LeaseKeeper::grant() const {
    const std::lock_guard lock(mutex_);
    return grant_;
}

LeaseKeeper::Status LeaseKeeper::status() const {
    const std::lock_guard lock(mutex_);
    Status status = status_;
    status.owned = std::chrono::steady_clock::now() < grant_.valid_until ? grant_.owned.count() : 0;
    return status;
}

void LeaseKeeper::drained(const Buckets& buckets) {
    {
        const std::lock_guard lock(mutex_);
        drained_ |= buckets & grant_.leaving;
    }
    wake_.notify_all();
}

void LeaseKeeper::set_reaches_kafka(bool reaches) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(status_.reaches_kafka, reaches) != reaches) {
        has_news_of_kafka_ = true;
        wake_.notify_all();
    }
}

void LeaseKeeper::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    wake_.notify_all();
    if (thread_.joinable()) {
        thread_.join();
    }
}

std::unexpected<std::string> LeaseKeeper::fail(const DatabaseError& error) {
    tables_.reset();
    return std::unexpected(error.detail);
}

void LeaseKeeper::set_status(bool connected, std::string detail) {
    const std::lock_guard lock(mutex_);
    if (status_.connected != connected || status_.detail != detail) {
        daemon::log_event(connected ? daemon::Severity::info : daemon::Severity::warning,
                          "lease_database", {{"connected", connected}, {"message", detail}});
    }
    status_.connected = connected;
    status_.detail = std::move(detail);
}

// Once, however often the connection is lost.
void LeaseKeeper::tell_of_rights(const std::string& missing) {
    if (std::exchange(missing_rights_, missing) != missing) {
        daemon::log_event(missing.empty() ? daemon::Severity::info : daemon::Severity::warning,
                          "rights",
                          {{"message", missing.empty() ? "the role has all rights" : missing}});
    }
}

// The others look once per heartbeat: with that, they have an expired lease within its duration.
std::chrono::milliseconds LeaseKeeper::granted() const noexcept {
    return options_.lease.duration -
           std::min(options_.lease.heartbeat, options_.lease.duration / 10);
}

std::expected<void, std::string> LeaseKeeper::join() {
    const auto census = tables_->census();
    if (!census) {
        return fail(census.error());
    }
    const std::lock_guard lock(mutex_);
    status_.instances = static_cast<std::size_t>(census->instances);
    is_counted_ = status_.reaches_kafka || census->instances == 0;
    next_renewal_ = {};
    last_heartbeat_ = 0;
    return {};
}

std::expected<void, std::string> LeaseKeeper::leave() {
    if (const auto left = tables_->leave(); !left) {
        return fail(left.error());
    }
    is_counted_ = false;
    daemon::log_event(daemon::Severity::warning, "relay_stands_aside",
                      {{"message", "no broker answers, so the other relays publish all keys"}});
    return {};
}

std::expected<void, std::string> LeaseKeeper::renew() {
    const auto sent_at = std::chrono::steady_clock::now();
    if (sent_at < next_renewal_) {
        return {};
    }
    const Grant held = grant();
    const auto renewed = tables_->renew(held.leases(held.owned), granted());
    if (!renewed) {
        return fail(renewed.error());
    }
    const Buckets kept = *renewed;
    const bool lost = kept != held.owned;
    {
        const std::lock_guard lock(mutex_);
        grant_.owned = kept;
        grant_.leaving &= kept;
        grant_.valid_until = sent_at + granted() - options_.lease.margin;
        if (lost) {
            ++grant_.version;
        }
    }
    next_renewal_ = sent_at + tables_->renewal_interval(options_.lease);
    if (lost) {
        daemon::log_event(daemon::Severity::warning, "leases_lost",
                          {{"buckets", (held.owned & ~kept).count()}, {"held", kept.count()}});
        changed_();
    }
    return {};
}

std::expected<void, std::string> LeaseKeeper::balance() {
    const auto census = tables_->census();
    if (!census) {
        return fail(census.error());
    }
    const auto instances = static_cast<std::size_t>(census->instances);
    const auto available = census->free_buckets;
    const bool stands_aside = instances > 1 && !status().reaches_kafka;
    const std::size_t share = stands_aside ? 0 : fair_share(instances);
    const Grant held = grant();
    const std::size_t staying = (held.owned & ~held.leaving).count();
    {
        const std::lock_guard lock(mutex_);
        status_.instances = instances;
    }
    if (stands_aside && held.owned.none()) {
        return leave();
    }
    if (staying > share) {
        const std::lock_guard lock(mutex_);
        std::size_t surplus = staying - share;
        for (std::size_t bucket = 0; bucket < bucket_count && surplus > 0; ++bucket) {
            if (grant_.owned.test(bucket) && !grant_.leaving.test(bucket)) {
                grant_.leaving.set(bucket);
                --surplus;
            }
        }
        ++grant_.version;
        daemon::log_event(daemon::Severity::info, "leases_leaving",
                          {{"buckets", grant_.leaving.count()}, {"instances", instances}});
        changed_();
        return {};
    }
    if (available == 0 || held.owned.count() >= share) {
        return {};
    }
    const auto taken = tables_->take(share - held.owned.count(), granted());
    if (!taken) {
        return fail(taken.error());
    }
    if (taken->buckets.empty()) {
        return {};
    }
    const std::lock_guard lock(mutex_);
    for (std::size_t row = 0; row < taken->buckets.size(); ++row) {
        const auto bucket = static_cast<std::size_t>(taken->buckets[row]);
        grant_.owned.set(bucket);
        grant_.leaving.reset(bucket);
        grant_.epochs[bucket] = taken->epochs[row];
    }
    ++grant_.version;
    daemon::log_event(daemon::Severity::info, "leases_taken",
                      {{"buckets", taken->buckets.size()},
                       {"held", grant_.owned.count()},
                       {"instances", instances}});
    changed_();
    return {};
}

std::expected<void, std::string> LeaseKeeper::release(const Buckets& which) {
    if (which.none()) {
        return {};
    }
    const Grant held = grant();
    {
        // Out of the grant first: nothing may be published once the database has let go.
        const std::lock_guard lock(mutex_);
        grant_.owned &= ~which;
        grant_.leaving &= ~which;
        drained_ &= ~which;
        ++grant_.version;
    }
    changed_();
    const auto released = tables_->release(held.leases(which & held.owned));
    if (!released) {
        return fail(released.error());
    }
    daemon::log_event(daemon::Severity::info, "leases_released", {{"buckets", which.count()}});
    return {};
}

// Two with one name count as one: the first has everything, and the other waits for its end.
void LeaseKeeper::note_heartbeat(std::int64_t before, std::int64_t now) {
    if (now == last_heartbeat_) {
        return; // not written since
    }
    const bool is_shared = last_heartbeat_ != 0 && before != 0 && before != last_heartbeat_;
    last_heartbeat_ = now;
    const std::lock_guard lock(mutex_);
    if (std::exchange(status_.name_is_shared, is_shared) != is_shared && is_shared) {
        daemon::log_event(daemon::Severity::warning, "instance_name_shared",
                          {{"instance", instance_}, {"message", name_is_shared}});
    }
}

std::expected<void, std::string> LeaseKeeper::beat() {
    if (!tables_) {
        auto opened = database_.open_leases();
        if (!opened) {
            return std::unexpected(opened.error().detail);
        }
        tables_ = std::move(*opened);
        tell_of_rights(tables_->missing_rights());
        next_renewal_ = {};
        next_table_look_ = {};
        last_heartbeat_ = 0;
    }
    if (!is_counted_) {
        if (auto joined = join(); !is_counted_) {
            return joined;
        }
    }
    // Shorter than a lease: by the time the leases of a dead one end, its share is counted free.
    const auto alive = tables_->heartbeat(options_.lease.duration / 2);
    if (!alive) {
        return fail(alive.error());
    }
    note_heartbeat(alive->before, alive->now);
    if (const auto renewed = renew(); !renewed) {
        return renewed;
    }
    Buckets ready;
    {
        const std::lock_guard lock(mutex_);
        ready = drained_ & grant_.leaving;
    }
    if (const auto released = release(ready); !released) {
        return released;
    }
    if (const auto now = std::chrono::steady_clock::now(); now >= next_table_look_) {
        auto found = look_at_tables(*tables_);
        if (!found) {
            return fail(found.error());
        }
        obstacle_ = std::move(*found);
        next_table_look_ = now + table_look_interval;
    }
    // The events that it sees are published meanwhile.
    const auto balanced = balance();
    return balanced && !obstacle_.empty() ? std::unexpected(obstacle_) : balanced;
}

void LeaseKeeper::give_everything_back() {
    if (!tables_ || !is_counted_) {
        return;
    }
    if (const auto released = release(grant().owned); !released) {
        daemon::log_event(daemon::Severity::warning, "leases_not_released",
                          {{"message", released.error()}});
        return;
    }
    if (const auto left = tables_->leave(); !left) {
        daemon::log_event(daemon::Severity::warning, "heartbeat_not_removed",
                          {{"message", left.error().detail}});
    }
}

void LeaseKeeper::run() {
    std::unique_lock lock(mutex_);
    while (!stopping_) {
        has_news_of_kafka_ = false;
        lock.unlock();
        const auto done = beat();
        set_status(done.has_value(), done ? "" : done.error());
        lock.lock();
        const auto pause = done ? options_.lease.heartbeat : reconnect_pause;
        wake_.wait_for(lock, pause, [&] {
            return stopping_ || has_news_of_kafka_ || (drained_ & grant_.leaving).any();
        });
    }
    lock.unlock();
    give_everything_back();
}

} // namespace concordat::relay
