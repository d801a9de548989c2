#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/metric_text.hpp"
#include "participant-sdk/src/inbox/dead_letter.hpp"
#include "participant-sdk/src/inbox/kafka_source.hpp"
#include "participant-sdk/src/inbox/store.hpp"
#include "participant-sdk/src/inbox/warnings.hpp"

#include <concordat/inbox.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <span>
#include <stdexcept>

namespace concordat::inbox {
namespace {

void log_event(const std::string& consumer, const Event& event) {
    const auto [level, name] = [&event]() -> std::pair<LogLevel, std::string_view> {
        switch (event.kind) {
        case Event::Kind::assigned:
            return {LogLevel::info, "inbox_assigned"};
        case Event::Kind::revoked:
            return {LogLevel::info, "inbox_revoked"};
        case Event::Kind::retrying:
            return {LogLevel::warning, "inbox_retrying"};
        case Event::Kind::dead_lettered:
            return {LogLevel::warning, "inbox_dead_lettered"};
        case Event::Kind::trouble:
            break;
        }
        return {LogLevel::warning, "inbox_trouble"};
    }();
    wire::log({level, name, consumer + ": " + event.detail});
}

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds poll_patience{100};
constexpr std::chrono::minutes maintenance_interval{60};
constexpr std::chrono::minutes maintenance_retry{1};
constexpr std::chrono::minutes examination_interval{1};
constexpr std::chrono::seconds connect_retry{1};
constexpr std::chrono::seconds loss_check_interval{5};

struct Pause {
    Clock::time_point until;
    unsigned attempts = 0;   // of the record at the offset, for the length of the pause
    unsigned failures = 0;   // those that were the record's own fault, not the database's
    std::int64_t offset = 0; // that failed
    bool paused = false;
    bool rewound = false; // the next record that comes is the one at the offset
};

enum class Outcome : std::uint8_t { committed, record_failed, database_failed };

} // namespace

std::optional<std::string_view> Record::header(std::string_view name) const noexcept {
    for (const auto& [header_name, value] : headers) {
        if (header_name == name) {
            return value;
        }
    }
    return std::nullopt;
}

class Consumer::State final : private SourceListener {
public:
    State(Options options, const ConsumerFactory::MakeStore& make_store)
        : options_(std::move(options)), dead_letter_(options_), store_(make_store(options_)) {}

    std::expected<void, Error> run();
    void stop() noexcept { stopping_ = true; }
    [[nodiscard]] const std::string& name() const noexcept { return options_.consumer; }
    [[nodiscard]] Statistics statistics() const noexcept;

private:
    void on_source_event(Event::Kind kind, const std::string& detail) override {
        tell(kind, detail);
    }
    void on_assigned(const std::vector<Partition>& partitions) override {
        for (const Partition& partition : partitions) {
            assigned_.insert(partition);
            if (tracker_) {
                tracker_->assign(partition);
            }
        }
        next_loss_check_ = {};
    }
    void on_revoked(const std::vector<Partition>& partitions) override {
        for (const Partition& partition : partitions) {
            pauses_.erase(partition);
            assigned_.erase(partition);
            warned_of_unknown_.erase(partition);
            if (tracker_) {
                tracker_->revoke(partition);
            }
        }
    }
    void on_offset_vanished(const Partition& partition, std::int64_t earliest) override {
        warn(options_, partition,
             "the consumer starts again at the earliest offset: the group's offset has vanished, "
             "as it does when a topic is recreated");
        on_revoked({partition}); // the tracker forgets its offset and its checkpoint
        on_assigned({partition});
        seek(partition, earliest);
    }
    void seek(const Partition& partition, std::int64_t offset);
    void tell(Event::Kind kind, const std::string& detail);
    [[nodiscard]] std::expected<void, std::string> connect();
    void examine();
    void maintain();
    // Seeks where the database says, as after it has lost commits.
    void check_for_loss();
    void resume_due();
    void process(std::span<const Message> batch);
    void process_one_by_one(std::span<const Message> batch);
    [[nodiscard]] bool process_single(const Message& message);
    [[nodiscard]] Outcome attempt(std::span<const Message> batch, HandlerError& error);
    // Returns the verdicts. Throws if a strict consumer meets an unknown record.
    [[nodiscard]] std::vector<Verdict> enter(std::span<const Message> batch,
                                             const std::vector<Record>& records);
    void count(const std::vector<Verdict>& verdicts);
    // The service's function, as a part of the trace that the record names.
    [[nodiscard]] std::expected<void, HandlerError> handle(const Record& record);
    // Parks the record, or makes it a dead letter.
    [[nodiscard]] bool put_aside(const Message& message, const std::string& reason);
    [[nodiscard]] unsigned failures_of(const Message& message) const;
    void fail(const Message& message, const std::string& detail, Outcome outcome);

