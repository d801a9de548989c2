#include "participant-sdk/src/inbox/kafka_source.hpp"

#include "participant-sdk/src/kafka/client.hpp"

#include <fmt/format.h>
#include <pthread.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <span>
#include <stdexcept>
#include <system_error>

namespace concordat::inbox {
namespace {

constexpr int seek_timeout_ms = 5000;
constexpr int query_timeout_ms = 5000;
constexpr std::chrono::seconds range_lifetime{15};
constexpr std::chrono::seconds commit_interval{1};
constexpr std::chrono::seconds check_interval{5};

class PartitionList {
public:
    PartitionList() : list_(rd_kafka_topic_partition_list_new(4)) {}
    ~PartitionList() { rd_kafka_topic_partition_list_destroy(list_); }
    PartitionList(const PartitionList&) = delete;
    PartitionList& operator=(const PartitionList&) = delete;

    rd_kafka_topic_partition_t& add(const Partition& partition) {
        return *rd_kafka_topic_partition_list_add(list_, partition.first.c_str(), partition.second);
    }
    [[nodiscard]] rd_kafka_topic_partition_list_t* get() const noexcept { return list_; }

private:
    rd_kafka_topic_partition_list_t* list_;
};

std::span<const rd_kafka_topic_partition_t>
entries_of(const rd_kafka_topic_partition_list_t* list) {
    return {list->elems, static_cast<std::size_t>(list->cnt)};
}

std::vector<Partition> partitions_in(const rd_kafka_topic_partition_list_t* list) {
    std::vector<Partition> partitions;
    for (const auto& entry : entries_of(list)) {
        partitions.emplace_back(entry.topic, entry.partition);
    }
    return partitions;
}

std::string describe(const rd_kafka_topic_partition_list_t* partitions) {
    std::string out;
    for (int i = 0; i < partitions->cnt; ++i) {
        out += fmt::format("{}{}[{}]", i == 0 ? "" : ", ", partitions->elems[i].topic,
                           partitions->elems[i].partition);
    }
    return out;
}

GroupOffset offset_in(const rd_kafka_topic_partition_t& entry) {
    const std::string_view metadata(static_cast<const char*>(entry.metadata), entry.metadata_size);
    return {.offset = entry.offset, .metadata = std::string(metadata)};
}

void discard_error(rd_kafka_error_t* error) {
    if (error != nullptr) {
        rd_kafka_error_destroy(error);
    }
}

} // namespace

Start start_of(const Options& options) {
    const auto found = options.kafka_properties.find("auto.offset.reset");
    const auto is = [&](const char* value) {
        return found != options.kafka_properties.end() &&
               strcasecmp(found->second.c_str(), value) == 0;
    };
    if (is("latest") || is("largest") || is("end")) {
        return Start::latest;
    }
    return is("error") ? Start::error : Start::earliest;
}

std::expected<std::unique_ptr<KafkaSource>, std::string>
KafkaSource::open(const Options& options, SourceListener& listener) {
    std::map<std::string, std::string> values{
        {"client.id", options.consumer}, {"auto.offset.reset", "earliest"},
        {"reconnect.backoff.ms", "50"},  {"reconnect.backoff.max.ms", "1000"},
        {"fetch.wait.max.ms", "50"},     {"log_level", "0"},
    };
    for (const auto& [name, value] : options.kafka_properties) {
        values[name] = value;
    }
    if (start_of(options) == Start::latest) { // it would also skip the records behind deleted ones
        values["auto.offset.reset"] = "earliest";
    }
    // These are what the promise rests on, so they come last.
    const std::map<std::string, std::string> own{
        {"bootstrap.servers", options.bootstrap_servers},
        {"group.id", options.group.empty() ? options.consumer : options.group},
        {"enable.auto.commit", "false"}, // librdkafka 2.0 would drop the offsets' metadata
        {"enable.auto.offset.store", "false"},
        {"auto.commit.interval.ms", "1000"},
        {"isolation.level", "read_committed"},
        {"enable.partition.eof", "false"},
    };
    for (const auto& [name, value] : own) {
        if (const auto wanted = options.kafka_properties.find(name);
            wanted != options.kafka_properties.end() && wanted->second != value) {
            listener.on_source_event(
                Event::Kind::trouble,
                fmt::format("kafka property {} is the inbox's own: it stays {}", name, value));
        }
        values[name] = value;
    }

    auto conf = kafka::make_configuration(std::move(values));
    if (!conf) {
        return std::unexpected(conf.error());
    }
    std::unique_ptr<KafkaSource> source(new KafkaSource(options, listener));
    rd_kafka_conf_set_opaque(conf->get(), source.get());
    rd_kafka_conf_set_rebalance_cb(conf->get(), rebalance);
    rd_kafka_conf_set_offset_commit_cb(conf->get(), confirm);
    rd_kafka_conf_set_error_cb(conf->get(), trouble);
    const auto handle = kafka::make_client(RD_KAFKA_CONSUMER, std::move(*conf));
    if (!handle) {
        return std::unexpected(handle.error());
    }
    source->handle_ = *handle;
    rd_kafka_poll_set_consumer(source->handle_);
    PartitionList topics;
    for (const std::string& topic : options.topics) {
        topics.add({topic, RD_KAFKA_PARTITION_UA});
    }
    if (const auto code = rd_kafka_subscribe(source->handle_, topics.get());
        code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return std::unexpected(std::string(rd_kafka_err2str(code)));
    }
    return source;
}

KafkaSource::~KafkaSource() {
    collected_.clear();
    range_requests_.clear();
    if (handle_ != nullptr) {
        rd_kafka_destroy(handle_);
    }
}

void KafkaSource::rebalance(rd_kafka_t* handle, rd_kafka_resp_err_t code,
                            rd_kafka_topic_partition_list_t* partitions, void* self) {
    auto& source = *static_cast<KafkaSource*>(self);
    const bool cooperative = std::string_view(rd_kafka_rebalance_protocol(handle)) == "COOPERATIVE";
    if (code == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
        if (start_of(source.options_) == Start::latest) {
            source.start_at_end(partitions);
        }
        if (cooperative) {
            discard_error(rd_kafka_incremental_assign(handle, partitions));
        } else {
            rd_kafka_assign(handle, partitions);
        }
        const std::vector<Partition> added = partitions_in(partitions);
        source.assigned_.insert(added.begin(), added.end());
        for (const Partition& partition : added) {
            source.stale_positions_[partition] = source.client_position(partition);
        }
        source.listener_.on_assigned(added);
        source.listener_.on_source_event(Event::Kind::assigned, describe(partitions));
        return;
    }
    // Everything stored is committed work; the next owner should not see it again.
    if (!source.uncommitted_.empty()) {
        source.commit(true);
    }
    source.revoke(partitions);
    if (cooperative) {
        discard_error(rd_kafka_incremental_unassign(handle, partitions));
    } else {
        rd_kafka_assign(handle, nullptr);
    }
    source.listener_.on_source_event(Event::Kind::revoked, describe(partitions));
}

// The tracker may still seek elsewhere. A lookup by the client itself could overrule that seek.
void KafkaSource::start_at_end(rd_kafka_topic_partition_list_t* partitions) {
    const std::vector<Partition> added = partitions_in(partitions);
    std::set<Partition> without_offset;
    for (const auto& [partition, found] : ask_group({added.begin(), added.end()})) {
        if (found.offset < 0) {
            without_offset.insert(partition);
        }
    }
    for (const auto& [partition, offsets] :
         ranges(without_offset, std::chrono::milliseconds(query_timeout_ms))) {
        if (offsets) {
            rd_kafka_topic_partition_list_set_offset(partitions, partition.first.c_str(),
                                                     partition.second, offsets->end);
        }
    }
}

// Each with the address that it is about. The same one comes again after half a minute.
void KafkaSource::trouble(rd_kafka_t* handle, int code, const char* reason, void* self) {
    // That all brokers are down only sums up the errors before it; fatal_error() tells the other.
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && code != RD_KAFKA_RESP_ERR__FATAL) {
        static_cast<KafkaSource*>(self)->listener_.on_source_event(
            Event::Kind::trouble, kafka::handle_error(handle, code, reason));
    }
}

