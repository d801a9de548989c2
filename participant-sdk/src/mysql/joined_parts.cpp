#include "participant-sdk/src/mysql/joined_parts.hpp"

#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/migrations.hpp"
#include "participant-sdk/src/mysql/xa_branch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace concordat::mysql {
namespace {

using store::JoinAccess;
using store::part_failure;
using store::PartFailure;
using store::PartResult;

constexpr std::size_t half_digest_size = 32; ///< in hexadecimal digits
constexpr const char* sql_show_writes =
    "SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update', "
    "'Com_update_multi', 'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select', "
    "'Com_load')";
constexpr const char* lacks_table_of_parts =
    "the table concordat_part is missing, or the user has no rights on it: run `concordat schema "
    "apply --database URL`";

/// Another transaction has written the row that the statement inserts.
bool is_taken(const SqlError& error) {
    return error.code == code::duplicate_key || error.code == code::lock_timeout ||
           error.code == code::deadlock;
}

std::unexpected<PartFailure> failure_of_part(const PartSetting& setting, const Xid& xid,
                                             const SqlError& error) {
    store::tell(setting.pool.options().on_error, {xid, 0}, error.message);
    constexpr unsigned first_client_error = 2000;
    constexpr unsigned last_client_error = 2999;
    if (error.is_lost || (error.code >= first_client_error && error.code <= last_client_error)) {
        // The message names hosts and users.
        return part_failure(PartFailure::Kind::unavailable, "the database cannot be reached");
    }
    return part_failure(public_error(error).may_pass ? PartFailure::Kind::unavailable
                                                     : PartFailure::Kind::part_failed,
                        reason_of(error));
}

class MysqlPart final : public store::PartSession {
public:
    MysqlPart(const PartSetting& setting, SessionPool::Lease session, const Xid& xid,
              JoinAccess access)
        : PartSession(xid, setting.hooks),
          setting_(setting),
          session_(std::move(session)),
          access_(access),
          key_{xid, 0},
          half_('j' + Xid::random().value().substr(0, part_half_size - 1)),
          digest_(transport::digest_of(xid.value() + ' ' + setting.participant)),
          xa_(*session_, key_, half_) {}

    PartResult begin_local() {
        shown_ = Shown::write; // it commits in any case, so nothing needs counting
        return send({{fails_if_read_only}, xa_.xa("START")});
    }

    /// The value is true if an independent request has joined. code::duplicate_key: another has.
    std::expected<bool, SqlError> begin() {
        const bool is_independent = access_ == JoinAccess::independent;
        Queries queries = is_independent ? Queries{} : look_at_locks();
        queries.push_back({fails_if_read_only}); // makes the pool leave a former primary
        queries.push_back(xa_.xa("START"));
        if (access_ != JoinAccess::read) {
            add_impatiently(queries, insert_lock());
        }
        auto begun = session_->ask(queries);
        if (begun) {
            return !is_independent && number_in((*begun)[2].rows[0][0]) > 0;
        }
        if (is_taken(begun.error()) || begun.error().code == code::out_of_range) {
            begun.error().code = code::duplicate_key;
        }
        return std::unexpected(std::move(begun.error()));
    }

    std::expected<Need, PartFailure> finish() override {
        const bool is_reader = access_ == JoinAccess::read;
        if (!is_reader && (shown_ != Shown::nothing || has_hooks())) {
            return Need::step;
        }
        const auto written = request_has_written();
        if (!written) {
            return std::unexpected(written.error());
        }
        if (!*written) {
            return has_hooks() ? Need::step_for_hooks : Need::nothing;
        }
        if (is_reader) { // later readers would see old values
            Queries queries;
            add_impatiently(queries, insert_lock());
            if (const auto locked = session_->ask(queries); !locked) {
                return is_taken(locked.error()) ? store::reader_cannot_write()
                                                : failure(locked.error());
            }
        }
        return Need::step;
    }

    PartResult limit_idle_time(Time limit) override { return end_request(limit, false); }

    PartResult resume(Time /*limit*/) override {
        shown_ = Shown::nothing;
        writes_before_.reset();
        return {};
    }

    PartResult prepare(std::uint16_t branch) override {
        const BranchKey key{xid(), branch};
        Queries queries{{keeps_dumps_waiting}};
        add_impatiently(
            queries,
            XaBranch(*session_, key).insert("committed", "", fmt::format("work = '{}'", half_)));
        if (has_limit_) { // after a rollback the session's reset does this
            const auto usual = 2 * setting_.pool.options().answer_timeout;
            queries.push_back(usual.count() > 0 ? limit_of(usual)
                                                : Query{"SET wait_timeout = DEFAULT"});
        }
        const auto prepared = session_->ask(xa_.and_end(std::move(queries), Phases::two));
        if (prepared || prepared.error().is_lost) { // the hooks' poll finds out
            keep_hooks(branch);
        }
        if (prepared) {
            return {};
        }
        return is_taken(prepared.error()) ? store::claim_is_refused() : failure(prepared.error());
    }

