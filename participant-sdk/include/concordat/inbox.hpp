// Acting on a message exactly once: the idempotent Kafka consumer.
//
// What: reads records, and for each one that is new runs the service's handler inside a database
// transaction that also records the message and the partition's position. The effect and the fact
// that it happened commit together; a record that is delivered again is skipped. Offsets are stored
// only after the commit.
// Why: brokers deliver at least once; a crash between effect and offset repeats the record.
//
// Identity: topic, header "ce_source" and id together. The id is header "id" (Debezium preset of
// concordat-relay), else "ce_id" (CloudEvents). A record without one is known by its partition,
// offset and time stamp: one that was produced twice is two messages. A record of a retry topic
// counts under its origin (the headers "kafka_original-…" or "kafka_dlt-original-…").
// Order: records of a partition are handled in their order. While one fails, its partition waits
// and the others go on.
// Forgetting: an id is kept for `keep` after its processing, and its offset for ever. So a record
// takes effect once
// - however often and late Kafka delivers it, and whatever has become of the group's offsets;
// - though it was produced twice, if the second one is read within `keep`.
// While the tables or the role's privileges are older than version 0.9.0, the consumer reports
// `trouble` and handles no record.
// Restores: if the database has lost commits, the consumer reports `trouble` and reads again from
// the database's position. To skip records, stop the group and reset its offsets in Kafka.
//
// Threading: run() occupies the calling thread, and the handler runs on it; stop() and statistics()
// from any thread. Ownership: the handler is kept. Errors: none leave run() but those that no retry
// can cure: at the start, and when another consumer with the same group.instance.id takes its
// place; everything else is retried, logged through `on_event`, and counted. A
// handler that throws has failed.
// Durability: effects are on disk before the offset is stored, whatever the database's default
// (synchronous_commit is switched on where it is off).
#pragma once

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/strict.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pqxx {
class transaction_base;
} // namespace pqxx

namespace concordat::inbox {

// Views into the record; valid during the handler's call.
struct Record {
    // The id, "sha256:" and its digest in hexadecimal if it is longer than 200 bytes or not
    // printable ASCII, or topic/partition/offset. Another source or topic may have the same one.
    std::string message_id;
    std::string_view topic;
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::optional<std::string_view> key;
    std::optional<std::string_view> payload; // none: a tombstone
    std::vector<std::pair<std::string_view, std::string_view>> headers;
    std::int64_t timestamp_ms = 0; // the row's, where the relay tells it in a header; 0: none

    [[nodiscard]] std::optional<std::string_view> header(std::string_view name) const noexcept;
};

struct HandlerError {
    std::string detail;
    // False: trying again is pointless; the record goes the way of `on_failure` at once.
    bool retry = true;
};
// Does its work through the given transaction only, and neither commits nor aborts it.
using Handler =
    std::function<std::expected<void, HandlerError>(pqxx::transaction_base&, const Record&)>;

enum class OnFailure : std::uint8_t {
    block,       // try for ever, with pauses: the partition waits
    dead_letter, // after max_attempts to the dead-letter topic, then on with the next record
    park,        // after max_attempts into a table, which `concordat inbox parked` shows
};

struct Event {
    enum class Kind : std::uint8_t {
        assigned,      // partitions were given to this consumer
        revoked,       // partitions were taken away
        retrying,      // a record failed and will be tried again
        dead_lettered, // a record went to the dead-letter topic, or was parked
        trouble,       // database or broker away, or commits lost; going on
    };
    Kind kind;
    std::string detail;
};

struct Options {
    // The name under which ids are kept; 1 to 200 bytes, stable for ever. ASCII is the same name
    // whatever client_encoding the role has.
    std::string consumer{};
    std::string bootstrap_servers{};
    std::string group{}; // empty: the consumer's name
    std::vector<std::string> topics{};
    std::string conninfo{}; // libpq; the database of the effects
    std::map<std::string, std::string> kafka_properties{};

