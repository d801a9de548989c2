// What the relay knows and reports about the health of Kafka's brokers: errors of the client,
// quotas, and missing acknowledgements.
//
// It only observes. The publisher decides what follows from a silence.
//
// Threading: one owner.
// Errors: none; troubles become log lines and telemetry.
#pragma once

#include "participant-sdk/relay/kafka/producer.hpp"
#include "participant-sdk/relay/kafka/topic_prober.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

namespace concordat::relay {

class BrokerWatch {
public:
    using Clock = std::chrono::steady_clock;

    BrokerWatch(std::chrono::milliseconds stall_timeout, Telemetry& telemetry)
        : stall_timeout_(stall_timeout), telemetry_(telemetry) {}

    void attach(TopicProber& topics) noexcept { topics_ = &topics; }

    // Takes what the prober has found out since the last call.
    void look();
    // An error of the Kafka client. `is_idle`: no record is on its way. True: it is reported as
    // trouble. False: it may be harmless, and the prober finds out.
    [[nodiscard]] bool on_error(rd_kafka_resp_err_t code, const std::string& text, bool is_idle);
    void on_throttle(const std::string& broker, std::chrono::milliseconds time);
    void on_missing_producer(const std::string& reason);
    // A silence counts from here: a report has come, or the first record has left.
    void on_progress(Clock::time_point at) noexcept { last_progress_ = at; }
    void on_acknowledgement(Clock::time_point at);
    // No acknowledgement is expected any more.
    void clear_silence();

    // While `rows_at_kafka` wait for acknowledgements. Reports a long silence; returns its length.
    [[nodiscard]] Clock::duration watch_acknowledgements(std::size_t rows_at_kafka);
    // For how long something has been due since then. While a quota holds, nothing is due.
    [[nodiscard]] Clock::duration silence_since(Clock::time_point progress) const;
    // Longer than an election of a partition's leader takes.
    [[nodiscard]] Clock::duration worrying_silence() const;
    [[nodiscard]] std::string likely_cause() const;
    // False before the first answer of a broker, and after the stall timeout without any.
    [[nodiscard]] bool reaches_kafka() const;

private:
    void watch_quota();
    void settle_doubt();
    void set_kafka_trouble(rd_kafka_resp_err_t code, const std::string& text);
    void clear_kafka_trouble();

    std::chrono::milliseconds stall_timeout_;
    Telemetry& telemetry_;
    TopicProber* topics_ = nullptr;

    // The latest error of the Kafka client, with the address of the broker.
    std::string client_error_;
    Clock::time_point client_error_at_;
    Clock::time_point last_progress_;
    Clock::time_point last_acknowledgement_ = Clock::time_point::min();
    Clock::time_point cluster_asked_; // whether it answers, during a silence
    Clock::time_point throttled_until_ = Clock::time_point::min();
    bool throttling_told_ = false;
    bool kafka_trouble_ = false;
    // A connection ended while nothing was on its way: brokers do that to idle ones.
    std::optional<std::pair<rd_kafka_resp_err_t, std::string>> doubt_;
    bool silence_reported_ = false;
};

} // namespace concordat::relay
