// Knows which Kafka topics can be written to.
//
// What: asks the cluster about a topic before the first record is sent to it, and again and again
// afterwards, most often while it is missing or unreplicated; about a few topics one by one, about
// many by one question.
// Why: librdkafka would hold records of a missing topic back, fail them, and let later ones pass
// when the topic appears in between.
//
// Threading: expect(), look_up(), distrust(), count_again() from any thread; an own thread, joined
// by the destructor, talks to the cluster. Ownership: refers to the options; bounded by
// `topic_limit`, topics beyond it are `refused`. Errors: a state, with words for the operator.
#pragma once

#include "participant-sdk/relay/kafka/refused_writes.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/telemetry.hpp"
#include "participant-sdk/src/kafka/replication.hpp"

#include <librdkafka/rdkafka.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace concordat::relay {

struct TopicState {
    enum class Kind : std::uint8_t {
        unknown, // not answered yet, or the cluster is away
        ready,
        refused, // missing, forbidden, invalid, unreplicated
    };
    Kind kind = Kind::unknown;
    std::string detail;
    std::int32_t partitions = 0; // of one that is ready, as the next two
    int replicas = 0;            // of the partition with the fewest
    std::chrono::milliseconds time_limit = Envelope::usual_time_limit;
};

class TopicProber {
public:
    static constexpr std::size_t topic_limit = 10'000;

    // `changed` is called on the prober's thread after a state has changed; it
    // must not call back.
    TopicProber(const Options::Kafka& options, Telemetry& telemetry, std::function<void()> changed);
    ~TopicProber();
    TopicProber(const TopicProber&) = delete;
    TopicProber& operator=(const TopicProber&) = delete;

    // The state as known; the first look-up of a topic starts the asking.
    [[nodiscard]] TopicState look_up(const std::string& topic);
    // Starts the asking about all of them at once: they will be looked up soon.
    void expect(const std::vector<std::string>& topics);
    // What was believed turned out wrong: refuse the topic, and ask again after a pause.
    void distrust(const std::string& topic, const std::string& detail);
    // It has more partitions than was believed: asks again; ready as before until the answer.
    void count_again(const std::string& topic);
    // Starts asking whether any broker answers; the answer is in cluster_answers(), no until then.
    void check_cluster();
    // The same, and the latest answer counts until the next one.
    void check_cluster_again();
    [[nodiscard]] bool cluster_answers() const noexcept { return cluster_answers_; }
    // It was asked since the latest check_cluster(), and no broker has answered.
    [[nodiscard]] bool cluster_is_silent() const noexcept { return cluster_is_silent_; }
    // Since when no broker has answered: max() while they do, and min() before their first answer.
    [[nodiscard]] std::chrono::steady_clock::time_point unanswered_since() const noexcept {
        return unanswered_since_;
    }

private:
    static constexpr std::chrono::seconds first_handle_lifetime{3}; // while no broker answers

    struct Destroy {
        void operator()(rd_kafka_t* handle) const noexcept { rd_kafka_destroy(handle); }
    };
    void run();
    void make_handle();
    [[nodiscard]] bool ask_topics(std::unique_lock<std::mutex>& lock, bool also_ready);
    [[nodiscard]] bool ask_cluster();
    using Answers = std::unordered_map<std::string, TopicState>;
    [[nodiscard]] Answers ask_one_by_one(const std::vector<std::string>& topics);
    [[nodiscard]] Answers ask_about_all(const std::vector<std::string>& topics);
    [[nodiscard]] TopicState judge(const rd_kafka_metadata_topic& topic) const;
    void read_settings(Answers& answers, const Answers& earlier);

    const Options::Kafka& options_;
    Telemetry& telemetry_;
    std::function<void()> changed_;
    // Of the prober's thread.
    std::unique_ptr<rd_kafka_t, Destroy> handle_;
    std::chrono::steady_clock::time_point handle_made_;
    std::chrono::seconds handle_lifetime_ = first_handle_lifetime;
    int brokers_ = 0; // in the latest answer
    kafka::Replication replication_;
    std::mutex mutex_;
    std::condition_variable wake_;
    std::unordered_map<std::string, TopicState> topics_;
    std::unordered_set<std::string> to_count_; // ready, but to be asked about
    RefusedWrites refused_writes_;
    std::atomic<bool> cluster_answers_{false};
    std::atomic<bool> cluster_is_silent_{false};
    std::atomic<std::chrono::steady_clock::time_point> unanswered_since_{
        std::chrono::steady_clock::time_point::min()};
    bool to_check_ = false; // whether the cluster answers, although it did
    bool asked_for_ = false;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

} // namespace concordat::relay