void KafkaSource::revoke(const rd_kafka_topic_partition_list_t* partitions) {
    const std::vector<Partition> gone = partitions_in(partitions);
    std::erase_if(collected_, [&](const Message& message) {
        return std::ranges::find(gone, partition_of(*message)) != gone.end();
    });
    // A pause outlives the assignment in librdkafka, and nobody would end it when the partition is
    // back.
    for (const Partition& partition : gone) {
        assigned_.erase(partition);
        uncommitted_.erase(partition);
        if (paused_.contains(partition)) {
            resume(partition);
        }
    }
    listener_.on_revoked(gone);
}

std::vector<Message> KafkaSource::poll(std::chrono::milliseconds patience) {
    const auto now = [] { return std::chrono::steady_clock::now(); };
    if (now() >= next_commit_ && (!uncommitted_.empty() || now() >= next_check_)) {
        start_again(commit(false));
        next_commit_ = now() + commit_interval;
        next_check_ = now() + check_interval;
    }
    auto deadline = now() + patience;
    while (collected_.size() < options_.batch_records) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - now());
        Message message(rd_kafka_consumer_poll(
            handle_, static_cast<int>(std::max<std::int64_t>(0, left.count()))));
        if (message == nullptr) {
            if (left.count() <= 0) {
                break;
            }
            continue;
        }
        if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR && message->rkt != nullptr &&
            assigned_.contains(partition_of(*message))) {
            listener_.on_fetch_error(partition_of(*message),
                                     rd_kafka_message_errstr(message.get()));
        }
        // librdkafka would go on behind a batch that it cannot decode.
        if (message->rkt != nullptr && (message->err == RD_KAFKA_RESP_ERR__BAD_MSG ||
                                        message->err == RD_KAFKA_RESP_ERR__BAD_COMPRESSION ||
                                        message->err == RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED)) {
            unreadable_ =
                fmt::format("{}[{}] cannot be read: {}", rd_kafka_topic_name(message->rkt),
                            message->partition, rd_kafka_message_errstr(message.get()));
            break;
        }
        if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            listener_.on_source_event(Event::Kind::trouble, rd_kafka_message_errstr(message.get()));
            continue;
        }
        if (collected_.empty()) {
            deadline = now() + options_.batch_wait;
        }
        stale_positions_.erase(partition_of(*message));
        collected_.push_back(std::move(message));
    }
    return std::exchange(collected_, {});
}

