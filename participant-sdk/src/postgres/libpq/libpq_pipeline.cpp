// LibpqConnection: commands that are prepared once and travel together.

#include "participant-sdk/src/postgres/libpq/answer_limit.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::postgres {

namespace {

constexpr const char* sql_forget_sequences = "DISCARD SEQUENCES";

// What others can have left in a session whose transaction was prepared, besides settings and
// sequences: temporary tables, notifications and cursors forbid PREPARE TRANSACTION.
constexpr const char* sql_look_behind =
    "SELECT pg_advisory_unlock_all(), EXISTS (SELECT FROM pg_prepared_statements "
    "WHERE NOT starts_with(name, 'concordat_'))";

bool is_unknown_name(const PGresult* error) {
    const char* const state = PQresultErrorField(error, PG_DIAG_SQLSTATE);
    return state != nullptr && state == sqlstate::unknown_statement_name;
}

// Of a prepared statement whose table has got other columns.
bool is_out_of_date(const PGresult* error) {
    const char* const function = PQresultErrorField(error, PG_DIAG_SOURCE_FUNCTION);
    return function != nullptr && std::string_view(function) == "RevalidateCachedQuery";
}

} // namespace

bool LibpqConnection::send(const Command& command, std::vector<std::string>& sent) {
    std::vector<const char*> values;
    values.reserve(command.values.size());
    for (const auto& value : command.values) {
        values.push_back(value ? value->c_str() : nullptr);
    }
    const int count = static_cast<int>(values.size());
    PGconn* const raw = handle_.get();
    // Who has the session itself may deallocate what is prepared at any moment.
    const auto [name, is_new] = statements_.choose(command, !is_lent_ && !has_lost_names_);
    if (name == nullptr) {
        sent.emplace_back();
        return PQsendQueryParams(raw, command.sql.c_str(), count, nullptr, values.data(), nullptr,
                                 nullptr, 0) != 0;
    }
    if (is_new) {
        sent.push_back(command.sql);
        if (PQsendPrepare(raw, name->c_str(), command.sql.c_str(), 0, nullptr) == 0) {
            return false;
        }
    }
    sent.emplace_back();
    return PQsendQueryPrepared(raw, name->c_str(), count, values.data(), nullptr, nullptr, 0) != 0;
}

bool LibpqConnection::send_all(Commands& commands, std::vector<std::string>& sent) {
    for (auto command = commands.begin(); command != commands.end();) {
        const bool is_place = command->sql.empty();
        if (is_place && !statements_.has_unknown()) {
            command = commands.erase(command);
            continue;
        }
        if (is_place) {
            *command = statements_.question();
        }
        if (!send(*command, sent)) {
            return false;
        }
        ++command;
    }
    return true;
}

// The first error of a round trip. What follows it was not carried out.
void LibpqConnection::look_at_error(const Command& command, const PGresult* error) {
    const char* const state = PQresultErrorField(error, PG_DIAG_SQLSTATE);
    if (is_unknown_name(error)) {
        has_stale_statements_ = has_lost_names_ = true;
        statements_.deallocated();
    } else if (is_out_of_date(error) ||
               statements_.may_be_outdated(command, state != nullptr ? state : "")) {
        has_stale_statements_ = true;
        statements_.forget();
    }
}

std::optional<SqlError> LibpqConnection::exchange(Commands& commands, std::vector<Rows>& results) {
    PGconn* const raw = handle_.get();
    if (lost_ || PQenterPipelineMode(raw) == 0) {
        return lost(lost_ ? "the connection is lost" : std::string{});
    }
    std::vector<std::string> sent; // what is prepared; nothing for what runs
    if (!send_all(commands, sent) || PQpipelineSync(raw) == 0) {
        return lost({});
    }
    const Deadline deadline = deadline_of(answer_limit(commands.size(), statement_timeout_));
    standby_may_lack_it_ = false;
    Responses responses;
    for (std::size_t at = 0;;) {
        const auto result = next_result(deadline);
        if (!result) {
            results = std::move(responses.results); // they show whether the lead has succeeded
            return result.error();
        }
        if (*result == nullptr) { // behind the answer to each
            if (PQstatus(raw) != CONNECTION_OK) {
                break;
            }
            ++at;
            continue;
        }
        const ExecStatusType status = PQresultStatus(*result);
        const bool is_preparation = at < sent.size() && !sent[at].empty();
        if (status == PGRES_PIPELINE_SYNC || (is_preparation && status == PGRES_COMMAND_OK)) {
            PQclear(*result);
            if (status == PGRES_PIPELINE_SYNC) {
                break;
            }
            continue;
        }
        if (!responses.failure && status == PGRES_FATAL_ERROR &&
            responses.results.size() < commands.size()) {
            look_at_error(commands[responses.results.size()], *result);
        }
        if (is_preparation) {
            statements_.drop(sent[at]);
        }
        take(*result, responses);
    }
    if (const std::size_t failed = responses.results.size();
        responses.failure && failed < commands.size() &&
        has_changed_no_row(responses.failure->message)) {
        responses.failure->refusal = commands[failed].refusal;
    }
    results = std::move(responses.results);
    auto failure = end_of(responses);
    if (!lost_ && PQexitPipelineMode(raw) == 0) {
        return lost({});
    }
    return failure;
}

