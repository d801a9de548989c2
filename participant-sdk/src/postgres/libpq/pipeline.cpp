#include "participant-sdk/src/postgres/libpq/pipeline.hpp"

#include "participant-sdk/src/postgres/libpq/answer_limit.hpp"
#include "participant-sdk/src/postgres/libpq/silent_peers.hpp"
#include "participant-sdk/src/postgres/libpq/statement_text.hpp"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>

namespace concordat::postgres {

namespace {

std::string_view field_of(const PGresult* error, int field) {
    const char* const text = PQresultErrorField(error, field);
    return text != nullptr ? text : "";
}

// Cancelled by hand or by a time-out, the wait ends, and the command succeeds with this warning.
// Its text depends on lc_messages, where it comes from does not.
bool is_end_of_wait_for_standby(const PGresult* notice) {
    return field_of(notice, PG_DIAG_SOURCE_FUNCTION) == "SyncRepWaitForLSN";
}

// Such an error says that the session's server may have been replaced by another one. It may also
// come from the branch's work, which forbade itself writes or went to yet another server.
bool casts_doubt_on_server(std::string_view state) {
    return state == sqlstate::read_only_transaction || state.starts_with("57P") ||
           state.starts_with("08");
}

// Errors in what a statement means: a name or a type is not there, or does not fit. Rights are
// checked when it runs.
bool is_about_meaning(std::string_view state) {
    return (state.starts_with("42") && state != sqlstate::insufficient_privilege) ||
           state == sqlstate::internal_error;
}

std::chrono::steady_clock::time_point deadline_of(std::optional<std::chrono::milliseconds> limit) {
    using Clock = std::chrono::steady_clock;
    return limit ? Clock::now() + *limit : Clock::time_point::max();
}

} // namespace

/// A message to the server, which will give one result for it.
struct Pipeline::Sent {
    Request::Kind kind = Request::Kind::sdk;
    std::string prepares{};      ///< the text that it prepares; empty if it runs a statement
    bool has_name = false;       ///< it prepares or runs a statement of the cache
    bool is_reused = false;      ///< an earlier request has prepared that statement
    bool is_types_query = false; ///< its result is for the cache
};

void ignore_notices(PGconn* connection) {
    PQsetNoticeProcessor(connection, [](void*, const char*) {}, nullptr);
}

Pipeline::Pipeline(Handle handle, std::stop_token stop)
    : handle_(std::move(handle)),
      stop_(std::move(stop)),
      pass_on_(PQsetNoticeReceiver(handle_.get(), nullptr, nullptr)) {
    ignore_notices(handle_.get());
    PQsetNoticeReceiver(
        handle_.get(),
        [](void* self, const PGresult* notice) {
            auto& pipeline = *static_cast<Pipeline*>(self);
            pipeline.standby_may_lack_it_ |= is_end_of_wait_for_standby(notice);
            pipeline.pass_on_(nullptr, notice);
        },
        this);
}

// Only the last piece ends with a Sync message, so the server treats all pieces as one pipeline.
Answers Pipeline::exchange(std::span<const Request> requests) {
    drain();
    if (is_lost_ || PQenterPipelineMode(handle()) == 0) {
        return {.error = give_up()};
    }
    standby_may_lack_it_ = false;
    Answers answers;
    answers.results.reserve(requests.size());
    for (bool is_last = false; !is_last && is_usable();) {
        const auto piece = requests.first(answers.error ? 0 : piece_length(requests));
        requests = requests.subspan(piece.size());
        is_last = requests.empty() || answers.error;
        exchange_piece(piece, is_last, answers);
    }
    return checked(std::move(answers));
}

// The first request may have any size, because the server is idle and reads it at once.
std::size_t Pipeline::piece_length(std::span<const Request> requests) const {
    constexpr std::size_t framing_bytes = 64;
    std::size_t bytes = 0;
    for (std::size_t at = 1; at < requests.size(); ++at) {
        const Command& command = requests[at].command;
        const bool is_prepared = requests[at].kind != Request::Kind::uncached_work &&
                                 cache_.find(command.sql) != nullptr;
        bytes += framing_bytes + (is_prepared ? 0 : command.sql.size());
        for (const auto& value : command.values) {
            bytes += sizeof(std::int32_t) + (value ? value->size() : 0);
        }
        if (bytes > most_bytes_ahead) {
            return at;
        }
    }
    return requests.size();
}

void Pipeline::exchange_piece(std::span<const Request> piece, bool is_last, Answers& answers) {
    std::vector<Sent> sent;
    sent.reserve(piece.size());
    const auto is_sent = [&](const Request& request) { return send(request, sent); };
    if (!std::ranges::all_of(piece, is_sent) ||
        (is_last ? PQpipelineSync(handle()) == 0
                 : PQsendFlushRequest(handle()) == 0 || PQflush(handle()) != 0)) {
        answers.error = give_up();
        return;
    }
    const Deadline deadline = deadline_of(answer_limit(piece.size(), statement_timeout_));
    for (std::size_t at = 0; is_usable() && (is_last || at < sent.size());) {
        const auto result = next_result(deadline);
        if (!result) {
            answers.error = result.error();
        } else if (*result == nullptr) { // it follows the result of each message
            ++at;
        } else if (PQresultStatus(*result) == PGRES_PIPELINE_SYNC) {
            PQclear(*result);
            is_lost_ = PQexitPipelineMode(handle()) == 0;
            break;
        } else {
            take(at < sent.size() ? sent[at] : Sent(), *result, answers);
        }
    }
}

Answers Pipeline::exchange(const std::string& statements) {
    drain();
    if (is_lost_ || PQsendQuery(handle(), statements.c_str()) == 0) {
        return {.error = give_up()};
    }
    const Deadline deadline = deadline_of(answer_limit(statements, statement_timeout_));
    standby_may_lack_it_ = false;
    Answers answers;
    while (!is_lost_) {
        const auto result = next_result(deadline);
        if (!result) {
            answers.error = result.error();
        } else if (*result == nullptr) {
            break;
        } else {
            take({}, *result, answers);
        }
    }
    return checked(std::move(answers));
}

bool Pipeline::send(const Request& request, std::vector<Sent>& sent) {
    const Command& command = request.command;
    const bool is_of_service = request.kind == Request::Kind::work;
    const bool may_cache = request.kind != Request::Kind::uncached_work;
    const std::string* name = may_cache ? cache_.find(command.sql) : nullptr;
    const bool is_reused = name != nullptr;
    if (may_cache && !is_reused) {
        name = cache_.add(command.sql, is_of_service);
    }
    if (name != nullptr && !is_reused) {
        sent.push_back({.kind = request.kind, .prepares = command.sql, .has_name = true});
        if (PQsendPrepare(handle(), name->c_str(), command.sql.c_str(), 0, nullptr) == 0) {
            return false;
        }
        if (is_of_service && placeholders_in(command.sql) > 0) {
            if (!send({StatementCache::types_query(command.sql), Request::Kind::type_check},
                      sent)) {
                return false;
            }
            sent.back().is_types_query = true;
        }
    }
    std::vector<const char*> values;
    values.reserve(command.values.size());
    for (const auto& value : command.values) {
        values.push_back(value ? value->c_str() : nullptr);
    }
    const int count = static_cast<int>(values.size());
    sent.push_back({.kind = request.kind, .has_name = name != nullptr, .is_reused = is_reused});
    return (name != nullptr ? PQsendQueryPrepared(handle(), name->c_str(), count, values.data(),
                                                  nullptr, nullptr, 0)
                            : PQsendQueryParams(handle(), command.sql.c_str(), count, nullptr,
                                                values.data(), nullptr, nullptr, 0)) != 0;
}

// The server skips all messages between an error and the end of the round trip.
void Pipeline::take(const Sent& sent, PGresult* result, Answers& answers) {
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_EMPTY_QUERY) {
        if (sent.is_types_query) {
            cache_.add_types(rows);
        } else if (sent.prepares.empty()) {
            answers.results.push_back(std::move(rows));
        }
        return;
    }
    cache_.remove(sent.prepares);
    if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT) {
        answers.error = give_up("COPY needs the streams of libpqxx");
    } else if (!answers.error) {
        const std::string state(field_of(result, PG_DIAG_SQLSTATE));
        server_is_doubtful_ |= casts_doubt_on_server(state);
        answers.error =
            blame_cache(sent, result)
                ? SqlError{{}, PQresultErrorMessage(result), false, SqlError::Source::session}
                : SqlError{state, PQresultErrorMessage(result)};
    }
}