std::optional<std::string> KafkaSource::fatal_error() const {
    std::array<char, 512> reason{};
    if (rd_kafka_fatal_error(handle_, reason.data(), reason.size()) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        return unreadable_;
    }
    return std::string(reason.data());
}

void KafkaSource::store(const Partition& partition, GroupOffset next) {
    uncommitted_[partition] = std::move(next);
}

std::set<Partition> KafkaSource::commit(bool waits) {
    if (rd_kafka_assignment_lost(handle_) != 0) {
        return {};
    }
    // Kafka deletes a group's offsets with their topic. A commit would hide that.
    std::set<Partition> unchecked;
    std::ranges::set_intersection(assigned_, had_offset_,
                                  std::inserter(unchecked, unchecked.end()));
    std::set<Partition> vanished;
    for (const auto& [partition, found] : ask_group(unchecked)) {
        unchecked.erase(partition);
        if (found.offset < 0) {
            vanished.insert(partition);
            uncommitted_.erase(partition);
        }
    }
    PartitionList list;
    for (const auto& [partition, next] : uncommitted_) {
        if (unchecked.contains(partition)) {
            continue;
        }
        // The next check must know whether a partition's first commit has succeeded.
        waits = waits || !had_offset_.contains(partition);
        rd_kafka_topic_partition_t& entry = list.add(partition);
        entry.offset = next.offset;
        entry.metadata = rd_kafka_mem_calloc(handle_, next.metadata.size() + 1, 1); // the list's
        entry.metadata_size =
            next.metadata.copy(static_cast<char*>(entry.metadata), next.metadata.size());
    }
    if (list.get()->cnt > 0 && waits) {
        rd_kafka_commit_queue(handle_, list.get(), nullptr, confirm, this);
    } else if (list.get()->cnt > 0) {
        rd_kafka_commit(handle_, list.get(), 1);
    }
    return vanished;
}

