#include "participant-sdk/relay/kafka/topic_prober.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/relay/kafka/producer.hpp"
#include "participant-sdk/relay/kafka/topic_settings.hpp"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>
#include <vector>

namespace concordat::relay {
namespace {

constexpr std::chrono::steady_clock::duration ask_again_after = std::chrono::milliseconds(500);
constexpr std::chrono::steady_clock::duration longest_look_pause = std::chrono::seconds(5);
constexpr int answer_timeout_ms = 1000;
// Of the list of all topics, which is long in large clusters. It is asked for no more often than it
// takes so many times as long to get it.
constexpr int list_timeout_ms = 5000;
constexpr int share_of_time = 10;
// Ready topics are asked about too, because no write fails when a topic loses its replicas. That
// takes a hundredth of the time, with pauses between `longest_look_pause` and this one.
constexpr std::chrono::steady_clock::duration longest_review_pause = std::chrono::minutes(1);
constexpr int review_share_of_time = 100;
// More than these are looked for in that list.
constexpr std::size_t asked_one_by_one = 8;
constexpr std::chrono::seconds longest_handle_lifetime{24};

// Brokers that are to make missing topics do so when they are asked about them by name.
bool lets_brokers_make_topics(const Options::Kafka& options) {
    const auto property = options.properties.find("allow.auto.create.topics");
    return property != options.properties.end() && property->second != "false";
}

} // namespace

TopicProber::TopicProber(const Options::Kafka& options, Telemetry& telemetry,
                         std::function<void()> changed)
    : options_(options), telemetry_(telemetry), changed_(std::move(changed)) {
    thread_ = std::thread([this] { run(); });
}

TopicProber::~TopicProber() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    wake_.notify_all();
    thread_.join();
}

// Without one no broker answers; the producer, which is made in the same way, says why.
void TopicProber::make_handle() {
    handle_.reset();
    handle_made_ = std::chrono::steady_clock::now();
    auto conf = make_kafka_configuration(options_);
    if (!conf) {
        return;
    }
    // What it could not do is seen by its answers, and the producer tells why. Without a function
    // librdkafka would log that a broker has ended an idle connection.
    rd_kafka_conf_set_error_cb(conf->get(), [](rd_kafka_t*, int, const char*, void*) {});
    if (const auto made = kafka::make_client(RD_KAFKA_PRODUCER, std::move(*conf)); made) {
        handle_.reset(*made);
    }
}

TopicState TopicProber::look_up(const std::string& topic) {
    const std::lock_guard lock(mutex_);
    if (const auto found = topics_.find(topic); found != topics_.end()) {
        return found->second;
    }
    if (topics_.size() >= topic_limit) {
        return {.kind = TopicState::Kind::refused, .detail = "too many topics"};
    }
    topics_.emplace(topic, TopicState{});
    asked_for_ = true;
    wake_.notify_all();
    return {};
}

void TopicProber::expect(const std::vector<std::string>& topics) {
    const std::lock_guard lock(mutex_);
    for (const std::string& topic : topics) {
        if (topics_.size() < topic_limit && topics_.try_emplace(topic).second) {
            asked_for_ = true;
        }
    }
    wake_.notify_all();
}

void TopicProber::distrust(const std::string& topic, const std::string& detail) {
    const std::lock_guard lock(mutex_);
    topics_[topic] = {.kind = TopicState::Kind::refused, .detail = detail};
    refused_writes_.note(topic, std::chrono::steady_clock::now());
    asked_for_ = true;
    wake_.notify_all();
}

void TopicProber::count_again(const std::string& topic) {
    const std::lock_guard lock(mutex_);
    asked_for_ = true;
    to_count_.insert(topic);
    wake_.notify_all();
}

TopicState TopicProber::judge(const rd_kafka_metadata_topic& topic) const {
    if (!options_.accept_unreplicated && replication_.is_unreplicated(topic)) {
        return {.kind = TopicState::Kind::refused,
                .detail = std::string(kafka::Replication::refusal) + "kafka.accept_unreplicated"};
    }
    TopicState state;
    if (topic.err == RD_KAFKA_RESP_ERR_NO_ERROR && topic.partition_cnt > 0) {
        state.kind = TopicState::Kind::ready;
        state.partitions = topic.partition_cnt;
        const std::span partitions(topic.partitions, static_cast<std::size_t>(topic.partition_cnt));
        state.replicas =
            std::ranges::min(partitions, {}, &rd_kafka_metadata_partition::replica_cnt).replica_cnt;
        return state;
    }
    state.detail = rd_kafka_err2str(topic.err);
    if (classify(topic.err) == Fault::topic) {
        state.kind = TopicState::Kind::refused;
    }
    return state;
}