// Empties the cache and returns true if the error may be its fault.
bool Pipeline::blame_cache(const Sent& sent, const PGresult* error) {
    constexpr std::string_view unknown_name = "26000";
    constexpr std::string_view duplicate_name = "42P05";
    const std::string_view state = field_of(error, PG_DIAG_SQLSTATE);
    if (sent.has_name && (state == unknown_name || state == duplicate_name)) {
        cache_.disable(); // the work runs DEALLOCATE ALL, or a pooler shares sessions
        return true;
    }
    if (sent.kind == Request::Kind::type_check && state == sqlstate::lock_not_available) {
        cache_.clear(); // a migration has a table of earlier work, which may happen often
        return true;
    }
    const bool has_other_columns =
        field_of(error, PG_DIAG_SOURCE_FUNCTION) == "RevalidateCachedQuery";
    const bool has_other_types = sent.kind == Request::Kind::work && is_about_meaning(state) &&
                                 !field_of(error, PG_DIAG_MESSAGE_PRIMARY).contains(no_row_changed);
    if (sent.kind == Request::Kind::type_check ||
        (sent.is_reused && (has_other_columns || has_other_types))) {
        cache_.outdate();
        return true;
    }
    return false;
}

Answers Pipeline::checked(Answers answers) {
    answered_at_ = std::chrono::steady_clock::now();
    if (!is_usable()) {
        answers.error = give_up(answers.error ? answers.error->message : std::string());
    } else if (standby_may_lack_it_) {
        answers.error = give_up("the wait for the synchronous standby was cut off");
    }
    return answers;
}