void KafkaSource::start_again(const std::set<Partition>& partitions) {
    for (const Partition& partition : partitions) {
        const auto offsets = range(partition);
        if (!offsets) {
            return; // the topic may not exist yet, and the next check finds the partition again
        }
        had_offset_.erase(partition);
        store(partition, {.offset = offsets->first});
        listener_.on_offset_vanished(partition, offsets->first);
    }
}

// An offset is committed again until the brokers confirm it.
void KafkaSource::confirm(rd_kafka_t*, rd_kafka_resp_err_t code,
                          rd_kafka_topic_partition_list_t* offsets, void* self) {
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR || offsets == nullptr) {
        return;
    }
    auto& source = *static_cast<KafkaSource*>(self);
    for (const auto& entry : entries_of(offsets)) {
        if (entry.err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            continue;
        }
        const Partition partition(entry.topic, entry.partition);
        source.had_offset_.insert(partition);
        const auto stored = source.uncommitted_.find(partition);
        if (stored != source.uncommitted_.end() && stored->second == offset_in(entry)) {
            source.uncommitted_.erase(stored);
        }
    }
}

std::map<Partition, GroupOffset> KafkaSource::committed(const std::set<Partition>& partitions) {
    std::map<Partition, GroupOffset> offsets = ask_group(partitions);
    for (auto& [partition, found] : offsets) {
        if (found.offset >= 0) {
            had_offset_.insert(partition);
        }
        if (const auto stored = uncommitted_.find(partition); stored != uncommitted_.end()) {
            found = stored->second;
        }
    }
    return offsets;
}

std::map<Partition, GroupOffset> KafkaSource::ask_group(const std::set<Partition>& partitions) {
    if (partitions.empty()) {
        return {};
    }
    PartitionList list;
    for (const Partition& partition : partitions) {
        list.add(partition);
    }
    const auto code = rd_kafka_committed(handle_, list.get(), query_timeout_ms);
    std::map<Partition, GroupOffset> offsets;
    for (const auto& entry : entries_of(list.get())) {
        if (const auto error = code == RD_KAFKA_RESP_ERR_NO_ERROR ? entry.err : code;
            error != RD_KAFKA_RESP_ERR_NO_ERROR) {
            listener_.on_source_event(
                Event::Kind::trouble,
                fmt::format("cannot read the group's offset: {}", rd_kafka_err2str(error)));
            continue;
        }
        offsets[{entry.topic, entry.partition}] = offset_in(entry);
    }
    return offsets;
}

std::expected<Range, std::string> KafkaSource::range(const Partition& partition) {
    Range found;
    const auto code =
        rd_kafka_query_watermark_offsets(handle_, partition.first.c_str(), partition.second,
                                         &found.first, &found.end, query_timeout_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return std::unexpected(std::string(rd_kafka_err2str(code)));
    }
    return found;
}

KafkaSource::RangeRequest KafkaSource::request_range(const Partition& partition) {
    const auto task = std::make_shared<std::packaged_task<Ranges::mapped_type()>>(
        [this, partition] { return range(partition); });
    RangeRequest request{.began = std::chrono::steady_clock::now(), .answer = task->get_future()};
    try {
        request.thread = std::jthread([task] {
            pthread_setname_np(pthread_self(), "kafka-range");
            (*task)();
        });
    } catch (const std::system_error&) { // no thread can start
        (*task)();
    }
    return request;
}

