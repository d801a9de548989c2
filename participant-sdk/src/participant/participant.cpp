#include "participant-sdk/base/failpoint/failpoint.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/transport/latch.hpp"
#include "participant-sdk/base/transport/other_site.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/problem_document.hpp"
#include "participant-sdk/src/participant/branch_routes.hpp"
#include "participant-sdk/src/participant/callers.hpp"
#include "participant-sdk/src/participant/clean_up.hpp"
#include "participant-sdk/src/participant/counters.hpp"
#include "participant-sdk/src/participant/database_check.hpp"
#include "participant-sdk/src/participant/delivery.hpp"
#include "participant-sdk/src/participant/facts.hpp"
#include "participant-sdk/src/participant/operations.hpp"
#include "participant-sdk/src/participant/outbound.hpp"
#include "participant-sdk/src/participant/recovery.hpp"

#include <concordat/participant.hpp>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <latch>
#include <mutex>
#include <optional>
#include <random>
#include <set>
#include <thread>
#include <utility>

namespace concordat {

namespace {

using participant::BranchRoute;

std::string_view path_of(std::string_view target) {
    return target.substr(0, target.find('?'));
}

std::string_view header_of(const HttpRequest& request, std::string_view wanted) {
    const auto same = [wanted](const auto& header) {
        return std::equal(header.first.begin(), header.first.end(), wanted.begin(), wanted.end(),
                          [](char a, char b) {
                              const auto lower = [](char c) {
                                  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
                              };
                              return lower(a) == lower(b);
                          });
    };
    const auto found = std::find_if(request.headers.begin(), request.headers.end(), same);
    return found == request.headers.end() ? std::string_view{} : std::string_view(found->second);
}

bool is_about_steps(const HttpRequest& request) {
    return header_of(request, wire::results_header) == "1";
}

HttpResponse response_of(int status, std::string body) {
    HttpResponse response;
    response.status = status;
    response.headers.emplace_back(wire::batch_header, "1");
    response.body = std::move(body);
    return response;
}

HttpResponse response_of(const wire::BranchAnswer& answer) {
    HttpResponse response = response_of(answer.status, wire::encode(answer));
    if (answer.retry_after) {
        const auto seconds = std::chrono::ceil<std::chrono::seconds>(*answer.retry_after);
        response.headers.emplace_back("Retry-After", std::to_string(seconds.count()));
    }
    return response;
}

HttpResponse response_of(const participant::DatabaseCheck::Refusal& refusal) {
    HttpResponse response = response_of(refusal.answer);
    if (!refusal.own_ids.empty()) {
        response.headers.emplace_back(wire::database_header, refusal.own_ids);
    }
    return response;
}

HttpResponse problem_response(int status, std::string_view code, std::string_view detail) {
    HttpResponse response = response_of(status, wire::write_problem({.title = code,
                                                                     .status = status,
                                                                     .code = code,
                                                                     .effect = "none",
                                                                     .retryable = false,
                                                                     .detail = detail}));
    response.headers.emplace_back("Content-Type", wire::problem_media_type);
    return response;
}

HttpResponse invalid_request(const wire::WireError& error) {
    return problem_response(400, "invalid-request",
                            (error.pointer.empty() ? "the body" : error.pointer) + " " +
                                error.detail);
}

} // namespace

std::string_view name_of(Alarm::Kind kind) noexcept {
    switch (kind) {
    case Alarm::Kind::prepared_branch_lost:
        return "prepared_branch_lost";
    case Alarm::Kind::heuristic_outcome:
        return "heuristic_outcome";
    case Alarm::Kind::in_doubt_too_long:
        return "in_doubt_too_long";
    case Alarm::Kind::store_problem:
        return "store_problem";
    }
    return "store_problem";
}

// Its tasks refer to it; stop() joins the workers before it goes.
class Participant::Impl {
public:
    Impl(std::shared_ptr<Resource> resource, ParticipantOptions options)
        : resource_(std::move(resource)),
          options_(std::move(options)),
          callers_(options_.secret_file),
          delivery_(*resource_, counters_, [this](const Alarm& alarm) { raise(alarm); }),
          outbound_(participant::make_http_outbound(options_.recovery.tls)),
          recovery_(*resource_, delivery_, *outbound_, counters_, options_.recovery,
                    [this](const Alarm& alarm) { raise(alarm); }),
          operations_(*resource_, delivery_, counters_, options_) {}

