#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/inbox/cursors.hpp"
#include "participant-sdk/src/inbox/dead_letter.hpp"
#include "participant-sdk/src/inbox/kafka_source.hpp"
#include "participant-sdk/src/inbox/metrics.hpp"
#include "participant-sdk/src/inbox/options.hpp"
#include "participant-sdk/src/inbox/recent_ids.hpp"
#include "participant-sdk/src/inbox/store.hpp"
#include "participant-sdk/src/inbox/upkeep.hpp"
#include "participant-sdk/src/inbox/waiting.hpp"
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

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds poll_patience{100};
constexpr std::chrono::minutes examination_interval{1};
constexpr std::chrono::minutes conflict_warning_interval{1};
constexpr std::chrono::seconds loss_check_interval{5};

constexpr const char* doubt =
    "the inbox cannot know whether the record was processed: run `concordat inbox settle "
    "--database URL --consumer NAME --topic TOPIC --processed-from OFFSET`";
constexpr const char* threw_no_exception =
    "the handler threw something that is not a std::exception";

struct Pause {
    Clock::time_point until;
    unsigned attempts = 0;   // of the record at the offset, for the length of the pause
    unsigned failures = 0;   // those that were the record's own fault, not the database's
    std::int64_t offset = 0; // that failed
    bool paused = false;
    bool rewound = false; // the next record that comes is the one at the offset
    std::optional<Failure> failure{};
};

enum class Outcome : std::uint8_t { committed, record_failed, must_wait };

} // namespace

class Consumer::State final : private SourceListener {
public:
    State(Options options, const ConsumerFactory::MakeStore& make_store)
        : options_(std::move(options)), dead_letter_(options_), store_(make_store(options_)) {}

    std::expected<void, Error> run();
    void stop() noexcept { stopping_ = true; }
    [[nodiscard]] const Options& options() const noexcept { return options_; }
    [[nodiscard]] std::optional<Health> health() const { return upkeep_.health(); }
    [[nodiscard]] Statistics statistics() const noexcept;

private:
    void on_source_event(Event::Kind kind, const std::string& detail) override {
        tell(kind, detail);
    }
    void on_fetch_error(const Partition& partition, const std::string& reason) override {
        upkeep_.note(partition, {.reason = reason});
    }
    void on_assigned(const std::vector<Partition>& partitions) override {
        for (const Partition& partition : partitions) {
            cursors_->assign(partition);
        }
        next_loss_check_ = {};
    }
    void on_revoked(const std::vector<Partition>& partitions) override {
        for (const Partition& partition : partitions) {
            pauses_.erase(partition);
            retries_.erase(partition);
            cursors_->revoke(partition);
        }
    }
    void on_offset_vanished(const Partition& partition, std::int64_t earliest) override {
        warn(options_, partition,
             "the consumer starts again at the earliest offset: the group's offset has vanished, "
             "as it does when a topic is recreated");
        on_revoked({partition}); // this forgets its offset and its checkpoint
        on_assigned({partition});
        seek(partition, earliest);
    }
    void seek(const Partition& partition, std::int64_t offset);
    void tell(Event::Kind kind, const std::string& detail);
    [[nodiscard]] std::expected<void, std::string> connect();
    void examine();
    // Seeks where the database says, as after it has lost commits.
    void check_for_loss();
    void pass_gaps(bool is_idle);
    // Applies one parked record from its row, if an operator has asked for that.
    void retry_parked();
    // Returns whether the database work has succeeded. If not, it reports why and closes the store.
    bool with_store(const std::function<void()>& work);
    void resume_due();
    void process(std::span<const Message> batch);
    void process_one_by_one(std::span<const Message> batch);
    [[nodiscard]] bool process_single(const Message& message);
    [[nodiscard]] Outcome attempt(std::span<const Message> batch, HandlerError& error);
    // Returns the verdicts. Throws at an unknown record.
    [[nodiscard]] std::vector<Verdict> enter(std::span<const Message> batch,
                                             std::span<const Arrival> arrivals);
    void count(Verdict verdict, const Record& record, const Arrival& arrival);
    // The service's function, as a part of the trace that the record names.
    [[nodiscard]] std::expected<void, HandlerError> handle(const Record& record,
                                                           const Arrival& arrival);
    // Parks the record, or makes it a dead letter. If Kafka takes none, `reason` also says why.
    [[nodiscard]] bool put_aside(const Message& message, std::string& reason);
    [[nodiscard]] unsigned failures_of(const Message& message) const;
    void fail(const Message& message, const std::string& detail, Outcome outcome);

