#include "participant-sdk/relay/engine/monitor.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace concordat::relay {
namespace {

constexpr std::chrono::milliseconds look_interval{1000};
constexpr std::chrono::milliseconds measure_interval{5000};
// Over a million dead rows a measurement takes long: it may not take more than this share of time.
constexpr int measure_share = 20;

struct Change {
    const char* name; // in the log
    bool of_key;      // it concerns a parked key, not a dead row
};

bool is_change(AdminRequest::Kind kind) {
    switch (kind) {
    case AdminRequest::Kind::replay_parked:
    case AdminRequest::Kind::skip_parked:
    case AdminRequest::Kind::replay_dead:
    case AdminRequest::Kind::drop_dead:
        return true;
    default:
        return false;
    }
}

Change change_of(AdminRequest::Kind kind) {
    switch (kind) {
    case AdminRequest::Kind::replay_parked:
        return {.name = "replay_parked", .of_key = true};
    case AdminRequest::Kind::skip_parked:
        return {.name = "skip_parked", .of_key = true};
    case AdminRequest::Kind::drop_dead:
        return {.name = "drop_dead", .of_key = false};
    default:
        return {.name = "replay_dead", .of_key = false};
    }
}

std::unexpected<DatabaseError> change_failed(const AdminRequest& request,
                                             const DatabaseError& error) {
    daemon::log_event(daemon::Severity::warning, "operator_change_failed",
                      {{"action", change_of(request.kind).name},
                       {"by", request.by},
                       {"reason", request.reason},
                       {"message", error.detail}});
    return std::unexpected(error);
}

OrError<AdminAnswer> replay_in_bulk(AdminTables& tables, const AdminRequest& request) {
    const auto rows = tables.replay_dead_rows(request.ids);
    if (!rows) {
        return change_failed(request, rows.error());
    }
    daemon::record_event("operator_change",
                         {{"action", change_of(request.kind).name},
                          {"rows", *rows},
                          {"ids", fmt::format("{}", fmt::join(request.ids, ","))},
                          {"by", request.by},
                          {"reason", request.reason}});
    return AdminAnswer{.kind = AdminAnswer::Kind::done,
                       .text = fmt::format(R"({{"done":true,"rows":{}}})", *rows)};
}

} // namespace

Monitor::Monitor(const Database& database, Engine& engine, Telemetry& telemetry)
    : database_(database), engine_(engine), telemetry_(telemetry) {
    thread_ = std::thread([this] { run(); });
}

Monitor::~Monitor() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    wake_.notify_all();
    thread_.join();
    for (auto& [request, callback] : requests_) {
        callback({.kind = AdminAnswer::Kind::unavailable, .text = "the relay is stopping"});
    }
}

void Monitor::ask(AdminRequest request, Callback callback) {
    {
        const std::lock_guard lock(mutex_);
        if (!stopping_ && requests_.size() < request_limit) {
            requests_.emplace_back(std::move(request), std::move(callback));
            wake_.notify_all();
            return;
        }
    }
    callback({.kind = AdminAnswer::Kind::unavailable, .text = "too many requests are waiting"});
}

OrError<> Monitor::read_parked() {
    const std::uint64_t generation = engine_.parked_generation();
    auto keys = tables_->parked_keys();
    if (!keys) {
        return std::unexpected(keys.error());
    }
    engine_.set_parked(std::move(*keys), generation);
    return {};
}

OrError<> Monitor::measure() {
    const auto result = tables_->measure();
    if (!result) {
        return std::unexpected(result.error());
    }
    telemetry_.pending_rows = result->pending_rows;
    telemetry_.oldest_pending_ms = result->oldest_pending_ms;
    telemetry_.set_oldest_owner(result->oldest_owner);
    telemetry_.parked_now = result->parked_keys;
    telemetry_.dead_now = result->dead_rows;
    return {};
}

// An old measurement would show an empty outbox while rows pile up.
void Monitor::forget_backlog() {
    telemetry_.pending_rows = -1;
    telemetry_.oldest_pending_ms = -1;
    telemetry_.set_oldest_owner({});
}