    using Answer = std::function<void(HttpResponse)>;

    [[nodiscard]] std::optional<HttpResponse> refusal_of(const HttpRequest& head,
                                                         bool has_certificate) {
        return refusal_of(participant::branch_route(path_of(head.target)), head, has_certificate);
    }

    void handle_async(HttpRequest request, Answer answer, bool has_certificate) {
        const auto route = participant::branch_route(path_of(request.target));
        if (auto refusal = refusal_of(route, request, has_certificate)) {
            answer(std::move(*refusal));
            return;
        }
        if (route->kind == BranchRoute::Kind::facts) {
            dispatch(*route, request, std::move(answer));
            return;
        }
        const std::string_view wanted = header_of(request, wire::database_header);
        // In this order, because a read may end between the two.
        const bool may_read = !wanted.empty() && database_.is_worth_a_read(wanted);
        const auto refusal = database_.cached_refusal_of(wanted);
        if (!refusal) {
            dispatch(*route, request, std::move(answer));
            return;
        }
        // The caller may be a thread of the server, which must not wait for the database.
        if (!may_read || !id_reader_.submit([this, route, request = std::move(request), answer] {
                const auto still = database_.refusal_of(header_of(request, wire::database_header));
                still ? answer(response_of(*still)) : dispatch(*route, request, answer);
            })) {
            answer(response_of(*refusal));
        }
    }

    std::expected<std::vector<std::string>, std::string> database_ids() { return database_.read(); }
    participant::Callers& callers() noexcept { return callers_; }

    void dispatch(const BranchRoute& route, const HttpRequest& request, Answer answer) {
        switch (route.kind) {
        case BranchRoute::Kind::operation:
            run_operation(route, request, std::move(answer));
            return;
        case BranchRoute::Kind::batch:
            run_batch(request, std::move(answer));
            return;
        case BranchRoute::Kind::promise:
        case BranchRoute::Kind::accept:
            run_ballot(route, request, std::move(answer));
            return;
        case BranchRoute::Kind::facts:
            if (!facts_.ask(
                    std::string(header_of(request, "concordat-probe")),
                    [answer](std::string body) { answer(response_of(200, std::move(body))); })) {
                answer(response_of(operations_.overloaded()));
            }
            return;
        case BranchRoute::Kind::status:
            finish(answer, [this, answer, key = *route.key,
                            capability = std::string(header_of(request, wire::capability_header))] {
                const auto status = delivery_.status(key, capability);
                answer(status ? response_of(200, wire::encode(*status))
                              : response_of(status.error()));
            });
            return;
        }
    }

    void start_recovery() {
        operations_.resume();
        const std::lock_guard lock(mutex_);
        if (recovery_thread_.joinable() || stopped_) {
            return;
        }
        // A program with its own server may never ask for problem().
        if (const std::string missing = callers_.has_file() ? "" : callers_.problem();
            !missing.empty()) {
            wire::log({LogLevel::error, "secret_missing", missing});
        }
        recovery_thread_ = std::jthread([this](const std::stop_token& stop) { recover(stop); });
        clean_up_thread_ = std::jthread([this](const std::stop_token& stop) { clean_up(stop); });
    }

    std::size_t recover_now() {
        const std::lock_guard lock(looking_);
        const store::CallScope call({.keys = operations_.keys()});
        return recovery_.look();
    }

    void finish_prepares(std::chrono::milliseconds patience) { operations_.pause(patience); }

    void drain(std::chrono::milliseconds patience) {
        static constexpr std::chrono::milliseconds pause{50};
        const auto end = std::chrono::steady_clock::now() + patience;
        if (has_stopped_by({})) {
            return;
        }
        operations_.pause(patience);
        // Other replicas go on preparing, so later branches do not count.
        std::set<BranchKey> awaited = locking_branches();
        while (!awaited.empty() && std::chrono::steady_clock::now() < end &&
               !has_stopped_by(std::min(end, std::chrono::steady_clock::now() + pause))) {
            const std::set<BranchKey> prepared = locking_branches();
            std::erase_if(awaited, [&](const BranchKey& key) { return !prepared.contains(key); });
        }
    }