    const Options options_;
    DeadLetter dead_letter_;
    std::unique_ptr<KafkaSource> source_;
    const std::unique_ptr<Store> store_;
    Functions functions_{options_, *store_};
    Upkeep upkeep_{options_, *store_};
    RecentIds recent_ids_;
    std::unique_ptr<Cursors> cursors_; // during run()
    std::set<Partition> retries_;      // these have parked records to apply
    std::map<Partition, Pause> pauses_;
    Clock::time_point next_gap_check_{};
    Clock::time_point next_conflict_warning_{};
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
    std::atomic<std::uint64_t> id_conflicts_{0};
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
            .unknown = unknown_,
            .id_conflicts = id_conflicts_};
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

// A migration or a restore may change the schema while the consumer works.
void Consumer::State::examine() {
    store_->examine();
    next_examination_ = Clock::now() + examination_interval;
}

bool Consumer::State::with_store(const std::function<void()>& work) {
    if (!connect()) {
        return false;
    }
    try {
        work();
        return true;
    } catch (const std::exception& error) {
        store_->close();
        tell(Event::Kind::trouble, error.what());
        return false;
    }
}

std::expected<void, Error> Consumer::State::run() {
    auto source = KafkaSource::open(options_, *this);
    if (!source) {
        return std::unexpected(Error{.detail = source.error()});
    }
    source_ = std::move(*source);
    cursors_ = std::make_unique<Cursors>(options_, *source_, *store_);
    check_for_loss();
    std::optional<std::string> fatal;
    while (!stopping_ && !fatal) {
        resume_due();
        std::vector<Message> batch =
            source_->poll(retries_.empty() ? poll_patience : std::chrono::milliseconds(0));
        check_for_loss();
        std::erase_if(batch, [this](const Message& message) { // fetched before a seek
            const auto pause = pauses_.find(partition_of(*message));
            return pause != pauses_.end() && pause->second.paused;
        });
        if (!batch.empty()) {
            process(batch);
        }
        pass_gaps(batch.empty());
        retry_parked();
        upkeep_.run();
        fatal = source_->fatal_error();
    }
    source_->close();
    source_.reset();
    cursors_.reset();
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
    for (const auto& [partition, pause] : pauses_) {
        if (pause.paused && pause.failure) { // the database ends a failure that is not renewed
            upkeep_.note(partition, *pause.failure);
        }
    }
    // This comes first, because a locked partition makes each check fail and close the store.
    if (with_store([this] { upkeep_.run(); })) {
        with_store([&] {
            if (Clock::now() >= next_examination_) {
                examine();
            }
            cursors_->check(go_to);
        });
        retries_.merge(cursors_->take_retries());
    }
    next_loss_check_ = Clock::now() + loss_check_interval;
}

void Consumer::State::pass_gaps(bool is_idle) {
    if (Clock::now() >= next_gap_check_ && store_->is_open()) {
        with_store([&] { cursors_->pass_gaps(is_idle); });
        next_gap_check_ = Clock::now() + loss_check_interval;
    }
}

void Consumer::State::retry_parked() {
    if (retries_.empty()) {
        return;
    }
    // If the database fails, the next check finds the partition again.
    const Partition partition = retries_.extract(retries_.begin()).value();
    if (!connect()) {
        return;
    }
    std::unique_ptr<ParkedRecord> parked;
    std::string reason;
    try {
        Arrival arrival;
        Verdict verdict = Verdict::unknown;
        store_->transact([&] {
            parked = functions_.next_retry(partition);
            if (!parked) {
                return;
            }
            arrival = identify(parked->record, parked->time_ms, options_);
            Stretches none; // the cursor stays
            verdict = store_->receive(none, {&arrival, 1}).at(0);
            if (verdict == Verdict::unknown) {
                throw std::runtime_error(doubt);
            }
            if (verdict == Verdict::fresh) {
                if (const auto done = handle(parked->record, arrival); !done) {
                    throw std::runtime_error(done.error().detail);
                }
            }
        });
        if (parked) {
            count(verdict, parked->record, arrival);
            retries_.insert(partition);
        }
        return;
    } catch (const std::exception& error) {
        reason = error.what();
    } catch (...) {
        reason = threw_no_exception;
    }
    warn(options_, partition, "the retry of a parked record has failed: " + reason);
    if (store_->is_to_blame()) {
        store_->close();
    }
    if (parked) {
        ++failures_;
        const Failure failure{
            .offset = parked->record.offset, .time_ms = parked->time_ms, .reason = reason};
        if (with_store([&] { functions_.fail(partition, failure); })) {
            retries_.insert(partition);
        }
    }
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
        if ((!error.retry || failures_of(message) + 1 >= options_.max_attempts) &&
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
        return Outcome::must_wait;
    }
    bool in_effect = false; // only then a failure may be the record's
    try {
        std::vector<Record> records;
        std::vector<Arrival> arrivals;
        for (const Message& message : batch) {
            records.push_back(to_record(*message));
            arrivals.push_back(identify(records.back(), stamp_of(*message), options_));
        }
        std::vector<Verdict> verdicts;
        store_->transact([&] {
            verdicts = enter(batch, arrivals);
            for (std::size_t i = 0; i < batch.size(); ++i) {
                if (verdicts[i] != Verdict::fresh) {
                    continue;
                }
                in_effect = true;
                if (const auto done = handle(records[i], arrivals[i]); !done) {
                    error.retry = done.error().retry;
                    throw std::runtime_error(done.error().detail);
                }
            }
        });
        cursors_->confirm();
        ++batches_;
        for (std::size_t i = 0; i < batch.size(); ++i) {
            count(verdicts[i], records[i], arrivals[i]);
        }
        return Outcome::committed;
    } catch (const std::exception& failure) {
        error.detail = failure.what();
        in_effect = in_effect && !asks_to_wait(failure);
    } catch (...) {
        error.detail = threw_no_exception;
    }
    if (in_effect && !store_->is_to_blame()) {
        ++failures_;
        return Outcome::record_failed;
    }
    // After an unanswered commit, the ids tell the next attempt what has happened.
    store_->close();
    next_loss_check_ = {};
    return Outcome::must_wait;
}