    PartResult commit() override {
        const auto committed = session_->ask(xa_.and_end({}, Phases::one));
        if (!committed && committed.error().is_lost) {
            drop_hooks();
            return store::commit_is_unknown();
        }
        if (!committed) {
            return failure(committed.error());
        }
        run_commit_hooks();
        return {};
    }

private:
    PartResult perform(const Voter& vote) override {
        store::Hooks hooks;
        const MysqlWork work = [&vote](MysqlBranch& branch) { return vote(&branch); };
        const Worked worked = run_work(*session_, setting_.pool, work, {.key = key_, .payload = {}},
                                       {.end = [](const VoteCast&) { return Queries{}; },
                                        .hooks = hooks,
                                        .observe = [this](Shown shown) { observe(shown); }});
        add_hooks(std::move(hooks));
        if (worked.end == Worked::End::done) {
            return {};
        }
        if (worked.end == Worked::End::rolled_back) {
            return part_failure(PartFailure::Kind::part_failed, worked.vote.reason);
        }
        return part_failure(PartFailure::Kind::unavailable,
                            worked.end == Worked::End::put_off
                                ? worked.later.reason
                                : "the connection to the database broke in the work");
    }

    [[nodiscard]] bool is_refusal(const std::exception& error) const override {
        const auto* const own = dynamic_cast<const MysqlException*>(&error);
        return own != nullptr && own->code() == 0;
    }

    std::expected<bool, PartFailure> request_has_written() override {
        if (shown_ == Shown::write || !writes_before_) {
            return shown_ == Shown::write;
        }
        const auto writes = session_->ask({{sql_show_writes}});
        if (!writes) {
            return failure(writes.error());
        }
        return sum_of(*writes) != writes_before_;
    }

    // The savepoint is for the next request, which so needs no round trip for it.
    PartResult end_request(Time limit, bool undoes) override {
        return send({limit_of(limit),
                     {undoes ? "ROLLBACK TO concordat_request" : "SAVEPOINT concordat_request"}});
    }

    /// Reads the counters before the first statement that may hide a write. After an error the
    /// session refuses that statement.
    void observe(Shown shown) {
        shown_ = std::max(shown_, shown);
        if (shown_ != Shown::write && !writes_before_) {
            const auto writes = session_->send(Queries{{sql_show_writes}});
            writes_before_ = writes ? sum_of(*writes) : 0;
        }
    }

    static std::uint64_t sum_of(const std::vector<MysqlResult>& shown) {
        std::uint64_t sum = 0;
        for (const auto& row : shown.back().rows) {
            sum += number_in(row[1]);
        }
        return sum;
    }

    /// The third statement counts the rows of independent requests, which begin with the same half
    /// of the digest. It overflows if another request has the lock.
    [[nodiscard]] Queries look_at_locks() const {
        return {{read_uncommitted},
                {"START TRANSACTION"},
                {fmt::format("SELECT COUNT(*), EXP(IF(MAX(digest = X'{0}'), 1000, 0)) "
                             "FROM concordat_part WHERE digest BETWEEN X'{1:0<64}' AND X'{1:f<64}'",
                             digest_, digest_.substr(0, half_digest_size))},
                {"COMMIT"}};
    }

    [[nodiscard]] Query insert_lock() const {
        return {fmt::format("INSERT INTO concordat_part SET digest = X'{}', "
                            "joined_at = UTC_TIMESTAMP(6)",
                            access_ == JoinAccess::independent
                                ? digest_.substr(0, half_digest_size) +
                                      transport::new_secret().substr(half_digest_size)
                                : digest_)};
    }

    /// The holder of such a row keeps it until the decision, so waiting is no use.
    void add_impatiently(Queries& queries, Query insert) const {
        const auto usual = std::max<std::int64_t>(1, setting_.pool.options().lock_timeout.count());
        queries.push_back({"SET innodb_lock_wait_timeout = 1"});
        queries.push_back(std::move(insert));
        queries.push_back({fmt::format("SET innodb_lock_wait_timeout = {}", usual)});
    }

    Query limit_of(Time limit) {
        has_limit_ = true;
        return {fmt::format(
            "SET wait_timeout = {}",
            std::clamp<std::chrono::seconds>(std::chrono::ceil<std::chrono::seconds>(limit),
                                             std::chrono::seconds(1), std::chrono::days(365))
                .count())};
    }

    PartResult send(const Queries& queries) {
        const auto done = session_->ask(queries);
        return done ? PartResult() : failure(done.error());
    }

    [[nodiscard]] std::unexpected<PartFailure> failure(const SqlError& error) const {
        return failure_of_part(setting_, xid(), error);
    }

