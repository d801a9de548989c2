#include "participant-sdk/relay/engine/engine.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::chrono::milliseconds connect_again_after{250};
constexpr std::chrono::milliseconds longest_wait{100};
constexpr std::chrono::milliseconds reset_look{5};
constexpr std::size_t delete_rows = 5000;
constexpr std::chrono::milliseconds delete_pause{5};

} // namespace

Engine::Engine(const Options& options, const Database& database, Telemetry& telemetry)
    : options_(options),
      telemetry_(telemetry),
      wake_descriptor_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      source_(database.make_source(rows_, telemetry, [this] { wake(); })),
      reader_(source_->reader()),
      sweeper_(options, rows_, telemetry),
      publisher_(options, grant_, rows_, *source_, telemetry, wake_descriptor_) {}

Engine::~Engine() {
    // Both write to the descriptor.
    source_->stop();
    publisher_.close();
    ::close(wake_descriptor_);
}

void Engine::attach(LeaseKeeper& leases, TopicProber& topics) noexcept {
    leases_ = &leases;
    publisher_.attach(topics);
}

void Engine::wake() noexcept {
    publisher_.topics_changed();
    const std::uint64_t one = 1;
    // A full counter wakes as well: nothing to do about a failed write.
    [[maybe_unused]] const auto written = ::write(wake_descriptor_, &one, sizeof one);
}

void Engine::request_stop() noexcept {
    stop_requested_ = true;
    wake();
}

void Engine::set_parked(std::vector<ParkedKey> keys, std::uint64_t generation) {
    publisher_.set_parked(std::move(keys), generation);
    wake();
}

bool Engine::run() {
    while (!finished_stopping()) {
        turn();
        wait_for_events();
    }
    publish_telemetry();
    publisher_.close(); // nothing may be sent once the leases are given back
    return !gave_up_;
}

void Engine::turn() {
    connect_if_needed();
    apply_grant();
    publisher_.look();
    leases_->set_reaches_kafka(publisher_.brokers().reaches_kafka());
    if (!publisher_.is_running()) {
        if (const auto done = publisher_.continue_reset(stop_requested_); !done) {
            connection_failed(Lane::deleting, done.error());
        }
    } else if (!stop_requested_) {
        publisher_.feed();
        if (const auto done = publisher_.remove_refused_rows(); !done) {
            connection_failed(Lane::deleting, done.error());
        }
    }
    start_delete();
    start_read();
    start_sweep();
    forget_struggle_of_idle();
    hand_over();
    publish_telemetry();
}

