#include "coordinator/cli/cuts/cut.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

namespace concordat::cli {
namespace {

CutFailure refusal_of_cut(const ApiAnswer& answer) {
    const std::string code = cell(parse(answer.body).value_or(Json::object()), "code");
    CutFailure failure{exit_code_for(answer.status), describe_problem(answer)};
    if (code == "unknown-participant") {
        failure.remedy = "Each --database needs a name from concordat participant list";
    } else if (code == "participant-behind") {
        failure.remedy = "See concordat participant list --health. If the participant is only "
                         "slow, raise --limit";
        failure.is_transient = true;
    } else if (code == "cut-busy") {
        failure.remedy = "Other callers are taking snapshots. Raise --attempts, or try again later";
        failure.is_transient = true;
    } else if (code == "cut-broken" || answer.status >= 500 || answer.status == 429) {
        failure.code = ExitCode::unhealthy;
        failure.remedy = "See concordat cluster status";
        failure.is_transient = true;
    } else if (answer.status == 401 || answer.status == 403) {
        failure.remedy =
            "A snapshot needs the role cut or operator, and a restore point needs operator";
    }
    return failure;
}

CutResult<Cut> read_opened_cut(const ApiAnswer& answer) {
    const Json document = parse(answer.body).value_or(Json::object());
    Cut cut{.id = cell(document, "cut"), .sagas = {}, .server = answer.server};
    if (cut.id.empty()) {
        return std::unexpected(
            CutFailure{ExitCode::unhealthy, "the answer names no snapshot", "Check --server"});
    }
    for (const Json& saga : items(document, "sagas")) {
        if (saga.is_string()) {
            cut.sagas.insert(saga.get<std::string>());
        }
    }
    return cut;
}

CutResult<Cut> open_cut(Session& session, const CutOptions& options) {
    Json body{{"limit", options.limit}, {"save", options.save}};
    if (!options.participants.empty()) {
        body["participants"] = options.participants;
    }
    CutFailure failure{ExitCode::unreachable, "no server", "Check --server"};
    for (const std::string& server : session.settings().servers) {
        // If the answer is lost, that cut lapses at its limit.
        const auto answer =
            session.ask(server, {.method = "POST", .target = "/v1/cuts", .body = body.dump()});
        if (!answer) {
            if (failure.code == ExitCode::unreachable) {
                failure.cause = transport::without_user(server) + ": " + answer.error();
            }
            continue;
        }
        if (answer->status == 201) {
            return read_opened_cut(*answer);
        }
        failure = refusal_of_cut(*answer);
        if (answer->status < 500) {
            break;
        }
    }
    return std::unexpected(std::move(failure));
}

/// Releases the hold. Anything but the leader's confirmation means that the cut is broken.
CutResult<> close_cut(Session& session, Cut& cut) {
    const auto answer =
        session.ask(cut.server, {.method = "DELETE",
                                 .target = "/v1/cuts/" + transport::percent_encode(cut.id)});
    const auto document = answer && answer->status == 200 ? parse(answer->body) : std::nullopt;
    if (document && cell(*document, "cut") == cut.id) {
        cut.held_ms = document->value("held_ms", 0.0);
        return {};
    }
    return std::unexpected(
        CutFailure{.code = ExitCode::conflict,
                   .cause = "the snapshot was not confirmed: " +
                            (answer ? describe_problem(*answer) : answer.error()),
                   .remedy = "Raise --limit, up to 2s, or run the command closer to the databases",
                   .is_transient = true});
}

CutResult<Cut> attempt_cut(Session& session, const CutOptions& options, const CutWork& work) {
    auto cut = open_cut(session, options);
    if (!cut) {
        return cut;
    }
    const auto worked = work.during(*cut);
    const auto closed = close_cut(session, *cut);
    if (!worked || !closed) {
        return std::unexpected(worked ? closed.error() : worked.error());
    }
    if (const auto finished = work.after(*cut); !finished) {
        return std::unexpected(finished.error());
    }
    return cut;
}

} // namespace

CutResult<> with_attempts(unsigned attempts, const std::function<CutResult<>()>& work) {
    constexpr std::chrono::milliseconds longest_backoff{2000};
    std::chrono::milliseconds backoff{100};
    for (unsigned attempt = 1;; ++attempt) {
        auto done = work();
        if (done || !done.error().is_transient || attempt >= attempts) {
            return done;
        }
        fmt::print(stderr, "concordat: attempt {} of {}: {}\n", attempt, attempts,
                   done.error().cause);
        std::this_thread::sleep_for(backoff);
        backoff = std::min(2 * backoff, longest_backoff);
    }
}

CutResult<Cut> take_cut(Session& session, const CutOptions& options, const CutWork& work) {
    CutResult<Cut> cut;
    const auto done = with_attempts(options.attempts, [&] {
        cut = attempt_cut(session, options, work);
        return cut ? CutResult<>{} : std::unexpected(cut.error());
    });
    return done ? std::move(cut) : std::unexpected(done.error());
}

ExitCode report_failure(const CutFailure& failure) {
    fmt::print(stderr, "concordat: {}\n", failure.cause);
    if (!failure.remedy.empty()) {
        fmt::print(stderr, "concordat: {}\n", failure.remedy);
    }
    return failure.code;
}

} // namespace concordat::cli
