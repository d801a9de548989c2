#include "participant-sdk/relay/kafka/producer.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/relay/kafka/login.hpp"

#include <sys/socket.h>

#include <array>
#include <utility>

namespace concordat::relay {
namespace {

void write_log(const rd_kafka_t*, int level, const char* facility, const char* text) {
    // Syslog levels; librdkafka's warnings are mostly what its error events say as well.
    daemon::log_event(level <= 3 ? daemon::Severity::warning : daemon::Severity::debug,
                      "kafka_client", {{"facility", facility}, {"message", text}});
}

// The kernel normally goes on sending what a closed socket holds. After a cut, an old event would
// then arrive behind newer ones of its key, and compaction would keep it.
int open_socket_without_linger(int domain, int type, int protocol, void* /*producer*/) {
    const int descriptor = ::socket(domain, type | SOCK_CLOEXEC, protocol);
    if (descriptor >= 0) {
        const linger discards{.l_onoff = 1, .l_linger = 0};
        ::setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &discards, sizeof discards);
    }
    return descriptor;
}

} // namespace

Fault classify(rd_kafka_resp_err_t code) noexcept {
    switch (static_cast<int>(code)) {
    case RD_KAFKA_RESP_ERR_NO_ERROR:
        return Fault::none;
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_MSG_SIZE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
        return Fault::record;
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
        return Fault::topic;
    default:
        return Fault::producer;
    }
}

std::expected<kafka::Configuration, std::string>
make_kafka_configuration(const Options::Kafka& options,
                         const std::map<std::string, std::string>& further) {
    std::map<std::string, std::string> values{
        {"bootstrap.servers", options.bootstrap_servers},
        {"client.id", "concordat-relay"},
        {"log_level", "4"},
        // Brokers that went away are asked again within a second, not after ten.
        {"reconnect.backoff.ms", "50"},
        {"reconnect.backoff.max.ms", "1000"},
        {"socket.keepalive.enable", "true"},
        // Partitions that are added in a quiet hour are used before the next traffic, in which the
        // order of keys would suffer.
        {"topic.metadata.refresh.interval.ms", "10000"},
        // A topic that is missing by a typing mistake is to be reported, not made by the broker.
        {"allow.auto.create.topics", "false"},
    };
    const auto add = [&](const char* name, const std::string& value) {
        if (!value.empty()) {
            values[name] = value;
        }
    };
    add("security.protocol", options.security_protocol);
    add("ssl.ca.location", options.ca_file);
    add("ssl.certificate.location", options.certificate_file);
    add("ssl.key.location", options.key_file);
    auto login = login_properties(options);
    if (!login) {
        return std::unexpected(login.error());
    }
    values.merge(*login);
    for (const auto& [name, value] : options.properties) {
        values[name] = value;
    }
    for (const auto& [name, value] : further) {
        values[name] = value;
    }
    auto conf = kafka::make_configuration(std::move(values));
    if (conf) {
        rd_kafka_conf_set_log_cb(conf->get(), write_log);
    }
    return conf;
}

std::map<std::string, std::string> producer_settings(const Options::Kafka& options,
                                                     std::size_t window_rows) {
    std::map<std::string, std::string> settings{
        {"enable.idempotence", "true"},
        {"enable.gapless.guarantee", "true"},
        // Never give a record up: a record that times out while later ones succeed is a hole.
        {"message.timeout.ms", "0"},
        // As the Java client places keys, so that consumers and other producers agree.
        {"partitioner", "murmur2_random"},
        {"linger.ms", std::to_string(options.linger.count())},
        {"message.max.bytes", std::to_string(options.max_message_bytes)},
        {"batch.size", std::to_string(options.batch_bytes)},
        {"compression.type", options.compression},
        // The relay's own window is smaller: the queue is never the limit.
        {"queue.buffering.max.messages", std::to_string(window_rows + 1000)},
        {"queue.buffering.max.kbytes", "1048576"},
    };
    // Those that the operator may set were asked for by name. A queue that is smaller than the
    // window is full now and then, which the relay waits for.
    for (const auto& [name, value] : options.properties) {
        settings.erase(name);
    }
    return settings;
}

std::expected<std::unique_ptr<Producer>, std::string>
Producer::create(const Options::Kafka& options, std::size_t window_rows, int wake_descriptor,
                 Listener& listener) {
    auto conf = make_kafka_configuration(options, producer_settings(options, window_rows));
    if (!conf) {
        return std::unexpected(conf.error());
    }
    std::unique_ptr<Producer> producer(new Producer(listener));
    rd_kafka_conf_set_opaque(conf->get(), producer.get());
    rd_kafka_conf_set_dr_msg_cb(conf->get(), report);
    rd_kafka_conf_set_error_cb(conf->get(), trouble);
    rd_kafka_conf_set_throttle_cb(conf->get(), throttle);
    rd_kafka_conf_set_socket_cb(conf->get(), open_socket_without_linger);
    const auto handle = kafka::make_client(RD_KAFKA_PRODUCER, std::move(*conf));
    if (!handle) {
        return std::unexpected(handle.error());
    }
    producer->handle_ = *handle;
    rd_kafka_queue_t* queue = rd_kafka_queue_get_main(producer->handle_);
    static constexpr std::uint64_t one = 1;
    rd_kafka_queue_io_event_enable(queue, wake_descriptor, &one, sizeof one);
    rd_kafka_queue_destroy(queue);
    return producer;
}