std::vector<Verdict> Consumer::State::enter(std::span<const Message> batch,
                                            std::span<const Arrival> arrivals) {
    std::vector<Verdict> verdicts = cursors_->receive(batch, arrivals);
    if (std::ranges::find(verdicts, Verdict::unknown) != verdicts.end()) {
        wire::count_doubt(wire::Doubt::unknown_record);
        ++unknown_;
        throw std::runtime_error(doubt);
    }
    return verdicts;
}

void Consumer::State::count(Verdict verdict, const Record& record, const Arrival& arrival) {
    if (verdict == Verdict::fresh) {
        ++handled_;
        recent_ids_.remember(arrival, record);
        return;
    }
    ++duplicates_;
    if (!recent_ids_.conflicts(arrival, record)) {
        return;
    }
    ++id_conflicts_;
    if (Clock::now() >= next_conflict_warning_) {
        next_conflict_warning_ = Clock::now() + conflict_warning_interval;
        warn(options_, arrival.partition,
             fmt::format("offset {} is skipped as a duplicate of id {}, but has another key or "
                         "payload. If these are different events, set the option id_of",
                         record.offset, record.message_id));
    }
}

std::expected<void, HandlerError> Consumer::State::handle(const Record& record,
                                                          const Arrival& arrival) {
    if (arrival.id_error) {
        std::rethrow_exception(arrival.id_error);
    }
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

bool Consumer::State::put_aside(const Message& message, std::string& reason) {
    const bool parks = options_.on_failure == OnFailure::park;
    if (!parks) {
        if (const auto sent = dead_letter_.send(*message, reason); !sent) {
            const std::string trouble = fmt::format("dead-letter topic: {}", sent.error());
            tell(Event::Kind::trouble, trouble);
            reason += "; " + trouble;
            return false;
        }
    }
    try {
        store_->transact([&] {
            if (parks) {
                cursors_->park(message, reason);
            } else { // so that the consumer skips a second copy
                cursors_->enter_dead_letter(message);
            }
        });
        cursors_->confirm();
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
    upkeep_.note(partition,
                 pause.failure.emplace(Failure{
                     .offset = message->offset, .time_ms = stamp_of(*message), .reason = detail}));
    tell(Event::Kind::retrying,
         fmt::format("{}[{}] offset {} again in {} ms: {}", partition.first, partition.second,
                     message->offset, wait.count(), detail));
}

std::expected<std::unique_ptr<Consumer>, Error>
ConsumerFactory::create(Options options, const MakeStore& make_store) {
    if (const auto checked = complete(options); !checked) {
        return std::unexpected(checked.error());
    }
    return std::unique_ptr<Consumer>(
        new Consumer(std::make_unique<Consumer::State>(std::move(options), make_store)));
}

Consumer::Consumer(std::unique_ptr<State> state) : state_(std::move(state)) {}
Consumer::~Consumer() = default;

std::expected<void, Error> Consumer::run() {
    return serve_metrics_during(
        state_->options(), [this] { return metrics(); }, [this] { return state_->run(); });
}

void Consumer::stop() noexcept {
    state_->stop();
}

Statistics Consumer::statistics() const noexcept {
    return state_->statistics();
}

std::string Consumer::metrics() const {
    return write_metrics(state_->options().consumer, statistics(), state_->health());
}

} // namespace concordat::inbox