    void stop() {
        {
            const std::lock_guard lock(mutex_);
            stopped_ = true;
        }
        recovery_thread_.request_stop();
        clean_up_thread_.request_stop();
        wake_.notify_all();
        if (recovery_thread_.joinable()) {
            recovery_thread_.join();
        }
        if (clean_up_thread_.joinable()) {
            clean_up_thread_.join();
        }
        id_reader_.stop();
        facts_.stop();
        operations_.stop();
        resource_->wait_for_hooks();
    }

    [[nodiscard]] ParticipantFigures figures() const {
        ParticipantFigures figures;
        figures.votes_yes = counters_.votes_yes;
        figures.votes_no = counters_.votes_no;
        figures.votes_read_only = counters_.votes_read_only;
        figures.committed = counters_.committed;
        figures.aborted = counters_.aborted;
        figures.steps = counters_.steps;
        figures.step_commits = counters_.step_commits;
        figures.refused = counters_.refused;
        figures.later = counters_.later;
        figures.unknown = counters_.unknown;
        figures.overloaded = counters_.overloaded;
        figures.alarms = counters_.alarms;
        figures.inquiries = counters_.inquiries;
        figures.ballots_started = counters_.ballots_started;
        figures.recovered_by_coordinator = counters_.recovered_by_coordinator;
        figures.recovered_by_peers = counters_.recovered_by_peers;
        figures.recovered_by_ballot = counters_.recovered_by_ballot;
        figures.in_doubt = counters_.in_doubt;
        figures.oldest_in_doubt = std::chrono::milliseconds(counters_.oldest_in_doubt_ms);
        figures.queued = operations_.queued();
        figures.clean_up_behind = clean_up_.status().behind;
        return figures;
    }

    [[nodiscard]] std::string problem() {
        for (std::string wrong : {callers_.problem(), outbound_->problem()}) {
            if (!wrong.empty()) {
                return wrong;
            }
        }
        std::string wrong = resource_->problem();
        if (wrong.empty() && database_.cached_refusal_of({})) { // so that ready means serving
            const auto ids = database_.read();
            wrong = ids ? "" : ids.error();
        }
        return wrong;
    }

private:
    [[nodiscard]] std::optional<HttpResponse> refusal_of(const std::optional<BranchRoute>& route,
                                                         const HttpRequest& request,
                                                         bool has_certificate) {
        if (!route) {
            return problem_response(404, "route-not-found", "no such resource");
        }
        const bool reads = route->method == "GET";
        if (request.method != route->method && !(reads && request.method == "HEAD")) {
            HttpResponse response =
                problem_response(405, "method-not-allowed", "the resource has no such method");
            response.headers.emplace_back("Allow", reads ? "GET, HEAD" : route->method);
            return response;
        }
        if (!route->is_for_peers) {
            using Verdict = participant::Callers::Verdict;
            const Verdict verdict =
                callers_.judge({.authorization = header_of(request, "authorization"),
                                .drawn_secret = header_of(request, wire::secret_header),
                                .has_certificate = has_certificate});
            if (verdict != Verdict::admitted) {
                return verdict == Verdict::no_secret ? without_secret() : unauthenticated(request);
            }
            if (!has_certificate) { // a browser sends a certificate by itself, but no secret
                return std::nullopt;
            }
        }
        if (!reads &&
            transport::comes_from_another_site({.method = request.method,
                                                .fetch_site = header_of(request, "sec-fetch-site"),
                                                .origin = header_of(request, "origin"),
                                                .host = header_of(request, "host"),
                                                .user_agent = {}})) {
            return problem_response(403, "forbidden", transport::another_site_may_not);
        }
        return std::nullopt;
    }

    [[nodiscard]] HttpResponse unauthenticated(const HttpRequest& request) {
        if (callers_.has_file() && !header_of(request, "authorization").empty() &&
            !has_rejected_secret_.exchange(true)) {
            wire::log({LogLevel::warning, "secret_rejected",
                       "a caller sent a wrong secret. If it was a node, this service's secret "
                       "file needs the output of `concordat participant secret NAME "
                       "--group-secret-file FILE`"});
        }
        HttpResponse response = problem_response(
            401, "unauthenticated", "the secret that this participant expects is missing");
        response.headers.emplace_back("WWW-Authenticate", "Bearer");
        return response;
    }