// Who prepares statements gets the session itself.
void LibpqConnection::mark_as_used(const Command& command) {
    is_used_ = true;
    is_lent_ = is_lent_ || statements_.is_about_others(command.sql);
}

void LibpqConnection::put_off(Command command) {
    mark_as_used(command);
    pending_.push_back(std::move(command));
}

Commands LibpqConnection::take_waiting() {
    lead_size_ = lead_.size();
    Commands all = std::exchange(lead_, {});
    all.insert(all.end(), std::move_iterator(pending_.begin()), std::move_iterator(pending_.end()));
    pending_.clear();
    return all;
}

std::optional<SqlError> LibpqConnection::exchange_behind_lead(Commands& commands,
                                                              std::vector<Rows>& results) {
    if (has_lead_failed_) {
        return SqlError{{}, "what had to come first has failed"};
    }
    const bool was_stale = has_stale_statements_;
    auto failure = exchange(commands, results);
    const bool is_free = PQtransactionStatus(handle_.get()) == PQTRANS_IDLE;
    if (has_stale_statements_ && !was_stale && results.empty() && is_free) {
        has_stale_statements_ = has_lost_names_ = false;
        failure = exchange(commands, results);
    }
    has_lead_failed_ = results.size() < std::exchange(lead_size_, 0);
    return failure;
}

bool LibpqConnection::has_led() {
    if (lead_.empty()) {
        return !has_lead_failed_;
    }
    pending_.clear(); // what is asked for is the lead alone
    return execute({}).has_value();
}

SqlResult LibpqConnection::execute(const Commands& commands) {
    Commands all = take_waiting();
    const std::size_t before = all.size();
    all.insert(all.end(), commands.begin(), commands.end());
    std::vector<Rows> results;
    if (auto failure = exchange_behind_lead(all, results)) {
        return std::unexpected(std::move(*failure));
    }
    results.erase(results.begin(), results.begin() + static_cast<std::ptrdiff_t>(before));
    return results;
}

SqlResult LibpqConnection::prepare(Commands first, const std::string& gid) {
    if (is_lent_ && !pending_.empty()) {
        if (auto done = execute({}); !done) {
            return done;
        }
    }
    Commands waiting = take_waiting();
    std::ranges::move(lift_guard(), std::back_inserter(waiting));
    first.insert(first.begin(), std::move_iterator(waiting.begin()),
                 std::move_iterator(waiting.end()));
    if (is_lent_) {
        return prepare_as_text(std::move(first), gid);
    }
    first.push_back({"SET CONSTRAINTS ALL IMMEDIATE"});
    first.push_back({"RESET ALL"});
    first.push_back({sql_forget_sequences});
    const std::size_t leave = first.size();
    first.push_back(leave_);
    first.back().sql += statements_.condition();
    first.emplace_back(); // for the question
    first.push_back(prepare_transaction(gid));
    std::vector<Rows> results;
    if (auto failure = exchange_behind_lead(first, results)) {
        if (results.size() == leave && !failure->connection_lost) {
            has_stale_statements_ = true;
            statements_.forget();
        }
        return std::unexpected(std::move(*failure));
    }
    if (statements_.has_unknown()) {
        statements_.take(results[leave + 1]);
    }
    statements_.end_branch();
    is_used_ = false;
    return results;
}

// Whoever had the session may have deallocated what it had prepared. The last command may meet with
// that, for it comes behind the end: then reset() makes the session as new.
SqlResult LibpqConnection::prepare_as_text(Commands first, const std::string& gid) {
    add_leave_work(first);
    first.insert(first.end(), settings_.begin(), settings_.end());
    first.push_back({sql_forget_sequences});
    const std::size_t asked = first.size();
    const bool asks = statements_.has_unknown();
    if (asks) {
        first.push_back(statements_.question());
    }
    const std::size_t compared = first.size();
    const PreparedStatements::Call comparison = this->comparison();
    const PreparedStatements::Call look = statements_.call(sql_look_behind);
    const std::string statements = fmt::format("{}{}; {}{}", sql_of(first), comparison.text,
                                               sql_of({prepare_transaction(gid)}), look.text);
    const std::size_t end = compared + comparison.statements + 1;
    std::vector<Rows> results;
    auto failure = exchange(statements, results);
    if (failure && (failure->connection_lost || results.size() < end)) {
        if (results.size() >= compared && results.size() + 1 < end) {
            has_stale_statements_ = true;
            statements_.forget();
        }
        return std::unexpected(std::move(*failure));
    }
    if (asks) {
        statements_.take(results[asked]);
    }
    if (!failure && !results.back().is_true(0, 1) && !statements_.has_leftovers()) {
        statements_.end_branch();
        is_used_ = is_lent_ = false;
    }
    return results;
}

} // namespace concordat::postgres