Ranges KafkaSource::ranges(const std::set<Partition>& partitions,
                           std::chrono::milliseconds patience) {
    const auto now = std::chrono::steady_clock::now();
    // A request that still runs must stay, because librdkafka can take a minute to end it.
    std::erase_if(range_requests_, [now](const auto& entry) {
        const RangeRequest& request = entry.second;
        return now - request.began > range_lifetime &&
               request.answer.wait_until(now) == std::future_status::ready;
    });
    for (const Partition& partition : partitions) {
        if (!range_requests_.contains(partition)) {
            range_requests_.emplace(partition, request_range(partition));
        }
    }
    Ranges found;
    for (const Partition& partition : partitions) {
        RangeRequest& request = range_requests_.at(partition);
        if (request.answer.wait_until(request.began + patience) == std::future_status::ready) {
            found.emplace(partition, request.answer.get());
            range_requests_.erase(partition);
        }
    }
    return found;
}

std::expected<int, std::string> KafkaSource::count_partitions(const std::string& topic) {
    const std::unique_ptr<rd_kafka_topic_t, decltype(&rd_kafka_topic_destroy)> named(
        rd_kafka_topic_new(handle_, topic.c_str(), nullptr), &rd_kafka_topic_destroy);
    const rd_kafka_metadata_t* metadata = nullptr;
    const auto code = rd_kafka_metadata(handle_, 0, named.get(), &metadata, query_timeout_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return std::unexpected(std::string(rd_kafka_err2str(code)));
    }
    const int count = metadata->topic_cnt == 1 ? metadata->topics->partition_cnt : 0;
    rd_kafka_metadata_destroy(metadata);
    if (count == 0) {
        return std::unexpected("the broker does not know the topic");
    }
    return count;
}

Range KafkaSource::fetched_range(const Partition& partition) const {
    Range found;
    rd_kafka_get_watermark_offsets(handle_, partition.first.c_str(), partition.second, &found.first,
                                   &found.end);
    return found;
}

bool KafkaSource::has_deleted(const Partition& partition, std::int64_t offset) {
    if (const std::int64_t first = fetched_range(partition).first; first >= 0 && first <= offset) {
        return false;
    }
    const auto offsets = range(partition);
    if (!offsets) {
        throw std::runtime_error("cannot read the partition's first offset: " + offsets.error());
    }
    return offsets->first > offset;
}

std::int64_t KafkaSource::client_position(const Partition& partition) const {
    PartitionList list;
    const rd_kafka_topic_partition_t& entry = list.add(partition);
    rd_kafka_position(handle_, list.get());
    return entry.offset;
}

std::int64_t KafkaSource::position(const Partition& partition) const {
    const std::int64_t offset = client_position(partition);
    const auto stale = stale_positions_.find(partition);
    const bool is_stale = stale != stale_positions_.end() && stale->second == offset;
    return is_stale || unreadable_ || paused_.contains(partition) ? -1 : offset;
}

bool KafkaSource::pause_at(const Partition& partition, std::int64_t offset) {
    PartitionList list;
    rd_kafka_topic_partition_t& entry = list.add(partition);
    entry.offset = offset;
    rd_kafka_pause_partitions(handle_, list.get());
    paused_.insert(partition);
    stale_positions_[partition] = client_position(partition);
    entry.err = RD_KAFKA_RESP_ERR_NO_ERROR;
    if (rd_kafka_error_t* error = rd_kafka_seek_partitions(handle_, list.get(), seek_timeout_ms)) {
        listener_.on_source_event(Event::Kind::trouble, rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
        return false;
    }
    if (entry.err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        listener_.on_source_event(Event::Kind::trouble, rd_kafka_err2str(entry.err));
        return false;
    }
    return true;
}

void KafkaSource::resume(const Partition& partition) {
    PartitionList list;
    list.add(partition);
    rd_kafka_resume_partitions(handle_, list.get());
    paused_.erase(partition);
}

void KafkaSource::close() {
    collected_.clear();
    if (!uncommitted_.empty()) {
        commit(true);
    }
    uncommitted_.clear();
    rd_kafka_consumer_close(handle_);
}

} // namespace concordat::inbox