void Monitor::measure_rate() {
    const auto now = std::chrono::steady_clock::now();
    const std::uint64_t published = telemetry_.rows_published;
    if (rate_since_ != std::chrono::steady_clock::time_point{}) {
        telemetry_.published_per_second = static_cast<double>(published - rate_base_) /
                                          std::chrono::duration<double>(now - rate_since_).count();
    }
    rate_since_ = now;
    rate_base_ = published;
}

OrError<> Monitor::look() {
    measure_rate();
    if (!tables_) {
        auto opened = database_.open_admin();
        if (!opened) {
            return std::unexpected(opened.error());
        }
        tables_ = std::move(*opened);
    }
    if (const auto parked = read_parked(); !parked) {
        return parked;
    }
    const auto now = std::chrono::steady_clock::now();
    if (now < next_measure_) {
        return {};
    }
    auto measured = measure();
    const auto took = std::chrono::steady_clock::now() - now;
    next_measure_ =
        now + std::max<std::chrono::steady_clock::duration>(measure_interval, measure_share * took);
    return measured;
}

OrError<AdminAnswer> Monitor::change(const AdminRequest& request) {
    const Change change = change_of(request.kind);
    if (!daemon::has_room_for_record()) {
        return AdminAnswer{.kind = AdminAnswer::Kind::unavailable,
                           .text =
                               "nothing was changed: the log tells who changed what, and nobody "
                               "reads the log of this relay. See what its stderr leads to, and "
                               "try again"};
    }
    if (!request.ids.empty()) {
        next_measure_ = {};
        return replay_in_bulk(*tables_, request);
    }
    const auto result = tables_->change(request);
    if (!result) {
        return change_failed(request, result.error());
    }
    if (!result->has_value()) {
        return AdminAnswer{.kind = AdminAnswer::Kind::not_found,
                           .text = change.of_key ? "there is no such entry: the key is not parked"
                                                 : "there is no such entry"};
    }
    const AdminTables::ChangedRow& row = **result;
    daemon::record_event("operator_change", {{"action", change.name},
                                             {"topic", row.topic},
                                             {"row", row.id},
                                             {"event_id", row.event_id},
                                             {"by", request.by},
                                             {"reason", request.reason}});
    if (const auto parked = read_parked(); !parked) {
        return std::unexpected(parked.error());
    }
    next_measure_ = {}; // the next look shows what is left
    return AdminAnswer{.kind = AdminAnswer::Kind::done, .text = R"({"done":true})"};
}

OrError<AdminAnswer> Monitor::carry_out(const AdminRequest& request) {
    if (is_change(request.kind)) {
        return change(request);
    }
    return tables_->show(request).transform([](const std::optional<std::string>& document) {
        return AdminAnswer{.kind =
                               document ? AdminAnswer::Kind::done : AdminAnswer::Kind::not_found,
                           .text = document.value_or("there is no such row")};
    });
}

void Monitor::answer(const AdminRequest& request, Callback callback) {
    if (!tables_) {
        callback({.kind = AdminAnswer::Kind::unavailable, .text = "the database is away"});
        return;
    }
    auto done = carry_out(request);
    if (!done) {
        const bool unknown = done.error().connection_lost && is_change(request.kind);
        tables_.reset();
        callback({.kind = AdminAnswer::Kind::unavailable,
                  .text = std::string("the database failed") +
                          (unknown ? ", look whether the change was made: " : ": ") +
                          done.error().detail});
        return;
    }
    callback(std::move(*done));
}

void Monitor::run() {
    std::unique_lock lock(mutex_);
    auto next_look = std::chrono::steady_clock::now();
    while (!stopping_) {
        if (!requests_.empty()) {
            auto [request, callback] = std::move(requests_.front());
            requests_.pop_front();
            lock.unlock();
            answer(request, std::move(callback));
            lock.lock();
            continue;
        }
        if (std::chrono::steady_clock::now() >= next_look) {
            lock.unlock();
            if (const auto looked = look(); !looked) {
                tables_.reset();
                forget_backlog();
                daemon::log_event(daemon::Severity::debug, "monitor_failed",
                                  {{"message", looked.error().detail}});
            }
            lock.lock();
            next_look = std::chrono::steady_clock::now() + look_interval;
        }
        wake_.wait_until(lock, next_look, [this] { return stopping_ || !requests_.empty(); });
    }
}

} // namespace concordat::relay