Producer::~Producer() {
    if (handle_ == nullptr) {
        return;
    }
    rd_kafka_queue_t* queue = rd_kafka_queue_get_main(handle_);
    rd_kafka_queue_io_event_enable(queue, -1, nullptr, 0);
    rd_kafka_queue_destroy(queue);
    for (const auto& [name, topic] : topics_) {
        rd_kafka_topic_destroy(topic);
    }
    rd_kafka_destroy(handle_);
}

rd_kafka_topic_t* Producer::topic(const std::string& name) {
    const auto [entry, added] = topics_.try_emplace(name, nullptr);
    if (added) {
        entry->second = rd_kafka_topic_new(handle_, name.c_str(), nullptr);
    }
    return entry->second;
}

rd_kafka_resp_err_t Producer::produce(const OutboundRecord& record) {
    rd_kafka_topic_t* handle = topic(*record.topic);
    if (handle == nullptr) {
        return RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION;
    }
    rd_kafka_headers_t* headers = rd_kafka_headers_new(record.headers->size());
    for (const auto& [name, value] : *record.headers) {
        rd_kafka_header_add(headers, name.data(), static_cast<ssize_t>(name.size()), value.data(),
                            static_cast<ssize_t>(value.size()));
    }
    std::array<rd_kafka_vu_t, 7> fields{};
    fields[0].vtype = RD_KAFKA_VTYPE_RKT;
    fields[0].u.rkt = handle;
    fields[1].vtype = RD_KAFKA_VTYPE_VALUE;
    // librdkafka does not write to it; its type only lacks the const.
    fields[1].u.mem.ptr = record.payload ? const_cast<char*>(record.payload->data()) : nullptr;
    fields[1].u.mem.size = record.payload ? record.payload->size() : 0;
    fields[2].vtype = RD_KAFKA_VTYPE_KEY;
    fields[2].u.mem.ptr = record.key ? const_cast<char*>(record.key->data()) : nullptr;
    fields[2].u.mem.size = record.key ? record.key->size() : 0;
    fields[3].vtype = RD_KAFKA_VTYPE_TIMESTAMP;
    fields[3].u.i64 = record.timestamp_ms;
    fields[4].vtype = RD_KAFKA_VTYPE_HEADERS;
    fields[4].u.headers = headers;
    fields[5].vtype = RD_KAFKA_VTYPE_OPAQUE;
    fields[5].u.ptr = record.tag;
    fields[6].vtype = RD_KAFKA_VTYPE_MSGFLAGS;
    fields[6].u.i = 0; // neither copy nor free the value
    rd_kafka_error_t* error = rd_kafka_produceva(handle_, fields.data(), fields.size());
    if (error == nullptr) {
        ++outstanding_;
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    const rd_kafka_resp_err_t code = rd_kafka_error_code(error);
    rd_kafka_error_destroy(error);
    rd_kafka_headers_destroy(headers);
    return code;
}

// The same function that the setting "partitioner" names.
std::int32_t Producer::partition_of(std::string_view key, std::int32_t partitions) {
    return rd_kafka_msg_partitioner_murmur2(nullptr, key.data(), key.size(), partitions, nullptr,
                                            nullptr);
}

int Producer::poll() {
    return rd_kafka_poll(handle_, 0);
}

void Producer::purge() {
    rd_kafka_purge(handle_, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT |
                                RD_KAFKA_PURGE_F_NON_BLOCKING);
}

void Producer::purge_queued() {
    rd_kafka_purge(handle_, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING);
}

void Producer::report(rd_kafka_t*, const rd_kafka_message_t* message, void* self) {
    auto& producer = *static_cast<Producer*>(self);
    --producer.outstanding_;
    producer.listener_.on_report(message->_private, message->err, message->partition);
}

void Producer::trouble(rd_kafka_t* handle, int code, const char* reason, void* self) {
    auto& producer = *static_cast<Producer*>(self);
    auto error = static_cast<rd_kafka_resp_err_t>(code);
    std::string text = kafka::handle_error(handle, code, reason);
    if (error == RD_KAFKA_RESP_ERR__FATAL) {
        std::array<char, 512> detail{};
        error = rd_kafka_fatal_error(handle, detail.data(), detail.size());
        text = detail.data();
        producer.fatal_ = text;
    }
    producer.listener_.on_trouble(error, text);
}

void Producer::throttle(rd_kafka_t*, const char* broker, std::int32_t, int time_ms, void* self) {
    static_cast<Producer*>(self)->listener_.on_throttle(broker, std::chrono::milliseconds(time_ms));
}

} // namespace concordat::relay
