#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"

#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/statement_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <set>
#include <span>
#include <utility>

namespace concordat::postgres {

namespace {

using Source = SqlError::Source;

constexpr std::size_t most_unwrappable = 200;

// The guard keeps the work from ending its transaction. PostgreSQL evaluates a cursor WITH HOLD at
// COMMIT, and this one fails then. It ends with its transaction, so closing it also proves that the
// transaction is still the same. After a ROLLBACK, the setting lets the work write no more.
constexpr const char* sql_guard_cursor =
    "DECLARE concordat_guard NO SCROLL CURSOR WITH HOLD FOR SELECT "
    "pg_catalog.current_setting('concordat_guard: the work of a branch must not commit')";
constexpr const char* sql_guard_setting = "SET default_transaction_read_only = on";

// Further columns for sql_reset_role: what the SDK's records and a durable COMMIT need. The plan of
// a record may be made while its table is small.
constexpr const char* sql_settings_for_commit =
    ", set_config('client_encoding', 'UTF8', false), set_config('enable_seqscan', 'off', true), "
    "set_config('client_min_messages', 'warning', false), "
    "CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') "
    "THEN set_config('synchronous_commit', 'on', false) END";

// The same where no renewal follows. A reload may have changed the server's defaults.
constexpr const char* sql_durable_commit =
    "SELECT set_config('client_min_messages', 'warning', true), "
    "CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') "
    "THEN set_config('synchronous_commit', 'on', true) END";

// It counts from the next statement on, which takes its locks before it runs.
constexpr const char* sql_wait_for_no_lock = "SELECT set_config('lock_timeout', '1', true)";

// The cache's names have 16 digits after their prefix.
constexpr const char* sql_statements_of_work =
    "SELECT string_agg(format('DEALLOCATE %I', name), '; ') FROM pg_prepared_statements "
    "WHERE NOT (starts_with(name, 'concordat_') AND length(name) = 26)";

// It lasts for one transaction, and unlike SET TRANSACTION needs no BEGIN.
constexpr const char* sql_read_committed = "SET transaction_isolation = 'read committed'";

// Takes the session's advisory locks again, as locks that last exactly as long as the transaction.
constexpr const char* sql_keep_session_locks =
    "SELECT CASE WHEN objsubid = 1 AND mode = 'ShareLock' THEN pg_advisory_xact_lock_shared(key) "
    "WHEN objsubid = 1 THEN pg_advisory_xact_lock(key) "
    "WHEN mode = 'ShareLock' THEN pg_advisory_xact_lock_shared(classid::integer, objid::integer) "
    "ELSE pg_advisory_xact_lock(classid::integer, objid::integer) END "
    "FROM pg_locks, LATERAL (SELECT classid::bigint << 32 | objid::bigint AS key) AS whole "
    "WHERE locktype = 'advisory' AND granted AND pid = pg_backend_pid()";

// Only DISCARD SEQUENCES makes currval() and lastval() forget, and it wastes the cached numbers. It
// can wait for a statement that names them, unless a function or a default may do that unseen.
constexpr const char* sql_may_keep_sequences =
    "SELECT EXISTS (SELECT FROM pg_sequence WHERE seqcache > 1) AND NOT EXISTS (SELECT FROM "
    "(SELECT p::text FROM pg_proc p WHERE oid >= 16384 UNION ALL SELECT adbin::text FROM "
    "pg_attrdef) AS code (text) WHERE text ~* format('currval|lastval|:funcid (%s|%s) ', "
    "'pg_catalog.currval'::regproc::oid, 'pg_catalog.lastval'::regproc::oid))";

bool ends_prepared(std::string_view sql) {
    return sql.starts_with("COMMIT PREPARED") || sql.starts_with("ROLLBACK PREPARED");
}

void add(Requests& requests, Commands commands) {
    for (Command& command : commands) {
        requests.push_back({std::move(command)});
    }
}

// The tag of a statement such as CALL has no number of rows.
SqlError refusal_of(const std::string& reason, std::string_view tag) {
    return {.sqlstate = {},
            .message = tag.ends_with(" 0")
                           ? reason
                           : fmt::format("require() cannot tell whether {} has changed a row", tag),
            .source = Source::refusal};
}

// Whether one of the savepoints that a RELEASE would end has the name of an older one. If the
// released name is not known, that can be any of them.
bool hides_older_savepoint(std::span<const std::string> open, const std::string& released) {
    std::set<std::string_view> older;
    bool would_end = std::ranges::find(open, released) == open.end();
    for (const std::string& name : open) {
        would_end = would_end || name == released;
        if (!older.insert(name).second && would_end) {
            return true;
        }
    }
    return false;
}

} // namespace

// ------------------------------------------------------------------------------------- the session

LibpqConnection::LibpqConnection(Pipeline::Handle handle, const ConnectionSettings& settings)
    : pipeline_(std::move(handle), settings.stop), opened_with_(settings) {}

std::expected<std::unique_ptr<LibpqConnection>, SqlError>
LibpqConnection::open(const ConnectionSettings& settings) {
    const auto conninfo = conninfo_for(settings);
    if (!conninfo) {
        return std::unexpected(SqlError{{}, conninfo.error(), true});
    }
    Pipeline::Handle handle(connect_to(*conninfo), &PQfinish);
    if (PQstatus(handle.get()) != CONNECTION_OK) {
        return std::unexpected(SqlError{{}, why_not_connected(handle.get()), true});
    }
    std::unique_ptr<LibpqConnection> connection(new LibpqConnection(std::move(handle), settings));
    if (const auto ready = connection->set_up(); !ready) {
        return std::unexpected(ready.error());
    }
    return connection;
}

std::expected<std::unique_ptr<LibpqConnection>, SqlError> LibpqConnection::open_another() const {
    ConnectionSettings other = opened_with_;
    other.url = other.decision_url.empty() ? other.url : other.decision_url;
    other.spares.reset(); // they would own themselves
    return open(other);
}

SqlDone LibpqConnection::set_up() {
    auto settings = settings_for(*this, opened_with_);
    if (!settings) {
        return std::unexpected(std::move(settings.error()));
    }
    settings_ = std::move(*settings);
    if (may_be_shared() && !(execute({{"BEGIN"}}) && execute({{"ROLLBACK"}}))) {
        return std::unexpected(pipeline_.give_up(
            "the pooler has ended a transaction: its pool_mode must be transaction or session"));
    }
    Rows is_read_only;
    SqlDone renewed = send_and_renew({{into(is_read_only, {sql_takes_no_writes})}});
    if (renewed && is_read_only.text(0, 0) == "on") {
        return std::unexpected(pipeline_.give_up(takes_no_writes));
    }
    return renewed;
}

SqlResult LibpqConnection::run(const std::string& statements) {
    const bool needs_settings = may_be_shared() && !ends_prepared(statements) &&
                                PQtransactionStatus(handle()) == PQTRANS_IDLE;
    Answers answers =
        pipeline_.exchange(needs_settings ? fmt::format("{}; {}; {}", sql_read_committed,
                                                        settings_.of_transaction, statements)
                                          : statements);
    if (answers.error) {
        return std::unexpected(explain(std::move(*answers.error), {}));
    }
    if (needs_settings) {
        answers.results.erase(answers.results.begin(), answers.results.begin() + 2);
    }
    return std::move(answers.results);
}

SqlDone LibpqConnection::execute(Commands commands) {
    Requests requests;
    add(requests, std::move(commands));
    return send(std::move(requests));
}

void LibpqConnection::run_attempts(const std::function<bool()>& attempt) {
    given_up_.reset();
    may_retry_ = true;
    const bool needs_retry = !attempt() && reset() && given_up_;
    may_retry_ = false;
    if (needs_retry) {
        attempt();
    }
}

// ----------------------------------------------------------------------- a transaction of the work

void LibpqConnection::begin(Commands opening) {
    if (!std::exchange(knows_sequences_,
                       true)) { // not earlier: a service creates them at its start
        const SqlResult may_keep = run(sql_may_keep_sequences);
        keeps_sequences_ = may_keep && may_keep->front().is_true(0, 0);
    }
    work_.opening = std::move(opening);
    given_up_.reset();
    if (!keeps_sequences_ || discards_first_ || !may_retry_) {
        discard_sequences();
    }
}

SqlDone LibpqConnection::begin_and_read(Commands opening) {
    begin(std::move(opening));
    return send_queue();
}

// Adds the guard to an opening that is not sent yet. Work that only queues statements about rows
// cannot end its transaction, so it does not pay for the guard. The setting is committed, so that
// it outlasts a rollback. The chained transaction stays as writable as the first one.
void LibpqConnection::guard() {
    Commands& opening = work_.opening;
    if (opening.empty() || work_.is_guarded) {
        return;
    }
    work_.is_guarded = work_.has_used_session = true;
    const auto last_begin = std::find_if(opening.rbegin(), opening.rend(), [](const Command& one) {
        return one.sql.starts_with("BEGIN");
    });
    if (!may_be_shared()) { // a rollback would pass the setting to another client: see queue()
        opening.insert(last_begin.base(), {{sql_guard_setting}, {"COMMIT AND CHAIN"}});
    }
    opening.push_back({sql_guard_cursor});
}

// Precedes a statement that may ask for currval(). If the work may have drawn a number already, it
// is too late for that. Then the work runs again, as after a failed check of types.
void LibpqConnection::discard_sequences() {
    const bool has_old_numbers = keeps_sequences_ || may_be_shared();
    if (!has_old_numbers || std::exchange(work_.has_new_sequences, true)) {
        return;
    }
    discards_first_ |= work_.has_begun;
    work_.queue.insert(work_.queue.begin(),
                       work_.has_begun
                           ? Request{{"SELECT current_setting('concordat: currval() needs a new "
                                      "attempt')"},
                                     Request::Kind::type_check}
                           : Request{{"DISCARD SEQUENCES"}});
}

// A wrapped statement of require() fails in the server, so the end of the transaction can follow it
// in the same round trip. send() checks the others.
void LibpqConnection::queue(Command statement, std::optional<std::string> refusal) {
    const bool may_end = may_end_transaction(statement.sql);
    if (may_end) {
        guard();
    }
    if (names_unlock(statement.sql)) { // the next holder could not see the work's rows yet
        work_.queue.push_back({{sql_keep_session_locks}});
    }
    if (keeps_sequences_ && names_last_number(statement.sql)) {
        discard_sequences();
    }
    work_.has_used_session = true;
    work_.names_session_lock |= names_session_lock(statement.sql);
    work_.has_own_time_limit |= names_time_limit(statement.sql) ||
                                std::ranges::contains(statement.values, "statement_timeout");
    work_.has_queued = true;
    work_.has_savepoint |= is_savepoint(statement.sql);
    if (may_change_meaning(statement.sql)) {
        lend();
    }
    Request request{std::move(statement), Request::Kind::uncached_work, std::move(refusal)};
    if (may_retry_ && !work_.is_opaque) {
        request.kind = Request::Kind::work;
        work_.uses_cache |= !request.command.values.empty();
    }
    if (may_retry_ && request.refusal && unwrappable_.size() < most_unwrappable) {
        auto wrapped = failing_without_row(request.command.sql, PQserverVersion(handle()));
        if (wrapped && !unwrappable_.contains(*wrapped)) {
            request.unwrapped = std::exchange(request.command.sql, std::move(*wrapped));
        }
    }
    work_.queue.push_back(std::move(request));
    if (may_end && may_be_shared() && work_.is_guarded) { // the server skips what follows an error
        work_.queue.push_back({{"MOVE 0 IN concordat_guard"}});
    }
}

// The checks of examine() are named statements, which a shared session does not keep. A value such
// as 'now' would give all steps the same time.
std::optional<Queue> LibpqConnection::take_queue(std::size_t most) {
    const auto may_wait = [](const Request& one) {
        return one.kind == Request::Kind::work && is_about_rows(one.command.sql) &&
               std::ranges::none_of(one.command.values, [](const auto& value) {
                   return value && names_moment(*value);
               });
    };
    if (work_.opening.empty() || may_be_shared() || work_.queue.size() > most ||
        !std::ranges::all_of(work_.queue, may_wait)) {
        return std::nullopt;
    }
    Queue queue;
    for (Work taken = std::exchange(work_, {}); Request & one : taken.queue) {
        if (one.is_wrapped()) {
            one.command.sql = std::move(one.unwrapped);
        }
        queue.push_back({std::move(one.command), std::move(one.refusal)});
    }
    return queue;
}

// queue() cannot see the names, and would keep all later statements of the work from the cache.
void LibpqConnection::queue_settings(const std::map<std::string, std::string>& values) {
    Command command;
    for (const auto& [name, value] : values) {
        const std::size_t before = command.values.size();
        command.sql += fmt::format("{} set_config(${}, ${}, true)", before == 0 ? "SELECT" : ",",
                                   before + 1, before + 2);
        command.values.insert(command.values.end(), {name, value});
        if (may_change_meaning("SET " + name)) {
            lend();
        }
    }
    if (!values.empty()) {
        work_.queue.push_back({std::move(command)});
    }
}

SqlDone LibpqConnection::send_queue() {
    guard(); // later it would cost a round trip
    if (may_be_shared() && has_lost_transaction()) {
        drop_queue();
        return std::unexpected(
            SqlError{std::string(sqlstate::ended_by_work), work_has_ended_transaction});
    }
    const bool is_empty = work_.opening.empty() && work_.queue.empty();
    return is_empty && !work_.failed_opening ? SqlDone() : send({});
}

// A failed transaction takes no SET, but the queue may repair it. A rollback to an earlier
// savepoint takes the SET back, so work that has one repeats it.
SqlDone LibpqConnection::allow_streams() {
    discard_sequences();
    work_.uses_libpqxx = true;
    if (SqlDone repaired = is_in_transaction() ? SqlDone() : send_queue(); !repaired) {
        return repaired;
    }
    if (!settings_.supplies_tcp_limit || work_.allows_streams || !is_in_transaction()) {
        return send_queue();
    }
    work_.queue.push_back({{"SET LOCAL tcp_user_timeout = 0"}, Request::Kind::uncached_work});
    work_.allows_streams = !work_.has_savepoint;
    return send_queue();
}

void LibpqConnection::lend() {
    work_.has_used_session = work_.is_opaque = true;
    if (!may_retry_) { // the work may deallocate the SDK's statements, which only a retry repairs
        pipeline_.cache().clear();
    }
}

SqlDone LibpqConnection::pass_on(Commands commands) {
    Commands all{{"CLOSE ALL"}, {"DISCARD SEQUENCES"}, {"RESET ALL"}, settings_.restore};
    if (!may_be_shared()) {
        append(all, {{"DEALLOCATE ALL"}, {sql_guard_setting}});
    }
    all.push_back({sql_guard_cursor});
    append(all, std::move(commands));
    work_.allows_streams = false;
    pipeline_.cache().clear();
    return execute(std::move(all));
}

SqlDone LibpqConnection::end(Ending ending) {
    const auto is_unchecked = [](const Request& one) { return one.refusal && !one.is_wrapped(); };
    if (std::ranges::any_of(work_.queue, is_unchecked)) {
        if (SqlDone sent = send({}); !sent) {
            return sent;
        }
    }
    if (given_up_) {
        return std::unexpected(work_.failed_opening.value_or(*given_up_));
    }
    Requests requests;
    // A failed transaction cannot close the cursor. Its rollback drops it.
    if (std::exchange(work_.is_guarded, false) &&
        PQtransactionStatus(handle()) != PQTRANS_INERROR) {
        add(requests, {{"CLOSE concordat_guard"}});
    }
    add(requests, std::move(ending.undo));
    if (!ending.is_examined) {
        add(requests, {{"SET CONSTRAINTS ALL IMMEDIATE"}});
    } else if (!keeps_sequences_) {
        add(requests, {{"DISCARD SEQUENCES"}});
    }
    // A prepared transaction belongs to the role that is current at its end. It can leave no
    // temporary table or cursor, so the whole renewal fits before it. A commit keeps the work's
    // session locks, and a stricter synchronous_commit, until it is done.
    const bool prepares = ending.prepares();
    // After a failed commit, a shared session is gone at once.
    if ((prepares || may_be_shared()) && (work_.names_session_lock || work_.uses_libpqxx)) {
        add(requests, {{sql_keep_session_locks}, {"SELECT pg_advisory_unlock_all()"}});
    }
    if (prepares) {
        std::ranges::move(reset_settings(), std::back_inserter(requests));
    } else if (ending.is_examined) {
        add(requests, {{sql_durable_commit}});
    } else {
        add(requests,
            {{"RESET search_path"}, {std::string(sql_reset_role) + sql_settings_for_commit}});
    }
    if (work_.is_opaque && work_.uses_cache) { // the check must not be read under the work's role
        add(requests, {{"SELECT true"}});
    }
    add_type_check(requests);
    add(requests, std::move(ending.records));
    Rows before_last;
    Rows last;
    requests.back().command.result = &before_last;
    requests.push_back({into(last, std::move(ending.last))});

    SqlDone sent = send_and_renew(std::move(requests), prepares || ending.is_examined);
    if (last.tag() == "ROLLBACK") { // that is how a prepare succeeds without a transaction
        return std::unexpected(
            SqlError{std::string(sqlstate::ended_by_work), work_has_ended_transaction});
    }
    if (sent || sent.error().connection_lost) {
        return sent;
    }
    if (!last.tag().empty()) { // only the renewal has failed
        reset();
        return {};
    }
    if (!before_last.tag().empty() && !given_up_) {
        sent.error().source = Source::ending;
    }
    return sent;
}

// The renewal costs several times as much as a read by key. So a statement that comes a second time
// is examined, and from then on runs without it if it only reads.
SqlDone LibpqConnection::commit_alone(const Command& statement, bool may_write) {
    StatementCache& cache = pipeline_.cache();
    if (const std::string* check = may_retry_ ? cache.check_of_read(statement.sql) : nullptr) {
        queue(statement);
        SqlDone read =
            send(check->empty() ? Requests() : Requests{{{*check}, Request::Kind::type_check}});
        if (read) { // otherwise reset() finds out whether the cache is to blame
            work_ = {};
        }
        return read;
    }
    begin({{may_write ? "BEGIN" : "BEGIN READ ONLY"}});
    queue(statement);
    Rows reading;
    const bool examines = may_retry_ && cache.may_only_read(statement.sql);
    if (examines) {
        work_.queue.push_back({into(reading, StatementCache::reading_query(statement.sql)),
                               Request::Kind::type_check});
    }
    SqlDone committed = end({});
    if (committed && examines) {
        cache.add_reading(statement.sql, reading);
    }
    return committed;
}

// In a shared session no statement_timeout reaches it, and the renewal cannot wait for reset().
SqlDone LibpqConnection::send_alone(const Command& statement) {
    queue(statement);
    work_.has_own_time_limit |= may_be_shared();
    return may_be_shared() ? send_and_renew({}) : send_queue();
}

SqlDone LibpqConnection::roll_back() {
    drop_queue();
    if (!work_.opening.empty() || work_.failed_opening) {
        if (SqlDone opened = send({}); !opened) {
            return opened;
        }
    }
    if (!reset()) {
        return std::unexpected(pipeline_.give_up("the connection to the database broke"));
    }
    return given_up_ ? std::unexpected(*given_up_) : SqlDone();
}

bool LibpqConnection::is_in_transaction() const {
    return is_usable() &&
           (!work_.opening.empty() || PQtransactionStatus(handle()) == PQTRANS_INTRANS);
}

bool LibpqConnection::has_lost_transaction() const {
    return work_.is_guarded && work_.opening.empty() && !work_.failed_opening &&
           PQtransactionStatus(handle()) == PQTRANS_IDLE;
}

// ------------------------------------------------------------------------------- a session as new

bool LibpqConnection::reset() {
    work_.opening.clear();
    work_.queue.clear();
    work_.failed_opening.reset();
    const auto clean_up = [this] {
        Requests requests;
        if (PQtransactionStatus(handle()) != PQTRANS_IDLE) {
            add(requests, {{"ROLLBACK"}});
        }
        if (work_.uses_cache) { // an outdated statement may have caused the work's refusal
            add(requests, {{"SELECT true"}});
            add_type_check(requests);
        }
        return send_and_renew(std::move(requests), !work_.has_used_session).has_value();
    };
    // If the cache was wrong the first time, it is empty the second time.
    bool is_clean = is_usable() && clean_up();
    is_clean = is_clean || (is_usable() && clean_up());
    if (is_clean && pipeline_.take_doubt()) {
        const auto answer = run(sql_takes_no_writes);
        is_clean = answer && answer->front().text(0, 0) != "on";
    }
    if (!is_clean) {
        pipeline_.give_up();
    }
    return is_clean;
}

// Lets the last request, a SELECT, fail if a table has changed since the work's statements were
// prepared. The check covers all tables of the session, and the server locks those that have
// changed. The transaction's own are locked already, so it fails rather than wait for another.
void LibpqConnection::add_type_check(Requests& requests) {
    if (!work_.uses_cache || pipeline_.cache().condition().empty()) {
        return;
    }
    Request& check = requests.back();
    check.kind = Request::Kind::type_check;
    check.command.sql += fmt::format(", set_config('lock_timeout', '{}', true){}",
                                     settings_.lock_timeout.count(), pipeline_.cache().condition());
    requests.insert(requests.end() - 1, Request{{sql_wait_for_no_lock}});
}

Requests LibpqConnection::reset_settings() const {
    Requests requests{{{"RESET ALL"}}, {settings_.restore}};
    requests.back().command.sql += ", pg_advisory_unlock_all()";
    if (!keeps_sequences_) {
        requests.insert(requests.begin() + 1, Request{{"DISCARD SEQUENCES"}});
    }
    return requests;
}

// Follows the requests with the parts of DISCARD ALL, which cannot travel with other statements and
// would drop all plans. `is_renewed` says that only prepared statements can be left.
SqlDone LibpqConnection::send_and_renew(Requests requests, bool is_renewed) {
    if (!is_renewed) {
        std::ranges::move(reset_settings(), std::back_inserter(requests));
        add(requests, {{"CLOSE ALL"}, {"UNLISTEN *"}, {"DISCARD TEMP"}});
    }
    // In a shared session the statements are those of other clients, and the cache stays empty.
    const bool lists_statements = work_.is_opaque && !may_be_shared();
    Rows deallocation;
    const bool deallocates_all = pipeline_.cache().needs_deallocation() && !may_be_shared();
    if (deallocates_all) {
        add(requests, {{"DEALLOCATE ALL"}});
    } else if (lists_statements) {
        requests.push_back({into(deallocation, {sql_statements_of_work})});
    }
    if (SqlDone sent = requests.empty() ? SqlDone() : send(std::move(requests)); !sent) {
        return sent;
    }
    if (deallocates_all) {
        pipeline_.cache().deallocated();
    } else if (lists_statements && !deallocation.is_null(0, 0) &&
               !run(std::string(deallocation.text(0, 0)))) {
        pipeline_.cache().clear();
    }
    work_ = {};
    return {};
}

// ------------------------------------------------------------------------------------ a round trip

// In a shared session, each transaction of the SDK gets the settings anew, also one without BEGIN.
void LibpqConnection::add_own(Requests& requests, Request request) const {
    std::string& sql = request.command.sql;
    if (!may_be_shared()) {
        requests.push_back(std::move(request));
    } else if (sql.starts_with("BEGIN") || sql.ends_with("AND CHAIN")) {
        if (sql.starts_with("BEGIN") && !sql.contains("ISOLATION")) {
            sql += " ISOLATION LEVEL READ COMMITTED";
        }
        add(requests, {std::move(request.command), {settings_.of_transaction}});
    } else {
        if (requests.empty() && !ends_prepared(sql) &&
            PQtransactionStatus(handle()) == PQTRANS_IDLE) {
            add(requests, {{sql_read_committed}, {settings_.of_transaction}});
        }
        requests.push_back(std::move(request));
    }
}

SqlDone LibpqConnection::send(Requests own) {
    if (work_.failed_opening) { // the work would run outside its transaction
        drop_queue();
        return std::unexpected(*work_.failed_opening);
    }
    const bool has_work = std::exchange(work_.has_queued, false);
    work_.has_begun |= has_work;
    // The server itself ends a statement at a limit that the work has raised.
    const bool may_take_long = has_work && (work_.has_own_time_limit || work_.uses_libpqxx);
    pipeline_.expect_answers_within(may_take_long ? std::chrono::milliseconds(0)
                                                  : settings_.statement_timeout);
    Requests requests;
    requests.reserve(work_.opening.size() + work_.queue.size() + own.size());
    for (Command& command : std::exchange(work_.opening, {})) {
        add_own(requests, {std::move(command)});
    }
    const std::size_t opening = requests.size();
    std::ranges::move(std::exchange(work_.queue, {}), std::back_inserter(requests));
    for (Request& request : own) {
        add_own(requests, std::move(request));
    }

    Answers answers = pipeline_.exchange(requests);
    pipeline_.expect_answers_within(settings_.statement_timeout);
    // Never a commit, which would succeed without its synchronous standby. A server that gives no
    // new session would not answer either.
    if (is_overdue() && has_work && work_.is_guarded && own.empty() && open(opened_with_)) {
        pipeline_.cancel();
    }
    const std::size_t done = answers.results.size();
    track_savepoints(std::span(requests).first(done), /*were_skipped=*/false);
    if (answers.error && done < requests.size()) {
        const auto skipped = std::span(requests).subspan(done + 1);
        answers.error = explain(std::move(*answers.error), requests[done]);
        answers.error->has_skipped_savepoint = misleads_if_skipped(skipped);
        track_savepoints(skipped, /*were_skipped=*/true);
    }
    if (answers.error && answers.error->source == Source::session) {
        given_up_ = answers.error;
    }
    if (answers.error && done < opening) {
        answers.error->source = Source::opening;
        work_.failed_opening = answers.error;
    }
    for (std::size_t at = 0; at < done; ++at) {
        const Request& request = requests[at];
        if (request.refusal && !request.is_wrapped() && answers.results[at].affected() == 0) {
            return std::unexpected(refusal_of(*request.refusal, answers.results[at].tag()));
        }
        if (request.command.result != nullptr) {
            *request.command.result = std::move(answers.results[at]);
        }
    }
    return answers.error ? std::unexpected(std::move(*answers.error)) : SqlDone();
}

// A skipped RELEASE shows that the work has finished with a savepoint, so it is forgotten too. A
// shared name is the exception, because a repeated RELEASE would then count for the outer
// savepoint.
void LibpqConnection::track_savepoints(std::span<const Request> requests, bool were_skipped) {
    if (!work_.has_savepoint) {
        return;
    }
    auto& open = work_.open_savepoints;
    for (const Request& request : requests) {
        const std::string_view sql = request.command.sql;
        if (is_savepoint(sql)) {
            open.push_back(savepoint_name(sql));
        } else if (const bool releases = is_release(sql); releases || is_rollback(sql)) {
            const std::string name = savepoint_name(sql);
            const auto newest = std::find(open.rbegin(), open.rend(), name);
            if (!were_skipped && newest != open.rend()) {
                open.erase(releases ? std::prev(newest.base()) : newest.base(), open.end());
            } else if (releases && std::ranges::count(open, name) == 1) {
                std::erase(open, name);
            }
        }
    }
}

// Whether a later ROLLBACK TO could take back other writes than the work means. The caller of run()
// learns from its exception that a RELEASE or ROLLBACK TO has not happened, but its handler may
// still roll back to a SAVEPOINT that has not. A RELEASE at the end of the queue is tolerated, as
// long as what it leaves cannot hide another savepoint, because handlers put it into their try
// block.
bool LibpqConnection::misleads_if_skipped(std::span<const Request> skipped) const {
    bool has_release = false;
    for (const Request& request : skipped) {
        const std::string_view sql = request.command.sql;
        const bool is_queued = request.command.result == nullptr;
        if (is_queued && is_release(sql)) {
            has_release = true;
            if (hides_older_savepoint(work_.open_savepoints, savepoint_name(sql))) {
                return true;
            }
        } else if (is_savepoint(sql) || (is_queued && (has_release || is_rollback(sql)))) {
            return true;
        }
    }
    return has_release && work_.uses_libpqxx;
}

// Replaces errors whose message from the server would not name the cause.
SqlError LibpqConnection::explain(SqlError error, const Request& request) {
    const Command& command = request.command;
    if (is_about_guard(error.sqlstate, error.message)) {
        return {std::string(sqlstate::ended_by_work), work_has_ended_transaction};
    }
    if (request.is_wrapped() && error.sqlstate == sqlstate::undefined_object &&
        primary_message(error.message).contains(no_row_changed)) {
        return {{}, request.refusal.value_or(""), false, Source::refusal};
    }
    // PostgreSQL does not nest a write to a table with rules, which the text does not show.
    if (request.is_wrapped() && error.sqlstate == sqlstate::feature_not_supported) {
        unwrappable_.insert(command.sql);
        return {{}, std::move(error.message), false, Source::session};
    }
    if (error.sqlstate == sqlstate::wrong_parameters) {
        if (const std::size_t needed = placeholders_in(command.sql);
            needed != command.values.size()) {
            error.message =
                fmt::format("wrong number of values: the statement needs {}, and got {}\n{}",
                            needed, command.values.size(), command.sql);
        }
    }
    return error;
}

bool is_about_guard(std::string_view state, std::string_view error) {
    constexpr std::string_view unknown_cursor = "34000";
    return (state == sqlstate::undefined_object || state == unknown_cursor) &&
           primary_message(error).contains("concordat_guard");
}

SessionFactory decision_sessions(const PostgresOptions& options) {
    const auto pool_of = [](const std::string& url) {
        const ConnectionOptions all(PQconninfoParse(url.c_str(), nullptr), &PQconninfoFree);
        std::map<std::string, std::string> parts;
        for (const auto* one = all.get(); one != nullptr && one->keyword != nullptr; ++one) {
            constexpr std::array<std::string_view, 6> names{"host",   "hostaddr", "port",
                                                            "dbname", "user",     "service"};
            if (one->val != nullptr && std::ranges::contains(names, one->keyword)) {
                parts.emplace(one->keyword, one->val);
            }
        }
        return parts;
    };
    PostgresOptions route = options;
    route.url = options.decision_url;
    return route.url.empty() || pool_of(route.url) == pool_of(options.url) ? SessionFactory()
                                                                           : libpq_sessions(route);
}

SessionFactory libpq_sessions(const PostgresOptions& options) {
    return [settings = ConnectionSettings{.url = options.url,
                                          .password_file = options.password_file,
                                          .connect_timeout = options.connect_timeout,
                                          .lock_timeout = options.lock_timeout,
                                          .statement_timeout = options.statement_timeout,
                                          .decision_url = options.decision_url}]()
               -> std::expected<std::unique_ptr<Connection>, SqlError> {
        return LibpqConnection::open(settings);
    };
}

} // namespace concordat::postgres
