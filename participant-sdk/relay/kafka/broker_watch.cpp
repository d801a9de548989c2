#include "participant-sdk/relay/kafka/broker_watch.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::relay {
namespace {

// A relay that has more than it may send meets the quota again and again.
constexpr std::chrono::seconds quota_forgotten_after{10};
// librdkafka tells the same error of a broker at most so often.
constexpr std::chrono::seconds client_error_repeats{30};

} // namespace

void BrokerWatch::look() {
    settle_doubt();
    watch_quota();
    if (kafka_trouble_ && topics_->cluster_answers()) {
        clear_kafka_trouble();
    }
}

bool BrokerWatch::on_error(rd_kafka_resp_err_t code, const std::string& text, bool is_idle) {
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        client_error_ = text;
        client_error_at_ = Clock::now();
    }
    const bool may_be_harmless = is_idle && (code == RD_KAFKA_RESP_ERR__TRANSPORT ||
                                             code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN);
    topics_->check_cluster();
    if (may_be_harmless && !kafka_trouble_) {
        if (!doubt_) {
            doubt_.emplace(code, text);
        }
        return false;
    }
    set_kafka_trouble(code, text);
    return true;
}

void BrokerWatch::on_missing_producer(const std::string& reason) {
    kafka_trouble_ = true;
    telemetry_.set_trouble("kafka", reason);
    topics_->check_cluster();
}

void BrokerWatch::on_acknowledgement(Clock::time_point at) {
    last_acknowledgement_ = at;
    clear_kafka_trouble();
    clear_silence();
}

BrokerWatch::Clock::duration BrokerWatch::silence_since(Clock::time_point progress) const {
    return std::max(Clock::duration::zero(), Clock::now() - std::max(progress, throttled_until_));
}

BrokerWatch::Clock::duration BrokerWatch::worrying_silence() const {
    return std::min<Clock::duration>(std::chrono::seconds(5), stall_timeout_);
}

bool BrokerWatch::reaches_kafka() const {
    return std::max({topics_->unanswered_since(), last_acknowledgement_, throttled_until_}) >
           Clock::now() - stall_timeout_;
}

// It holds for what a broker has taken before; what waits there meanwhile is not lost.
void BrokerWatch::on_throttle(const std::string& broker, std::chrono::milliseconds time) {
    if (time <= std::chrono::milliseconds::zero()) {
        return;
    }
    telemetry_.throttled_milliseconds.fetch_add(static_cast<std::uint64_t>(time.count()),
                                                std::memory_order_relaxed);
    throttled_until_ = std::max(throttled_until_, Clock::now() + time);
    const std::string text = fmt::format(
        "the broker {} takes nothing for {} ms: a quota (producer_byte_rate) of the relay's user "
        "or client id is used up",
        broker, time.count());
    telemetry_.set_trouble(Telemetry::quota, text);
    if (!std::exchange(throttling_told_, true)) {
        daemon::log_event(daemon::Severity::warning, "quota", {{"message", text}});
    }
}

void BrokerWatch::watch_quota() {
    if (throttling_told_ && Clock::now() >= throttled_until_ + quota_forgotten_after) {
        throttling_told_ = false;
        telemetry_.set_trouble(Telemetry::quota, "");
        daemon::log_event(daemon::Severity::info, "quota_over");
    }
}

// A broker may answer everything but this: a partition without a leader or with too few replicas,
// a disk that failed. librdkafka tries for ever and says nothing, so the relay does.
BrokerWatch::Clock::duration BrokerWatch::watch_acknowledgements(std::size_t rows_at_kafka) {
    const auto silent = silence_since(last_progress_);
    const auto worrying = worrying_silence();
    // By the time that somebody is blamed there is an answer of this silence, and a fresh one.
    const auto now = Clock::now();
    if (silent >= worrying / 2 && cluster_asked_ < last_progress_) {
        cluster_asked_ = now;
        topics_->check_cluster();
    } else if (silent >= worrying / 2 && now - cluster_asked_ >= worrying / 2) {
        cluster_asked_ = now;
        topics_->check_cluster_again();
    }
    if (silence_reported_ || silent < worrying) {
        return silent;
    }
    silence_reported_ = true;
    const std::string text =
        fmt::format("Kafka has acknowledged nothing for {} ms although {} rows were sent: {}",
                    std::chrono::duration_cast<std::chrono::milliseconds>(silent).count(),
                    rows_at_kafka, likely_cause());
    telemetry_.set_trouble("acknowledgements", text);
    daemon::log_event(daemon::Severity::warning, "acknowledgements_missing", {{"message", text}});
    return silent;
}

// Of a silence. What the Kafka client has not said again by now is over.
std::string BrokerWatch::likely_cause() const {
    if (Clock::now() - client_error_at_ < client_error_repeats * 2 && !client_error_.empty()) {
        return client_error_;
    }
    return "look for partitions without a leader, too few in-sync replicas, a full disk";
}

void BrokerWatch::clear_silence() {
    if (std::exchange(silence_reported_, false)) {
        telemetry_.set_trouble("acknowledgements", "");
        daemon::log_event(daemon::Severity::info, "acknowledgements_back");
    }
}

void BrokerWatch::set_kafka_trouble(rd_kafka_resp_err_t code, const std::string& text) {
    // One name for all brokers: the operator needs the state of the cluster, not of a socket. That
    // all are down only sums up the errors before it, which say why.
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN || !kafka_trouble_) {
        telemetry_.set_trouble("kafka", text);
    }
    kafka_trouble_ = true;
    daemon::log_event(daemon::Severity::warning, "kafka_trouble",
                      {{"code", rd_kafka_err2name(code)}, {"message", text}});
}

void BrokerWatch::settle_doubt() {
    if (!doubt_) {
        return;
    }
    if (topics_->cluster_answers()) {
        doubt_.reset();
    } else if (topics_->cluster_is_silent()) {
        set_kafka_trouble(doubt_->first, doubt_->second);
        doubt_.reset();
    }
}

void BrokerWatch::clear_kafka_trouble() {
    if (std::exchange(kafka_trouble_, false)) {
        telemetry_.set_trouble("kafka", "");
        daemon::log_event(daemon::Severity::info, "kafka_answers");
    }
}

} // namespace concordat::relay