    [[nodiscard]] HttpResponse without_secret() {
        wire::BranchAnswer answer;
        answer.status = 503;
        answer.reason = callers_.problem();
        if (answer.reason.empty()) {
            answer.reason = "the service has no secret from its cluster yet: see its log and its "
                            "list of coordinators, or set secret_file";
        }
        answer.retry_after = options_.retry_after;
        return response_of(answer);
    }

    template <class Task>
    void finish(const Answer& answer, Task task) {
        if (!operations_.finish(std::move(task))) {
            answer(response_of(operations_.overloaded()));
        }
    }

    void run_operation(const BranchRoute& route, const HttpRequest& request, Answer answer) {
        auto order = wire::decode_request(route.key->xid.value(), route.key->branch, request.body);
        if (order && order->operation != route.operation) {
            order = std::unexpected(wire::WireError{"/operation", "differs from the path"});
        }
        if (!order) {
            answer(invalid_request(order.error()));
            return;
        }
        order->is_step = is_about_steps(request);
        const auto tell = [answer](const wire::BranchAnswer& done) { answer(response_of(done)); };
        operations_.run(std::move(*order), tracing::read_headers(request.headers),
                        store::own_headers_of(request), tell);
    }

    void run_ballot(const BranchRoute& route, const HttpRequest& request, Answer answer) {
        auto ballot =
            wire::decode_ballot_request(route.key->xid.value(), route.key->branch, request.body);
        if (ballot && ballot->value.has_value() != (route.kind == BranchRoute::Kind::accept)) {
            ballot =
                std::unexpected(wire::WireError{"/value", "belongs to accept, and only there"});
        }
        if (!ballot) {
            answer(invalid_request(ballot.error()));
            return;
        }
        finish(answer, [this, answer, ballot = std::move(*ballot)] {
            const wire::BallotAnswer result = delivery_.run(ballot);
            CONCORDAT_FAILPOINT("participant.*.answer.before", ballot.value ? "accept" : "promise");
            answer(response_of(result.status, wire::encode(result)));
            CONCORDAT_FAILPOINT("participant.*.answer.after", ballot.value ? "accept" : "promise");
        });
    }

    void run_batch(const HttpRequest& request, Answer answer) {
        auto orders = wire::decode_request_batch(request.body);
        if (!orders) {
            answer(invalid_request(orders.error()));
            return;
        }
        auto traces =
            tracing::read_traces(header_of(request, tracing::batch_traces_header), orders->size());
        for (wire::BranchRequest& order : *orders) {
            order.is_step = is_about_steps(request);
        }
        operations_.run_batch(std::move(*orders), std::move(traces),
                              [answer = std::move(answer)](std::string body) {
                                  answer(response_of(200, std::move(body)));
                              });
    }

    /// Waits until `time` or stop().
    bool has_stopped_by(std::chrono::steady_clock::time_point time) {
        std::unique_lock lock(mutex_);
        return wake_.wait_until(lock, time, [this] { return stopped_; });
    }

    /// Empty if the store does not answer, because then no branch can end.
    std::set<BranchKey> locking_branches() {
        static constexpr std::size_t most = 10'000;
        std::set<BranchKey> keys;
        if (!resource_->holds_locks()) {
            return keys;
        }
        if (const auto prepared = resource_->in_doubt({}, most)) {
            for (const InDoubtBranch& branch : *prepared) {
                keys.insert(branch.key);
            }
        }
        return keys;
    }

    /// True when the next look should follow at once.
    bool look_on() {
        const std::lock_guard lock(looking_);
        const store::CallScope call({.keys = operations_.keys()});
        (void)recovery_.look();
        return recovery_.has_more();
    }

    void clean_up(const std::stop_token& stop) {
        constexpr int intervals_between_runs = 45;
        const auto pause = intervals_between_runs *
                           std::max(options_.recovery.interval, std::chrono::milliseconds(1));
        while (!has_stopped_by(std::chrono::steady_clock::now() + pause)) {
            clean_up_.run(stop);
        }
    }

