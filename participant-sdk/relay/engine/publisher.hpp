// Gives rows to Kafka, and finds out what became of them.
//
// What: rows are sent in order by a producer that skips nothing (producer.hpp). Whatever goes wrong
// (a refused record, a dead producer, a lost lease) ends in the same place: give up what is in
// flight, wait for its reports, forget the rows that were not acknowledged, and let the reader go
// back.
//
// The first row of a producer in a partition travels alone (partitions.hpp): the next ones of that
// partition are set aside, and go before everything else once it is acknowledged.
//
// A topic of which nothing is acknowledged would fill the window: it is tried with one row, and its
// other rows are forgotten until that one is acknowledged, so that other topics go on.
//
// Threading: one owner; topics_changed(), set_parked() and parked_generation() from any thread.
// Errors: of the source's deleting lane; all others become log lines, telemetry and another
// attempt.
#pragma once

#include "participant-sdk/relay/engine/holds.hpp"
#include "participant-sdk/relay/engine/isolation.hpp"
#include "participant-sdk/relay/engine/outbox_source.hpp"
#include "participant-sdk/relay/engine/row_table.hpp"
#include "participant-sdk/relay/kafka/broker_watch.hpp"
#include "participant-sdk/relay/kafka/envelope.hpp"
#include "participant-sdk/relay/kafka/producer.hpp"
#include "participant-sdk/relay/kafka/send_spans.hpp"
#include "participant-sdk/relay/kafka/topic_prober.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace concordat::relay {

class Publisher final : private Producer::Listener {
public:
    // `grant` is what may be published at any moment. Kafka's events are written to the descriptor.
    Publisher(const Options& options, const Grant& grant, RowTable& rows, OutboxSource& source,
              Telemetry& telemetry, int wake_descriptor);

    void attach(TopicProber& topics) noexcept {
        topics_ = &topics;
        brokers_.attach(topics);
    }
    void topics_changed() noexcept { topics_changed_ = true; }
    // The content of the table of parked keys as it was read after parked_generation() was taken.
    void set_parked(std::vector<ParkedKey> keys, std::uint64_t generation);
    [[nodiscard]] std::uint64_t parked_generation() const noexcept { return parked_generation_; }

    // Takes what has happened since: reports, topics, parked keys.
    void look();
    // Sends what waits, as far as there is room. Only while it runs.
    void feed();
    // Some rows that were set aside may have to leave.
    void grant_changed() noexcept { look_at_set_aside_ = true; }

    [[nodiscard]] bool is_running() const noexcept { return phase_ == Phase::running; }
    // Without purge, what is on the way is waited for: nothing about it is wrong.
    void begin_reset(const std::string& reason, bool purge = true);
    // Until it runs again. It first takes refused rows out of the way.
    [[nodiscard]] OrError<> continue_reset(bool stopping);
    // Takes refused rows out of the way, as many as there is time for. False: there are more.
    [[nodiscard]] OrError<bool> remove_refused_rows();
    [[nodiscard]] bool has_refused_rows() const noexcept { return !condemned_.empty(); }

    // Everything there is was read, and nothing is on its way but trials.
    void forget_what_is_gone();
    // Their rows stay in the outbox for a reason that is known.
    [[nodiscard]] std::vector<std::string> waiting_topics() const;
    [[nodiscard]] Holds& holds() noexcept { return holds_; }
    [[nodiscard]] const BrokerWatch& brokers() const noexcept { return brokers_; }
    [[nodiscard]] bool has_producer() const noexcept { return producer_ != nullptr; }
    [[nodiscard]] std::size_t rows_at_kafka() const {
        return producer_ == nullptr ? 0 : producer_->outstanding();
    }
    // At the end: gives up rows that try a stalled topic, once nothing else is on its way.
    void end_trials();
    void close() { producer_.reset(); }

private:
    using Clock = std::chrono::steady_clock;
    enum class Phase : std::uint8_t { running, resetting };

    // publisher.cpp: rows to Kafka, and its reports.
    [[nodiscard]] bool may_publish(std::size_t bucket) const;
    [[nodiscard]] bool feed_set_aside();
    [[nodiscard]] bool feed_row(Batch& batch, Row& row);
    // Nothing: the topic can be written to. Else what feed_row() returns.
    [[nodiscard]] std::optional<bool> stop_at_topic(Batch& batch, Row& row, Topic& topic);
    [[nodiscard]] bool send_row(Batch& batch, Row& row, Topic& topic);
    static void tell_of_misreading(const Batch& batch, const Row& row, Topic& topic);
    static void make_ready(Topic& topic, const TopicState& state);
    void expect_topics(Batch& batch);
    [[nodiscard]] bool condemn_row(const Batch& batch, Row& row, const Topic& topic);
    void show_refusal(const std::string& name, const std::string& detail);
    void hold_refused_topic(const Batch& batch, Row& row, Topic& topic, const std::string& detail);
    void refuse(const Batch& batch, const Row& row, rd_kafka_resp_err_t code);
    [[nodiscard]] Topic& topic_of(const Batch& batch, const Row& row);
    void on_report(void* tag, rd_kafka_resp_err_t code, std::int32_t partition) override;
    void on_trouble(rd_kafka_resp_err_t code, const std::string& text) override;
    void on_throttle(const std::string& broker, std::chrono::milliseconds time) override;
    void note_partition(Topic& topic, const Row& row, std::int32_t partition);
    // Rows at Kafka whose acknowledgement is expected: not those that try a stalled topic.
    [[nodiscard]] std::size_t awaited() const;

    // publisher_watch.cpp: what stands in the way.
    void watch_producer();
    [[nodiscard]] bool watch_topics();
    void watch_partitions();
    void retry_stalled_topics();
    void end_stall(const std::string& name, Topic& topic);
    void count_partitions();
    void take_parked();
    void release_topics();

    // publisher_reset.cpp: new producers, refused rows.
    void make_producer();
    [[nodiscard]] Refusal refusal_of(const Batch& batch, const Row& row,
                                     rd_kafka_resp_err_t code) const;
    void judge_refusals();
    [[nodiscard]] OrError<> condemn(const Refusal& refusal);

    const Options& options_;
    const Grant& grant_;
    RowTable& rows_;
    OutboxSource& source_;
    Reader& reader_;
    Telemetry& telemetry_;
    const int wake_descriptor_;
    const Envelope envelope_;
    TopicProber* topics_ = nullptr;

    std::map<std::string, Topic, std::less<>> known_topics_; // by the name in the rows
    Holds holds_;
    RecordHeaders headers_;
    SendSpans spans_;
    bool look_at_set_aside_ = false;
    double wall_clock_seconds_ = 0; // of the latest look()

    std::unique_ptr<Producer> producer_;
    Phase phase_ = Phase::resetting; // the first producer is made as every later one
    Clock::time_point reset_started_{};
    Clock::time_point resume_at_{};
    unsigned fruitless_resets_ = 0;
    std::optional<std::string> failure_; // a report that calls for a reset
    std::vector<Refusal> suspects_;
    std::deque<Refusal> condemned_;
    Isolation isolation_;
    std::size_t batch_bytes_;

    BrokerWatch brokers_{options_.kafka.stall_timeout, telemetry_};
    Clock::time_point next_topic_look_{};
    Clock::time_point next_partition_look_{};
    bool trials_ended_ = false; // for the end

    std::atomic<bool> topics_changed_{false};
    std::atomic<std::uint64_t> parked_generation_{0};
    std::mutex mailbox_mutex_;
    std::optional<std::pair<std::vector<ParkedKey>, std::uint64_t>> parked_mail_;
};

} // namespace concordat::relay
