// A new producer in the place of one that failed, and rows that Kafka refuses for good.

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/relay/engine/publisher.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::chrono::milliseconds report_patience{10'000};
constexpr std::chrono::milliseconds first_pause{50};
constexpr std::chrono::milliseconds longest_pause{5'000};
constexpr std::chrono::milliseconds longest_move{10}; // others wait meanwhile

} // namespace

void Publisher::make_producer() {
    Options::Kafka kafka = options_.kafka;
    kafka.batch_bytes = std::min(kafka.batch_bytes, batch_bytes_);
    auto made = Producer::create(kafka, options_.pipeline.window_rows, wake_descriptor_, *this);
    if (!made) {
        brokers_.on_missing_producer(made.error());
        daemon::log_event(daemon::Severity::error, "producer_not_made",
                          {{"message", made.error()}});
        resume_at_ = Clock::now() + longest_pause;
        return;
    }
    producer_ = std::move(*made);
    for (auto& [name, topic] : known_topics_) {
        topic.partitions.forget_producer();
    }
    brokers_.on_progress(Clock::now());
}

void Publisher::begin_reset(const std::string& reason, bool purge) {
    if (phase_ == Phase::resetting) {
        return;
    }
    daemon::log_event(daemon::Severity::warning, "producer_reset",
                      {{"reason", reason},
                       {"rows_at_kafka", producer_ == nullptr ? 0 : producer_->outstanding()},
                       {"rows_in_memory", rows_.known().size()}});
    telemetry_.producer_resets.fetch_add(1, std::memory_order_relaxed);
    phase_ = Phase::resetting;
    reset_started_ = Clock::now();
    failure_.reset();
    rows_.drop_all_waiting();
    if (producer_ != nullptr && purge) {
        producer_->purge();
    } else if (producer_ != nullptr && rows_.on_trial() > 0) {
        producer_->purge_queued();
    }
}

OrError<> Publisher::continue_reset(bool stopping) {
    const auto now = Clock::now();
    if (producer_ != nullptr) {
        if (producer_->outstanding() > 0 && now - reset_started_ < report_patience) {
            return {};
        }
        producer_.reset(); // ends its threads: nothing refers to the rows any more
        rows_.give_up_all_sent();
        spans_.clear();
        judge_refusals();
        const auto pause =
            std::min(longest_pause, first_pause * (1U << std::min(fruitless_resets_, 7U)));
        resume_at_ = fruitless_resets_ == 0 ? now : now + pause;
        ++fruitless_resets_;
    }
    if (stopping || now < resume_at_) {
        return {};
    }
    if (const auto done = remove_refused_rows(); !done || !*done) {
        return done ? OrError<>{} : std::unexpected(done.error());
    }
    make_producer();
    if (producer_ == nullptr) {
        return {};
    }
    phase_ = Phase::running;
    failure_.reset();
    retry_stalled_topics();
    if (rows_.lowest_dropped() != 0) {
        reader_.rewind(rows_.take_lowest_dropped());
    }
    daemon::log_event(daemon::Severity::info, "producer_ready");
    return {};
}

Refusal Publisher::refusal_of(const Batch& batch, const Row& row, rd_kafka_resp_err_t code) const {
    const RowView& view = batch.view(row);
    return {.id = row.id,
            .bucket = row.bucket,
            .topic = std::string(view.topic),
            .key = view.key ? std::optional<std::string>(*view.key) : std::nullopt,
            .event_id = format_uuid(view.event_id),
            .reason = rd_kafka_err2name(code),
            .detail = fmt::format("{} ({} bytes of payload)", rd_kafka_err2str(code),
                                  batch.payload_bytes(row))};
}

void Publisher::judge_refusals() {
    std::vector<std::int64_t> ids;
    ids.reserve(suspects_.size());
    for (const Refusal& suspect : suspects_) {
        ids.push_back(suspect.id);
    }
    switch (isolation_.judge(ids)) {
    case Isolation::Verdict::nobody:
        break;
    case Isolation::Verdict::culprit:
        condemned_.push_back(std::move(suspects_.front()));
        fruitless_resets_ = 0;
        break;
    case Isolation::Verdict::narrow:
        daemon::log_event(daemon::Severity::info, "searching_refused_row",
                          {{"suspects", ids.size()}, {"at_once", isolation_.limit()}});
        fruitless_resets_ = 0;
        break;
    }
    suspects_.clear();
}

OrError<bool> Publisher::remove_refused_rows() {
    const auto end = Clock::now() + longest_move;
    while (!condemned_.empty()) {
        if (!source_.is_idle(Lane::deleting) || Clock::now() >= end) {
            return false;
        }
        if (const auto done = condemn(condemned_.front()); !done) {
            return std::unexpected(done.error());
        }
        condemned_.pop_front();
    }
    return true;
}

OrError<> Publisher::condemn(const Refusal& refusal) {
    auto special = options_.policy.topics.find(refusal.topic);
    if (special == options_.policy.topics.end()) {
        special = options_.policy.topics.find(envelope_.topic(refusal.topic));
    }
    const RefusalPolicy policy =
        special == options_.policy.topics.end() ? options_.policy.on_refused : special->second;
    const std::int64_t epoch = grant_.epochs[refusal.bucket];
    // Without a key there is no order to keep, and nothing to park.
    const bool park =
        policy == RefusalPolicy::block && refusal.key.has_value() && !refusal.is_hopeless;
    const auto done = park ? source_.park(refusal, epoch) : source_.bury(refusal, epoch);
    if (!done) {
        return std::unexpected(done.error());
    }
    if (!*done) {
        return {}; // the bucket has another owner now, who will meet the same row
    }
    daemon::log_event(daemon::Severity::error, park ? "key_parked" : "row_dead",
                      {{"id", refusal.id},
                       {"topic", refusal.topic},
                       {"event_id", refusal.event_id},
                       {"reason", refusal.reason},
                       {"detail", refusal.detail}});
    if (park) {
        ++parked_generation_;
        telemetry_.keys_parked.fetch_add(1, std::memory_order_relaxed);
        holds_.park({.topic = refusal.topic, .key = *refusal.key, .row_id = refusal.id});
    } else {
        telemetry_.rows_dead.fetch_add(1, std::memory_order_relaxed);
    }
    return {};
}

} // namespace concordat::relay