TopicProber::Answers TopicProber::ask_one_by_one(const std::vector<std::string>& topics) {
    Answers out;
    for (const std::string& topic : topics) {
        if (stopping_) {
            break;
        }
        rd_kafka_topic_t* handle = rd_kafka_topic_new(handle_.get(), topic.c_str(), nullptr);
        if (handle == nullptr) {
            out[topic] = {.kind = TopicState::Kind::refused, .detail = "not a valid topic name"};
            continue;
        }
        const rd_kafka_metadata_t* metadata = nullptr;
        rd_kafka_poll(handle_.get(), 0);
        telemetry_.topic_questions.fetch_add(1, std::memory_order_relaxed);
        const rd_kafka_resp_err_t error =
            rd_kafka_metadata(handle_.get(), 0, handle, &metadata, answer_timeout_ms);
        rd_kafka_topic_destroy(handle);
        if (error != RD_KAFKA_RESP_ERR_NO_ERROR) {
            out[topic] = {.kind = TopicState::Kind::unknown, .detail = rd_kafka_err2str(error)};
            break; // each further question would wait as long
        }
        brokers_ = metadata->broker_cnt;
        replication_.note(*metadata);
        for (const rd_kafka_metadata_topic& answer :
             std::span(metadata->topics, static_cast<std::size_t>(metadata->topic_cnt))) {
            out[topic] = judge(answer);
        }
        rd_kafka_metadata_destroy(metadata);
    }
    return out;
}

TopicProber::Answers TopicProber::ask_about_all(const std::vector<std::string>& topics) {
    Answers out;
    const rd_kafka_metadata_t* metadata = nullptr;
    rd_kafka_poll(handle_.get(), 0);
    telemetry_.topic_questions.fetch_add(1, std::memory_order_relaxed);
    const rd_kafka_resp_err_t error =
        rd_kafka_metadata(handle_.get(), 1, nullptr, &metadata, list_timeout_ms);
    // The list leaves out what may not be seen.
    const TopicState absent =
        error != RD_KAFKA_RESP_ERR_NO_ERROR
            ? TopicState{.detail = rd_kafka_err2str(error)}
            : TopicState{.kind = TopicState::Kind::refused,
                         .detail = "Unknown topic, or one that the relay has no right to describe"};
    for (const std::string& topic : topics) {
        out.emplace(topic, absent);
    }
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return out;
    }
    brokers_ = metadata->broker_cnt;
    replication_.note(*metadata);
    for (const rd_kafka_metadata_topic& topic :
         std::span(metadata->topics, static_cast<std::size_t>(metadata->topic_cnt))) {
        if (const auto found = out.find(topic.topic); found != out.end()) {
            found->second = judge(topic);
        }
    }
    rd_kafka_metadata_destroy(metadata);
    return out;
}

// A topic that was ready with as many replicas keeps its settings, so its warning does not repeat.
void TopicProber::read_settings(Answers& answers, const Answers& earlier) {
    std::vector<std::string> ready;
    for (auto& [topic, state] : answers) {
        if (state.kind != TopicState::Kind::ready) {
            continue;
        }
        if (const TopicState& before = earlier.at(topic);
            before.kind == state.kind && before.replicas == state.replicas) {
            state.time_limit = before.time_limit;
        } else {
            ready.push_back(topic);
        }
    }
    for (const auto& [topic, settings] :
         settings_of(handle_.get(), ready, Envelope::usual_time_limit,
                     std::chrono::milliseconds(answer_timeout_ms))) {
        answers[topic].time_limit = settings.time_limit;
        if (const auto weakness = weakness_of(settings, brokers_, answers[topic].replicas);
            !weakness.empty()) {
            daemon::log_event(daemon::Severity::warning, "topic_can_lose_events",
                              {{"topic", topic},
                               {"brokers", brokers_},
                               {"min_insync_replicas", settings.min_insync_replicas},
                               {"message", weakness}});
        }
    }
}

void TopicProber::check_cluster() {
    const std::lock_guard lock(mutex_);
    cluster_answers_ = false;
    cluster_is_silent_ = false;
    asked_for_ = true;
    wake_.notify_all();
}

void TopicProber::check_cluster_again() {
    const std::lock_guard lock(mutex_);
    to_check_ = true;
    asked_for_ = true;
    wake_.notify_all();
}