    const PartSetting& setting_;
    const SessionPool::Lease session_; ///< its end rolls back
    const JoinAccess access_;
    const BranchKey key_; ///< without a number
    const std::string half_;
    const std::string digest_;
    const XaBranch xa_;
    Shown shown_ = Shown::nothing; ///< the most that a statement of this request has shown
    std::optional<std::uint64_t> writes_before_;
    bool has_limit_ = false;
};

class MysqlParts final : public store::JoinedDatabase {
public:
    // These sessions never end a prepared transaction, so the pools keep none for that.
    MysqlParts(PartSetting setting, const MysqlOptions& options)
        : setting_(std::move(setting)),
          joined_(options, Style::local_transactions),
          local_(options, Style::local_transactions) {}

    [[nodiscard]] store::AnyBranch kind() const override {
        return static_cast<MysqlBranch*>(nullptr);
    }
    [[nodiscard]] std::chrono::milliseconds patience() const override {
        return joined_.options().acquire_timeout;
    }

    Begun begin(const Xid& xid, JoinAccess access) override {
        for (bool is_first = true;; is_first = false) {
            auto session = acquire(joined_);
            if (const auto allowed =
                    session ? setting_.check_rights(**session) : std::unexpected(session.error());
                !allowed) {
                return failure_of_part(setting_, xid, allowed.error());
            }
            auto part = std::make_unique<MysqlPart>(setting_, std::move(*session), xid, access);
            const auto misses_write = part->begin();
            if (misses_write) {
                const PartResult seen =
                    *misses_write ? store::doubt_unseen_write(setting_.participant) : PartResult();
                return seen ? Begun(std::move(part)) : std::unexpected(seen.error());
            }
            const SqlError& error = misses_write.error();
            if (error.code == code::duplicate_key) {
                return store::already_joined(setting_.participant);
            }
            if (lacks_table(error) && !(is_first && make_table())) {
                return part_failure(PartFailure::Kind::unavailable, lacks_table_of_parts);
            }
            if (!lacks_table(error) && !(is_first && error.is_lost)) {
                return failure_of_part(setting_, xid, error);
            }
        }
    }

    Begun begin_local() override {
        const Xid xid = Xid::random();
        auto session = acquire(local_);
        if (!session) {
            return failure_of_part(setting_, xid, session.error());
        }
        auto part =
            std::make_unique<MysqlPart>(setting_, std::move(*session), xid, JoinAccess::write);
        if (const auto begun = part->begin_local(); !begun) {
            return std::unexpected(begun.error());
        }
        return part;
    }

private:
    static std::expected<SessionPool::Lease, SqlError> acquire(SessionPool& pool) {
        auto session = pool.acquire();
        if (!session) { // whatever the cause, no work has run
            session.error().is_lost = session.error().code != code::too_many_connections;
        } else if (!(*session)->why_no_xa().empty()) {
            return std::unexpected(SqlError{0, (*session)->why_no_xa()});
        }
        return session;
    }

    bool make_table() {
        const auto all = migrations();
        const auto joining = std::ranges::find(all, std::string_view("joining"), &Migration::name);
        return joined_.options().make_tables && joining != all.end() &&
               setting_.pool.ask({{std::string(statements_of(*joining).front())}}).has_value();
    }

    const PartSetting setting_;
    SessionPool joined_;
    SessionPool local_;
};

} // namespace

std::unique_ptr<store::JoinedDatabase> open_parts(PartSetting setting, std::size_t connections) {
    MysqlOptions options = setting.pool.options();
    options.max_connections = connections;
    return std::make_unique<MysqlParts>(std::move(setting), options);
}

std::expected<Facts, SqlError> facts_for_vote(Session& session, const PrepareOrder& order,
                                              Facts facts) {
    // A part has no payload to compare. Any other branch is other work.
    const bool is_part = is_half_of_part(facts.work);
    facts.work = is_part ? "" : "not joined";
    if (!is_part || facts.state != State::prepared || !facts.context.empty()) {
        return facts;
    }
    // Of two first votes one wins. The commit also waits until a replica has the prepare.
    facts.use = order.context.use;
    const std::string where = sql_where(order.key);
    const auto stored = session.ask(
        {{"START TRANSACTION"},
         lock_ballots(order.key),
         {fmt::format("UPDATE concordat_branch SET epoch = GREATEST(epoch, {}), context = {} "
                      "WHERE {} AND context IS NULL",
                      order.epoch, sql_next_context(facts, order), where)},
         {"SELECT 'reserved', '', epoch, '', context FROM concordat_branch WHERE " + where},
         {"COMMIT"}});
    if (!stored) {
        return std::unexpected(stored.error());
    }
    return facts_in((*stored)[3].rows[0]);
}

void VotedParts::note(const BranchKey& key, const Facts& facts) {
    constexpr std::size_t most = 10'000; // another replica may get the decision
    if (facts.state == State::prepared && is_half_of_part(facts.work)) {
        const std::lock_guard lock(mutex_);
        if (halves_.size() >= most) {
            halves_.clear();
        }
        halves_[key] = facts.work;
    }
}

std::string VotedParts::take(const BranchKey& key) {
    const std::lock_guard lock(mutex_);
    const auto entry = halves_.extract(key);
    return entry ? entry.mapped() : std::string();
}

} // namespace concordat::mysql