    std::size_t batch_records = 500; // handled in one transaction
    std::chrono::milliseconds batch_wait{5};
    std::chrono::milliseconds first_retry{100};
    std::chrono::milliseconds longest_retry{30'000};
    OnFailure on_failure = OnFailure::block;
    unsigned max_attempts = 10;      // dead_letter and park
    std::string dead_letter_topic{}; // dead_letter only
    std::chrono::hours keep{8 * 24}; // a retention that is stored in the database overrides it
    // Called on the thread of run(). None: events are lines of <concordat/log.hpp>.
    std::function<void(const Event&)> on_event{};
    // A file whose first line is the password, for `conninfo`, which then names none. Read for each
    // new connection: a password or token that is replaced there needs no restart.
    std::string password_file{};
    bool strict =
        true; // `false` is an error: an unknown record always waits for `concordat inbox settle`
    // Returns a record's id, in place of the id header. An empty id identifies the record by its
    // position. If it throws, the record has failed.
    std::function<std::string(const Record&)> id_of{};
    // Unless the port is 0, run() answers GET /metrics there with Consumer::metrics().
    std::string metrics_address = "127.0.0.1";
    std::uint16_t metrics_port = 0;
    // By default a record waits while `dead_letter_topic` has one replica among several brokers.
    bool accept_unreplicated = false;
};

struct Statistics {
    std::uint64_t handled = 0;    // effects committed
    std::uint64_t duplicates = 0; // records that were skipped: they had taken effect before
    std::uint64_t failures = 0;   // handler calls that failed
    std::uint64_t dead_lettered = 0;
    std::uint64_t batches = 0; // transactions committed
    std::uint64_t rewinds = 0; // partitions read again because the database had lost commits
    std::uint64_t parked = 0;
    std::uint64_t unknown = 0;      // attempts at records that the inbox cannot place
    std::uint64_t id_conflicts = 0; // duplicates with another key or payload; see Options::id_of
};

struct Error {
    std::string detail;
};

class Consumer {
public:
    // Checks the options and connects to nothing yet.
    CONCORDAT_OF_INBOX [[nodiscard]] static std::expected<std::unique_ptr<Consumer>, Error>
    create(Options options, Handler handler);
    ~Consumer();
    Consumer(const Consumer&) = delete;
    Consumer& operator=(const Consumer&) = delete;

    // Until stop(), or an error that no retry can cure: what is in hand is committed, its offsets
    // too, and the group is left.
    [[nodiscard]] std::expected<void, Error> run();
    void stop() noexcept; // also from a signal handler
    [[nodiscard]] Statistics statistics() const noexcept;
    // The same in the text format of Prometheus, for the service's own /metrics. It adds gauges
    // for parked records, blocked partitions and lost offsets.
    [[nodiscard]] std::string metrics() const;

private:
    friend struct ConsumerFactory;
    class State;
    explicit Consumer(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

/// Whether a record must wait after a concordat::Error, like must_wait() of <concordat/error.hpp>.
/// It is a template so that this header declares no second type with the name Error.
template <class AnyError, class Kind = decltype(AnyError::kind), class = decltype(AnyError::code)>
[[nodiscard]] bool must_wait(const AnyError& error) noexcept {
    const auto has_code = [&error](auto... listed) { return ((error.code == listed) || ...); };
    if (error.effect == decltype(error.effect)::unknown &&
        (!error.xid.empty() || has_code("not-done", "bad-answer"))) {
        return true;
    }
    if (error.kind == Kind::conflict) {
        return !has_code("already-decided", "registration-closed", "nothing-to-settle",
                         "steps-differ", "lock-deadlock", "already-exists");
    }
    return error.kind == Kind::unavailable || error.kind == Kind::stopped ||
           has_code("unauthenticated", "forbidden", "route-not-found", "method-not-allowed",
                    "request-timeout", "misdirected", "session-ended", "claim-ended", "lock-lost",
                    "unsupported-media-type", "internal-error", "outcome-unknown", "unreachable");
}

} // namespace concordat::inbox