    const Options options_;
    DeadLetter dead_letter_;
    std::unique_ptr<KafkaSource> source_;
    const std::unique_ptr<Store> store_;
    std::unique_ptr<Tracker> tracker_; // none before the first connection
    std::set<Partition> assigned_;
    std::set<Partition> warned_of_unknown_;
    std::map<Partition, Pause> pauses_;
    Clock::time_point next_maintenance_{};
    Clock::time_point next_examination_{};
    Clock::time_point next_loss_check_{};
    std::atomic<bool> stopping_{false};
    std::atomic<std::uint64_t> handled_{0};
    std::atomic<std::uint64_t> duplicates_{0};
    std::atomic<std::uint64_t> failures_{0};
    std::atomic<std::uint64_t> dead_lettered_{0};
    std::atomic<std::uint64_t> batches_{0};
    std::atomic<std::uint64_t> rewinds_{0};
    std::atomic<std::uint64_t> parked_{0};
    std::atomic<std::uint64_t> unknown_{0};
};

void Consumer::State::tell(Event::Kind kind, const std::string& detail) {
    options_.on_event({.kind = kind, .detail = detail});
}

Statistics Consumer::State::statistics() const noexcept {
    return {.handled = handled_,
            .duplicates = duplicates_,
            .failures = failures_,
            .dead_lettered = dead_lettered_,
            .batches = batches_,
            .rewinds = rewinds_,
            .parked = parked_,
            .unknown = unknown_};
}

std::expected<void, std::string> Consumer::State::connect() {
    if (store_->is_open()) {
        return {};
    }
    try {
        store_->open();
        examine();
    } catch (const std::exception& error) {
        store_->close();
        tell(Event::Kind::trouble, error.what());
        return std::unexpected(std::string(error.what()));
    }
    next_loss_check_ = {};
    return {};
}

// Tables may be made, and rights be given, while the consumer works.
void Consumer::State::examine() {
    if (auto tracker = store_->examine(*source_, tracker_ != nullptr)) {
        tracker_ = std::move(tracker);
        for (const Partition& partition : assigned_) {
            tracker_->assign(partition);
        }
    }
    next_examination_ = Clock::now() + examination_interval;
}

void Consumer::State::maintain() {
    const auto now = Clock::now();
    if (now < next_maintenance_) {
        return;
    }
    if (!connect()) {
        next_maintenance_ = now + connect_retry;
        return;
    }
    std::string complaint;
    try {
        Maintenance done = store_->maintain();
        if (done.has_more) {
            return;
        }
        complaint = std::move(done.complaint);
    } catch (const std::exception& error) {
        complaint = error.what();
        store_->close();
    }
    next_maintenance_ = now + (complaint.empty() ? maintenance_interval : maintenance_retry);
    if (!complaint.empty()) {
        tell(Event::Kind::trouble, fmt::format("inbox maintenance: {}", complaint));
    }
}

std::expected<void, Error> Consumer::State::run() {
    auto source = KafkaSource::open(options_, *this);
    if (!source) {
        return std::unexpected(Error{.detail = source.error()});
    }
    source_ = std::move(*source);
    std::optional<std::string> fatal;
    while (!stopping_ && !fatal) {
        maintain();
        resume_due();
        std::vector<Message> batch = source_->poll(poll_patience);
        check_for_loss();
        std::erase_if(batch, [this](const Message& message) { // fetched before a seek
            const auto pause = pauses_.find(partition_of(*message));
            return pause != pauses_.end() && pause->second.paused;
        });
        if (!batch.empty()) {
            process(batch);
        }
        fatal = source_->fatal_error();
    }
    source_->close();
    source_.reset();
    tracker_.reset();
    store_->close();
    if (fatal) {
        return std::unexpected(Error{.detail = std::move(*fatal)});
    }
    return {};
}

void Consumer::State::seek(const Partition& partition, std::int64_t offset) {
    pauses_[partition] = {.until = Clock::now(),
                          .offset = offset,
                          .paused = true,
                          .rewound = source_->pause_at(partition, offset)};
}

void Consumer::State::check_for_loss() {
    if (Clock::now() < next_loss_check_) {
        return;
    }
    const auto go_to = [this](const Partition& partition, std::int64_t offset, bool is_loss) {
        seek(partition, offset);
        rewinds_ += is_loss ? 1 : 0;
    };
    try {
        if (connect()) {
            if (Clock::now() >= next_examination_) {
                examine();
            }
            tracker_->check(go_to);
        }
    } catch (const std::exception& error) {
        store_->close();
        tell(Event::Kind::trouble, error.what());
    }
    next_loss_check_ = Clock::now() + loss_check_interval;
}

void Consumer::State::resume_due() {
    const auto now = Clock::now();
    for (auto& [partition, pause] : pauses_) {
        if (!pause.paused || now < pause.until) {
            continue;
        }
        // Going on behind a record that was not handled would lose it.
        if (!pause.rewound) {
            pause.rewound = source_->pause_at(partition, pause.offset);
            pause.until = now + options_.first_retry;
            continue;
        }
        pause.paused = false;
        source_->resume(partition);
    }
}

void Consumer::State::process(std::span<const Message> batch) {
    // A record that failed before is tried alone, so that its failure is not its neighbours'.
    const bool any_suspect = std::ranges::any_of(
        batch, [this](const Message& message) { return failures_of(message) > 0; });
    if (batch.size() > 1 && !any_suspect) {
        HandlerError error;
        if (attempt(batch, error) == Outcome::committed) {
            for (const Message& message : batch) {
                pauses_.erase(partition_of(*message));
            }
            return;
        }
    }
    process_one_by_one(batch);
}

void Consumer::State::process_one_by_one(std::span<const Message> batch) {
    std::set<Partition> waiting; // their next record failed: the later ones come again
    for (const Message& message : batch) {
        const Partition partition = partition_of(*message);
        if (!waiting.contains(partition) && !process_single(message)) {
            waiting.insert(partition);
        }
    }
}

// False: the partition has to wait.
bool Consumer::State::process_single(const Message& message) {
    HandlerError error;
    const Outcome outcome = attempt({&message, 1}, error);
    if (outcome == Outcome::committed) {
        pauses_.erase(partition_of(*message));
        return true;
    }
    if (outcome == Outcome::record_failed && options_.on_failure != OnFailure::block) {
        const unsigned attempts = 1 + failures_of(message);
        if ((!error.retry || attempts >= options_.max_attempts) &&
            put_aside(message, error.detail)) {
            pauses_.erase(partition_of(*message));
            return true;
        }
    }
    fail(message, error.detail, outcome);
    return false;
}

unsigned Consumer::State::failures_of(const Message& message) const {
    const auto pause = pauses_.find(partition_of(*message));
    const bool same = pause != pauses_.end() && pause->second.offset == message->offset;
    return same ? pause->second.failures : 0;
}

Outcome Consumer::State::attempt(std::span<const Message> batch, HandlerError& error) {
    if (const auto connected = connect(); !connected) {
        error = {.detail = connected.error(), .retry = true};
        return Outcome::database_failed;
    }
    bool in_effect = false; // only then a failure may be the record's
    try {
        std::vector<Record> records;
        for (const Message& message : batch) {
            records.push_back(to_record(*message));
        }
        std::vector<Verdict> verdicts;
        store_->transact([&] {
            verdicts = enter(batch, records);
            for (std::size_t i = 0; i < batch.size(); ++i) {
                if (verdicts[i] != Verdict::fresh) {
                    continue;
                }
                in_effect = true;
                if (const auto done = handle(records[i]); !done) {
                    error.retry = done.error().retry;
                    throw std::runtime_error(done.error().detail);
                }
            }
        });
        tracker_->confirm(batch);
        count(verdicts);
        return Outcome::committed;
    } catch (const std::exception& failure) {
        error.detail = failure.what();
    } catch (...) {
        error.detail = "the handler threw something that is not a std::exception";
    }
    if (in_effect && !store_->is_to_blame()) {
        ++failures_;
        return Outcome::record_failed;
    }
    // After an unanswered commit, the ids tell the next attempt what has happened.
    store_->close();
    next_loss_check_ = {};
    return Outcome::database_failed;
}

std::vector<Verdict> Consumer::State::enter(std::span<const Message> batch,
                                            const std::vector<Record>& records) {
    constexpr const char* doubt =
        "the inbox cannot know whether the record was processed: run `concordat inbox settle "
        "--database URL --consumer NAME --topic TOPIC --processed-from OFFSET`";
    std::vector<Verdict> verdicts = tracker_->enter(batch, records);
    for (std::size_t i = 0; i < batch.size(); ++i) {
        if (verdicts.at(i) != Verdict::unknown) {
            continue;
        }
        wire::count_doubt(wire::Doubt::unknown_record);
        if (options_.strict || is_strict()) {
            ++unknown_;
            throw std::runtime_error(doubt);
        }
        const Partition partition = partition_of(*batch[i]);
        if (warned_of_unknown_.insert(partition).second) {
            warn(options_, partition,
                 fmt::format("skipping offset {}, but {}", batch[i]->offset, doubt));
        }
    }
    return verdicts;
}

void Consumer::State::count(const std::vector<Verdict>& verdicts) {
    const auto number = [&](Verdict verdict) {
        return static_cast<std::uint64_t>(std::ranges::count(verdicts, verdict));
    };
    handled_ += number(Verdict::fresh);
    duplicates_ += number(Verdict::repeat);
    unknown_ += number(Verdict::unknown);
    ++batches_;
}

std::expected<void, HandlerError> Consumer::State::handle(const Record& record) {
    const std::string name = tracing::is_on() ? "process " + std::string(record.topic) : "";
    tracing::Span span(name, tracing::Kind::consumer, tracing::read_headers(record.headers));
    span.set("messaging.system", "kafka");
    span.set("messaging.destination.name", record.topic);
    span.set("messaging.message.id", record.message_id);
    const tracing::Scope scope(span);
    auto done = store_->handle(record);
    if (!done) {
        span.fail(done.error().detail);
    }
    return done;
}

bool Consumer::State::put_aside(const Message& message, const std::string& reason) {
    const bool parks = options_.on_failure == OnFailure::park;
    if (!parks) {
        if (const auto sent = dead_letter_.send(*message, reason); !sent) {
            tell(Event::Kind::trouble, fmt::format("dead-letter topic: {}", sent.error()));
            return false;
        }
    }
    try {
        store_->transact([&] {
            if (parks) {
                tracker_->park(message, reason);
            } else { // so that the consumer skips a second copy
                tracker_->enter_dead_letter(message);
            }
        });
        tracker_->confirm({&message, 1});
    } catch (const std::exception& failure) {
        store_->close();
        tell(Event::Kind::trouble, failure.what());
        return false;
    }
    ++(parks ? parked_ : dead_lettered_);
    const auto [topic, partition] = partition_of(*message);
    tell(Event::Kind::dead_lettered,
         fmt::format("{}[{}] offset {}{}: {}", topic, partition, message->offset,
                     parks ? " is parked" : "", reason));
    return true;
}

void Consumer::State::fail(const Message& message, const std::string& detail, Outcome outcome) {
    const Partition partition = partition_of(*message);
    const unsigned failures = failures_of(message);
    Pause& pause = pauses_[partition];
    pause.attempts = pause.offset == message->offset ? pause.attempts + 1 : 1;
    pause.failures = failures + (outcome == Outcome::record_failed ? 1 : 0);
    pause.offset = message->offset;
    const auto doublings = std::min(pause.attempts - 1, 20U);
    const auto wait = std::min(options_.longest_retry, options_.first_retry * (1U << doublings));
    pause.until = Clock::now() + wait;
    pause.paused = true;
    pause.rewound = source_->pause_at(partition, message->offset);
    tell(Event::Kind::retrying,
         fmt::format("{}[{}] offset {} again in {} ms: {}", partition.first, partition.second,
                     message->offset, wait.count(), detail));
}

std::expected<std::unique_ptr<Consumer>, Error>
ConsumerFactory::create(Options options, const MakeStore& make_store) {
    const auto refuse = [](std::string detail) {
        return std::unexpected(Error{.detail = std::move(detail)});
    };
    if (options.consumer.empty() || options.consumer.size() > 200) {
        return refuse("consumer must have 1 to 200 bytes");
    }
    if (options.bootstrap_servers.empty() || options.topics.empty()) {
        return refuse("bootstrap_servers and topics are needed");
    }
    if (options.batch_records < 1 || options.batch_records > 10'000) {
        return refuse("batch_records must be 1 to 10000");
    }
    if (options.first_retry.count() < 1 || options.longest_retry < options.first_retry) {
        return refuse("first_retry must be at least 1 ms and at most longest_retry");
    }
    if (options.keep < std::chrono::hours(24)) {
        return refuse("keep must be at least a day");
    }
    if (options.on_failure == OnFailure::dead_letter &&
        (options.dead_letter_topic.empty() || options.max_attempts < 1)) {
        return refuse("dead_letter needs dead_letter_topic and max_attempts");
    }
    if (options.on_failure == OnFailure::park && options.max_attempts < 1) {
        return refuse("park needs max_attempts");
    }
    if (!options.on_event) {
        options.on_event = [consumer = options.consumer](const Event& event) {
            log_event(consumer, event);
        };
    }
    return std::unique_ptr<Consumer>(
        new Consumer(std::make_unique<Consumer::State>(std::move(options), make_store)));
}

Consumer::Consumer(std::unique_ptr<State> state) : state_(std::move(state)) {}
Consumer::~Consumer() = default;

std::expected<void, Error> Consumer::run() {
    return state_->run();
}

void Consumer::stop() noexcept {
    state_->stop();
}

Statistics Consumer::statistics() const noexcept {
    return state_->statistics();
}

std::string Consumer::metrics() const {
    const Statistics now = statistics();
    wire::MetricText text("consumer", state_->name());
    text.counters("concordat_inbox_records_total", "Records, by what became of them.", "result",
                  {{"handled", now.handled},
                   {"duplicate", now.duplicates},
                   {"failed", now.failures},
                   {"dead_lettered", now.dead_lettered},
                   {"parked", now.parked},
                   {"unknown", now.unknown}});
    text.counter("concordat_inbox_batches_total", "Transactions that have committed.", now.batches);
    text.counter("concordat_inbox_rewinds_total",
                 "Partitions that were read again because the database had lost commits.",
                 now.rewinds);
    return text.take();
}

} // namespace concordat::inbox