// Even after a complete COPY, libpqxx 6 does not read the end of the answer.
void Pipeline::drain() {
    while (!is_lost_ && PQtransactionStatus(handle()) == PQTRANS_ACTIVE) {
        PGresult* const result =
            next_result(deadline_of(answer_limit(1, statement_timeout_))).value_or(nullptr);
        const ExecStatusType status = PQresultStatus(result);
        PQclear(result);
        if (status == PGRES_COPY_IN) {
            is_lost_ = PQputCopyEnd(handle(), "the work has not completed its stream") != 1;
        }
        for (char* line = nullptr;
             status == PGRES_COPY_OUT && PQgetCopyData(handle(), &line, 0) > 0;) {
            PQfreemem(line);
        }
    }
}

std::expected<PGresult*, SqlError> Pipeline::next_result(Deadline deadline) {
    while (PQisBusy(handle()) != 0) {
        if (!wait_readable(deadline)) {
            is_overdue_ = true;
            return std::unexpected(give_up(no_answer));
        }
        if (PQconsumeInput(handle()) == 0) {
            return std::unexpected(give_up());
        }
    }
    return PQgetResult(handle());
}

bool Pipeline::wait_readable(Deadline deadline) const {
    const std::chrono::milliseconds longest(stop_.stop_possible() ? 100 : 60'000);
    for (;;) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline - std::chrono::steady_clock::now());
        if (left.count() <= 0 || stop_.stop_requested()) {
            return false;
        }
        pollfd socket{.fd = PQsocket(handle()), .events = POLLIN, .revents = 0};
        const int ready = ::poll(&socket, 1, static_cast<int>(std::min(left, longest).count()));
        if (ready > 0 || (ready < 0 && errno != EINTR)) {
            return true; // an error shows when the input is consumed
        }
    }
}

bool Pipeline::is_usable() const {
    return !is_lost_ && PQstatus(handle()) == CONNECTION_OK;
}

bool Pipeline::is_alive() {
    constexpr std::chrono::milliseconds a_moment{10};
    pollfd socket{.fd = PQsocket(handle()), .events = POLLIN, .revents = 0};
    const bool is_fresh =
        std::chrono::steady_clock::now() - answered_at_ < a_moment && ::poll(&socket, 1, 0) == 0;
    return is_fresh || !exchange(Requests()).error;
}

void Pipeline::cancel() {
    const std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> key(PQgetCancel(handle()),
                                                                 &PQfreeCancel);
    std::array<char, 256> error{};
    PQcancel(key.get(), error.data(), static_cast<int>(error.size()));
}

SqlError Pipeline::give_up(std::string message) {
    if (message.empty()) {
        message = is_lost_ ? "the connection is lost" : PQerrorMessage(handle());
    }
    is_lost_ = true;
    return {.sqlstate = {}, .message = std::move(message), .connection_lost = true};
}

} // namespace concordat::postgres