void Engine::wait_for_events() {
    std::array<pollfd, 4> descriptors{};
    nfds_t count = 0;
    descriptors[count++] = {.fd = wake_descriptor_, .events = POLLIN, .revents = 0};
    for (const Lane lane : all_lanes) {
        descriptors[count++] = source_->descriptor(lane);
    }
    const auto now = Clock::now();
    auto until = now + longest_wait;
    if (const auto next = reader_.next(); next && source_->is_idle(Lane::reading)) {
        until = std::min(until, std::max(*next, now));
    }
    if (rows_.acknowledged() > 0 && source_->is_idle(Lane::deleting)) {
        until = std::min(until, std::max(next_delete_, now));
    }
    if (!publisher_.is_running() || publisher_.has_refused_rows()) {
        until = std::min(until, now + reset_look);
    }
    const auto left = std::chrono::nanoseconds(std::max(until - now, Clock::duration::zero()));
    const timespec timeout{.tv_sec = left.count() / 1'000'000'000,
                           .tv_nsec = left.count() % 1'000'000'000};
    ::ppoll(descriptors.data(), count, &timeout, nullptr);
    if (descriptors[0].revents != 0) {
        std::uint64_t drained = 0;
        [[maybe_unused]] const auto read = ::read(wake_descriptor_, &drained, sizeof drained);
    }
    serve_connections();
}

void Engine::serve_connections() {
    const auto serve = [this](Lane lane, void (Engine::*finish)()) {
        if (!source_->is_busy(lane)) {
            return;
        }
        const auto done = source_->advance(lane);
        if (!done) {
            connection_failed(lane, done.error());
        } else if (*done) {
            statement_succeeded(lane);
            (this->*finish)();
        }
    };
    serve(Lane::reading, &Engine::finish_read);
    serve(Lane::deleting, &Engine::finish_delete);
    serve(Lane::sweeping, &Engine::finish_sweep);
    // What the server says to idle ones, its farewell included, keeps their sockets readable until
    // it is taken.
    for (const Lane lane : all_lanes) {
        if (!source_->is_idle(lane)) {
            continue;
        }
        const auto notified = source_->take_notifications(lane);
        if (!notified) {
            connection_failed(lane, notified.error());
        } else if (*notified) {
            reader_.hurry();
        }
    }
}

bool Engine::is_connected() const {
    return std::ranges::all_of(all_lanes,
                               [this](Lane lane) { return source_->is_connected(lane); });
}

void Engine::connect_if_needed() {
    if (const auto trouble = source_->take_connections()) {
        take_connections(*trouble);
    }
    if (!is_connected() && Clock::now() >= next_connect_) {
        source_->connect();
    }
}

void Engine::take_connections(const std::string& trouble) {
    if (!is_connected()) {
        if (!trouble.empty()) { // else another one was lost meanwhile, and said why
            telemetry_.set_trouble("database", trouble);
        }
        telemetry_.database_connected = false;
        next_connect_ = Clock::now() + connect_again_after;
    } else if (!telemetry_.database_connected.exchange(true)) {
        daemon::log_event(daemon::Severity::info, "database_connected");
        if (!struggling_) {
            telemetry_.set_trouble("database", "");
        }
    }
}

// A table that is locked lets everybody connect.
void Engine::statement_succeeded(Lane lane) {
    if (struggling_ == lane) {
        struggling_.reset();
        telemetry_.set_trouble("database", "");
    }
}

// It has nothing more to ask that could succeed.
void Engine::forget_struggle_of_idle() {
    if (struggling_ && telemetry_.database_connected &&
        (struggling_ == Lane::deleting ? rows_.acknowledged() + rows_.deleting().size() == 0
                                       : readable_buckets().empty())) {
        statement_succeeded(*struggling_);
    }
}

void Engine::connection_failed(Lane lane, const DatabaseError& error) {
    daemon::log_event(daemon::Severity::warning, "database_error",
                      {{"message", error.detail}, {"connection_lost", error.connection_lost}});
    telemetry_.set_trouble("database", error.detail);
    telemetry_.database_connected = false;
    if (!error.connection_lost && lane != Lane::sweeping) {
        struggling_ = lane;
    }
    drop_connection_state(lane);
    source_->close(lane);
    next_connect_ = Clock::now() + connect_again_after;
}

void Engine::drop_connection_state(Lane lane) {
    if (lane == Lane::reading) {
        reader_.lose_connection();
    } else if (lane == Lane::deleting) {
        rows_.undo_delete();
    } else {
        sweeper_.lose_connection();
    }
}

void Engine::apply_grant() {
    Grant next = leases_->grant();
    const auto now = Clock::now();
    if (next.version != grant_.version) {
        bool gained = false;
        bool lost = false;
        for (std::size_t bucket = 0; bucket < bucket_count; ++bucket) {
            const bool same = grant_.owned.test(bucket) && next.owned.test(bucket) &&
                              grant_.epochs[bucket] == next.epochs[bucket];
            gained = gained || (next.owned.test(bucket) && !same);
            lost = lost || (grant_.owned.test(bucket) && !same && rows_.in_bucket(bucket) > 0);
        }
        if ((next.leaving & ~grant_.leaving).any()) {
            leaving_since_ = leaving_since_.value_or(now);
        }
        grant_ = std::move(next);
        publisher_.grant_changed();
        if (lost) {
            publisher_.begin_reset("leases were lost");
        }
        if (std::ranges::any_of(rows_.rows_on_trial(), [this](const Row* row) {
                return grant_.leaving.test(row->bucket);
            })) {
            publisher_.begin_reset("a bucket leaves whose row tries a stalled topic");
        }
        if (gained) {
            reader_.rewind(1);
        }
    } else {
        grant_.valid_until = next.valid_until;
    }
    const bool at_kafka = publisher_.rows_at_kafka() > 0;
    if (now >= grant_.valid_until && at_kafka && publisher_.is_running()) {
        publisher_.begin_reset("the leases could not be renewed in time");
    }
    if (rows_.lowest_dropped() != 0 && publisher_.is_running() && now < grant_.valid_until) {
        reader_.rewind(rows_.take_lowest_dropped());
    }
}

std::vector<std::int16_t> Engine::readable_buckets() const {
    std::vector<std::int16_t> out;
    if (Clock::now() >= grant_.valid_until) {
        return out;
    }
    for (std::size_t bucket = 0; bucket < bucket_count; ++bucket) {
        if (grant_.owned.test(bucket) && !grant_.leaving.test(bucket)) {
            out.push_back(static_cast<std::int16_t>(bucket));
        }
    }
    return out;
}

void Engine::start_read() {
    reader_.block();
    if (!source_->is_connected(Lane::reading) || reader_.is_busy() || stop_requested_ ||
        !publisher_.is_running()) {
        return;
    }
    const std::vector<std::int16_t> buckets = readable_buckets();
    if (buckets.empty()) {
        return;
    }
    if (reader_.waits_for_trials()) {
        publisher_.begin_reset("rows read by a lost connection still try a stalled topic");
        return;
    }
    if (const auto started = reader_.start(buckets, publisher_.holds()); !started) {
        connection_failed(Lane::reading, started.error());
    }
}

void Engine::finish_read() {
    const auto finished = source_->finish_read();
    if (reader_.take_has_read_all() && publisher_.is_running()) {
        publisher_.forget_what_is_gone();
    }
    if (!finished) {
        connection_failed(Lane::reading, finished.error());
    }
}

void Engine::start_sweep() {
    if (!source_->is_idle(Lane::sweeping) || !sweeper_.is_due() || stop_requested_ ||
        !publisher_.is_running() || reader_.holds_window_back()) {
        return;
    }
    const std::vector<std::int16_t> buckets = readable_buckets();
    if (buckets.empty()) {
        return;
    }
    const auto started =
        sweeper_.start(*source_, buckets, reader_.progress().position, publisher_.waiting_topics());
    if (!started) {
        connection_failed(Lane::sweeping, started.error());
    }
}

void Engine::finish_sweep() {
    const auto missed = sweeper_.finish(source_->finish_sweep(), reader_.progress().position,
                                        publisher_.is_running());
    if (missed) {
        reader_.read_missed(*missed);
    }
}

void Engine::start_delete() {
    if (!source_->is_idle(Lane::deleting) || rows_.acknowledged() == 0) {
        return;
    }
    const auto now = Clock::now();
    const bool urgent = stop_requested_ || grant_.leaving.any() || !publisher_.is_running();
    if (now < next_delete_ && rows_.acknowledged() < delete_rows / 2 && !urgent) {
        return;
    }
    next_delete_ = now + delete_pause;
    const std::vector<RowIdentity>& rows = rows_.begin_delete(delete_rows);
    const auto sent = source_->start_delete(rows, grant_.leases(grant_.owned));
    if (!sent) {
        connection_failed(Lane::deleting, sent.error());
    }
}

void Engine::finish_delete() {
    const std::uint64_t deleted = source_->finish_delete();
    const std::vector<RowIdentity>& rows = rows_.deleting();
    telemetry_.rows_deleted.fetch_add(deleted, std::memory_order_relaxed);
    if (deleted < rows.size()) {
        telemetry_.deletes_refused.fetch_add(rows.size() - deleted, std::memory_order_relaxed);
    }
    const bool reading = source_->is_busy(Lane::reading);
    const bool sweeping = source_->is_busy(Lane::sweeping);
    for (const RowIdentity& row : rows) {
        if (reading) {
            reader_.note_deleted(row.id);
        }
        if (sweeping) {
            sweeper_.note_deleted(row.id);
        }
    }
    rows_.end_delete();
}

// Leaving buckets publish nothing, so a few stuck rows must not keep them for long. Those rows are
// given up with their producer, which could otherwise deliver them behind the next owner's.
void Engine::hand_over() {
    if (grant_.leaving.none()) {
        leaving_since_.reset();
        return;
    }
    if (!publisher_.is_running() && publisher_.has_producer()) {
        return;
    }
    Buckets drained;
    for (std::size_t bucket = 0; bucket < bucket_count; ++bucket) {
        if (grant_.leaving.test(bucket) && rows_.in_bucket(bucket) == 0) {
            drained.set(bucket);
        }
    }
    if (drained.any()) {
        leases_->drained(drained);
    }
    const BrokerWatch& brokers = publisher_.brokers();
    if (drained != grant_.leaving && leaving_since_ &&
        (brokers.silence_since(*leaving_since_) >= options_.lease.duration ||
         !brokers.reaches_kafka())) {
        leaving_since_.reset();
        publisher_.begin_reset("rows that Kafka does not acknowledge delay a hand-over");
    }
}

bool Engine::finished_stopping() {
    if (!stop_requested_) {
        return false;
    }
    const auto now = Clock::now();
    if (stop_deadline_ == Clock::time_point{}) {
        stop_deadline_ = now + options_.shutdown_timeout;
        telemetry_.stopping = true;
        daemon::log_event(daemon::Severity::info, "stopping",
                          {{"rows_in_memory", rows_.known().size()}});
        reader_.discard();
        rows_.drop_all_waiting();
    }
    publisher_.end_trials();
    if (publisher_.rows_at_kafka() == 0 && rows_.acknowledged() == 0 && rows_.deleting().empty()) {
        return true;
    }
    if (now < stop_deadline_) {
        return false;
    }
    gave_up_ = true;
    daemon::log_event(daemon::Severity::error, "stopped_before_all_was_acknowledged",
                      {{"rows_at_kafka", publisher_.rows_at_kafka()},
                       {"rows_not_deleted", rows_.acknowledged() + rows_.deleting().size()}});
    return true;
}

void Engine::publish_telemetry() {
    telemetry_.rows_in_memory = rows_.known().size();
    telemetry_.rows_at_kafka = publisher_.rows_at_kafka();
    const Reader::Progress progress = reader_.progress();
    telemetry_.open_transactions = progress.open_transactions;
    telemetry_.position = progress.position;
    telemetry_.floor = progress.floor;
    telemetry_.producer_ready = publisher_.has_producer() && publisher_.is_running();
}

} // namespace concordat::relay