bool TopicProber::ask_cluster() {
    // The password file may have been corrected meanwhile; a handle keeps what it was made with.
    // Each lives longer than the last, because a login may be slow.
    if (std::chrono::steady_clock::now() - handle_made_ > handle_lifetime_) {
        handle_lifetime_ = std::min(2 * handle_lifetime_, longest_handle_lifetime);
        make_handle();
    }
    if (handle_ == nullptr) {
        return false;
    }
    // Any broker answers, whether it has this topic or not. Without a name librdkafka asks about
    // all that the handle waits for, and lets the broker create what is missing.
    const std::unique_ptr<rd_kafka_topic_t, void (*)(rd_kafka_topic_t*)> topic(
        rd_kafka_topic_new(handle_.get(), "__consumer_offsets", nullptr), rd_kafka_topic_destroy);
    const rd_kafka_metadata_t* metadata = nullptr;
    rd_kafka_poll(handle_.get(), 0);
    if (rd_kafka_metadata(handle_.get(), 0, topic.get(), &metadata, answer_timeout_ms) !=
        RD_KAFKA_RESP_ERR_NO_ERROR) {
        return false;
    }
    replication_.note(*metadata); // this topic usually names all brokers, also absent ones
    rd_kafka_metadata_destroy(metadata);
    handle_lifetime_ = first_handle_lifetime;
    return true;
}

// True: some state has changed. Unlocked while the cluster is asked.
bool TopicProber::ask_topics(std::unique_lock<std::mutex>& lock, bool also_ready) {
    std::vector<std::string> open;
    Answers earlier;
    const auto now = std::chrono::steady_clock::now();
    for (const auto& [topic, state] : topics_) {
        if ((state.kind != TopicState::Kind::ready || also_ready || to_count_.contains(topic)) &&
            !refused_writes_.pauses(topic, now)) {
            open.push_back(topic);
            earlier.emplace(topic, state);
        }
    }
    const auto counted = std::exchange(to_count_, {});
    if (open.empty()) {
        return false;
    }
    lock.unlock();
    const bool together = open.size() > asked_one_by_one && !lets_brokers_make_topics(options_);
    Answers answers = together ? ask_about_all(open) : ask_one_by_one(open);
    read_settings(answers, earlier);
    lock.lock();
    bool any_change = false;
    for (auto& [topic, state] : answers) {
        if (refused_writes_.pauses(topic, std::chrono::steady_clock::now())) {
            continue; // it was distrusted while the cluster was asked
        }
        to_check_ = to_check_ || state.kind == TopicState::Kind::unknown; // the cluster may be away
        TopicState& known = topics_[topic];
        if (known.kind == TopicState::Kind::ready && state.kind == known.kind &&
            !counted.contains(topic)) {
            state.partitions = known.partitions; // the producer may not know of new ones yet
        }
        // An answer that is no answer does not undo an earlier one.
        if (state.kind != TopicState::Kind::unknown || known.kind == TopicState::Kind::unknown) {
            any_change = any_change || known.kind != state.kind ||
                         known.partitions != state.partitions || known.detail != state.detail;
            known = std::move(state);
        }
    }
    return any_change;
}

void TopicProber::run() {
    make_handle();
    std::chrono::steady_clock::time_point next_review;
    std::unique_lock lock(mutex_);
    while (!stopping_) {
        asked_for_ = false;
        bool changed = false;
        if (std::exchange(to_check_, false) || !cluster_answers_) {
            lock.unlock();
            const auto asked_at = std::chrono::steady_clock::now();
            const bool answers = ask_cluster();
            lock.lock();
            unanswered_since_ = answers ? std::chrono::steady_clock::time_point::max()
                                        : std::min(unanswered_since_.load(), asked_at);
            changed = answers && !cluster_answers_;
            cluster_answers_ = answers;
            cluster_is_silent_ = !answers;
        }
        const auto began = std::chrono::steady_clock::now();
        const bool is_review = cluster_answers_ && began >= next_review;
        changed = (cluster_answers_ && ask_topics(lock, is_review)) || changed;
        const std::chrono::steady_clock::duration took = std::chrono::steady_clock::now() - began;
        if (is_review) {
            next_review =
                began + took +
                std::clamp(took * review_share_of_time, longest_look_pause, longest_review_pause);
        }
        if (changed) {
            changed_();
        }
        const auto stop_waiting = [&] { return stopping_ || asked_for_; };
        const bool open = std::ranges::any_of(topics_, [](const auto& entry) {
            return entry.second.kind != TopicState::Kind::ready;
        });
        if (open || !cluster_answers_) {
            wake_.wait_for(lock,
                           std::clamp(took * share_of_time, ask_again_after, longest_look_pause),
                           stop_waiting);
        } else {
            wake_.wait_until(lock, next_review, stop_waiting);
        }
    }
}

} // namespace concordat::relay