    void recover(const std::stop_token& stop) {
        // Participants that outbid each other's ballots in step would go on doing so.
        std::minstd_rand random{std::random_device{}()};
        const std::int64_t longest = std::max<std::int64_t>(1, options_.recovery.interval.count());
        std::uniform_int_distribution<std::int64_t> pause_ms(longest - longest / 2, longest);
        while (!stop.stop_requested()) {
            static_cast<void>(database_.read()); // the look reports a database that is away
            const std::chrono::milliseconds pause(look_on() ? 0 : pause_ms(random));
            has_stopped_by(std::chrono::steady_clock::now() + pause);
        }
    }

    void raise(const Alarm& alarm) {
        ++counters_.alarms;
        if (!options_.on_alarm) {
            wire::log({LogLevel::error, name_of(alarm.kind), alarm.detail});
            return;
        }
        try {
            options_.on_alarm(alarm);
        } catch (
            ...) { // NOLINT(bugprone-empty-catch): the service's own, and nothing depends on it
        }
    }

    const std::shared_ptr<Resource> resource_;
    const ParticipantOptions options_;
    participant::Callers callers_;
    mutable std::atomic<bool> has_rejected_secret_{false}; ///< so that callers cannot fill the log
    participant::Counters counters_;
    participant::Delivery delivery_;
    const std::unique_ptr<participant::Outbound> outbound_;
    participant::Recovery recovery_;
    std::mutex looking_;
    std::mutex mutex_;
    std::condition_variable wake_;
    bool stopped_ = false;
    participant::Operations operations_;
    participant::DatabaseCheck database_{*resource_};
    participant::WorkerPool id_reader_{"database-id", 1, options_.max_queued};
    participant::CleanUp clean_up_{*resource_};
    participant::Facts facts_{*resource_, *outbound_, clean_up_, counters_, options_};
    std::jthread recovery_thread_;
    std::jthread clean_up_thread_;
};

Participant::Participant(std::shared_ptr<Resource> resource, ParticipantOptions options)
    : impl_(std::make_unique<Impl>(std::move(resource), std::move(options))) {}

Participant::~Participant() {
    stop();
}

bool Participant::serves(std::string_view target) noexcept {
    static constexpr std::string_view root = "/v1/branches";
    return target.starts_with(root) && (target.size() == root.size() ||
                                        target[root.size()] == '/' || target[root.size()] == ':');
}

HttpResponse Participant::handle(const HttpRequest& request) {
    HttpResponse result;
    std::latch answered(1);
    handle_async(request, [&](HttpResponse response) {
        result = std::move(response);
        answered.count_down();
    });
    transport::wait_for(answered);
    return result;
}

std::optional<HttpResponse> Participant::refusal_of(const HttpRequest& head) {
    return impl_->refusal_of(head, false);
}

std::optional<HttpResponse> Participant::refusal_of(const HttpRequest& head, bool has_certificate) {
    return impl_->refusal_of(head, has_certificate);
}

void Participant::handle_async(HttpRequest request, std::function<void(HttpResponse)> answer) {
    impl_->handle_async(std::move(request), std::move(answer), false);
}

void Participant::handle_async(HttpRequest request, std::function<void(HttpResponse)> answer,
                               bool has_certificate) {
    impl_->handle_async(std::move(request), std::move(answer), has_certificate);
}

participant::Callers& Participant::callers() noexcept {
    return impl_->callers();
}

void Participant::start_recovery() {
    impl_->start_recovery();
}
std::size_t Participant::recover_now() {
    return impl_->recover_now();
}
void Participant::finish_prepares(std::chrono::milliseconds patience) {
    impl_->finish_prepares(patience);
}
void Participant::drain(std::chrono::milliseconds patience) {
    impl_->drain(patience);
}

void Participant::stop() {
    impl_->stop();
}
ParticipantFigures Participant::figures() const {
    return impl_->figures();
}
std::string Participant::problem() {
    return impl_->problem();
}
std::expected<std::vector<std::string>, std::string> Participant::database_ids() {
    return impl_->database_ids();
}

} // namespace concordat
