// Callee and caller of a joined transaction. Both run a part, as docs/internals/joining.md says.

#include "participant-sdk/base/wire/problem_document.hpp"
#include "participant-sdk/src/client/group_list.hpp"
#include "participant-sdk/src/client/interactive_saga.hpp"
#include "participant-sdk/src/service/callees.hpp"
#include "participant-sdk/src/service/part.hpp"

#include <concordat/joining.hpp>
#include <concordat/status.hpp>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <tuple>

namespace concordat {
namespace {

using client::InteractiveSaga;
using postgres::JoinAccess;
using postgres::PartFailure;
using postgres::PartResult;
using service::NameList;
using service::Part;

constexpr std::size_t max_response_bytes = 1UL << 20;
constexpr const char* is_stopping = "the service is stopping";
constexpr const char* has_no_database =
    " takes a PostgresBranch, but has no database: call Service::enable_joining(), or give "
    "Joining::open() a PostgresResource";

HttpResponse joining_problem(int status, std::string_view code, std::string_view detail) {
    return {.status = status,
            .headers = {{"Content-Type", std::string(wire::problem_media_type)}},
            .body = wire::write_problem(
                {.title = code, .status = status, .code = code, .detail = detail})};
}

HttpResponse joining_problem(const PartFailure& failure) {
    switch (failure.kind) {
    case PartFailure::Kind::already_joined:
        return joining_problem(409, "already-joined", failure.detail);
    case PartFailure::Kind::transaction_closed:
        return joining_problem(409, "transaction-closed", failure.detail);
    case PartFailure::Kind::part_failed:
        return joining_problem(409, "part-failed", failure.detail);
    case PartFailure::Kind::unavailable:
        return joining_problem(503, "unavailable", failure.detail);
    case PartFailure::Kind::outcome_unknown:
        break;
    }
    return joining_problem(500, "outcome-unknown", failure.detail);
}

std::unexpected<PartFailure> failure_of_step(const ClientError& error) {
    const bool is_closed = error.http_status == 404 ||
                           (error.http_status == 409 && error.code != "participant-paused");
    return part_failure(is_closed ? PartFailure::Kind::transaction_closed
                                  : PartFailure::Kind::unavailable,
                        error.code + ": " + error.detail);
}

bool takes_branch(const JoinedRoute& route) {
    return std::holds_alternative<JoinedRoute::WithDatabase>(route.handler);
}

HttpResponse ask_handler(const JoinedRoute& route, const HttpRequest& request,
                         PostgresBranch* branch) {
    HttpResponse response =
        branch != nullptr ? std::get<JoinedRoute::WithDatabase>(route.handler)(*branch, request)
                          : std::get<HttpHandler>(route.handler)(request);
    service::remove_header(response.headers, JoinedCall::receipts_header);
    return response;
}

PartResult verdict_on(const HttpResponse& response) {
    return response.status < 400 ? PartResult() : part_failure(PartFailure::Kind::part_failed, {});
}

JoinAccess access_of(const JoinedRoute& route, const HttpRequest& request) {
    if (route.calls == JoinedRoute::Calls::independent) {
        return JoinAccess::independent;
    }
    return service::only_reads(request.method) ? JoinAccess::read : JoinAccess::write;
}

/// Counts the transactions that run in this process.
class Admissions {
public:
    /// Counts until the result is destroyed. Null after close().
    [[nodiscard]] auto enter() {
        const auto leave = [](Admissions* self) {
            const std::lock_guard lock(self->mutex_);
            --self->running_;
            self->left_.notify_all();
        };
        const std::lock_guard lock(mutex_);
        running_ += is_closed_ ? 0 : 1;
        return std::unique_ptr<Admissions, decltype(leave)>(is_closed_ ? nullptr : this, leave);
    }

    void close(std::chrono::milliseconds patience) {
        std::unique_lock lock(mutex_);
        is_closed_ = true;
        left_.wait_for(lock, patience, [this] { return running_ == 0; });
    }

private:
    std::mutex mutex_;
    std::condition_variable left_;
    int running_ = 0;
    bool is_closed_ = false;
};

} // namespace

class Joining::Impl {
public:
    Impl(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource,
         JoiningOptions options)
        : name_(std::move(name)),
          client_(std::move(client)),
          options_(std::move(options)),
          callees_(options_.tls.value_or(client_.tls)) {
        for (const Group& group : options_.groups) {
            exchanges_.emplace_back(client::options_for(group, client_));
        }
        if (exchanges_.empty()) {
            exchanges_.emplace_back(client_);
        }
        if (auto joinable = std::dynamic_pointer_cast<postgres::JoinableBranches>(resource)) {
            database_ = std::make_unique<postgres::JoinedWork>(std::move(joinable), name_,
                                                               options_.max_prepares);
        }
    }

    /// What is wrong with the settings; empty if nothing is.
    [[nodiscard]] std::string check(bool has_resource) const {
        if (!ParticipantName::parse(name_)) {
            return "a service's name has 1 to 63 characters of a-z, 0-9 and -, unlike " + name_;
        }
        if (!options_.groups.empty()) {
            if (std::string wrong = client::check_groups(options_.groups, client_);
                !wrong.empty()) {
                return wrong;
            }
        } else if (client_.coordinators.empty()) {
            return "joined transactions need coordinators: set ClientOptions::coordinators";
        }
        if (has_resource && !database_) {
            return "joined transactions need the prepared transactions of a PostgresResource: with "
                   "MySQL, reservations or another resource, use Client::submit() or a saga";
        }
        if (options_.max_prepares == 0) {
            return "JoiningOptions::max_prepares must be at least 1";
        }
        for (const JoinedRoute& route : options_.routes) {
            if (!service::is_route_pattern(route.pattern)) {
                return "a route is a method and a path such as POST /orders/{id}, unlike " +
                       route.pattern;
            }
            if (takes_branch(route) && !database_) {
                return route.pattern + has_no_database;
            }
        }
        return callees_.problem();
    }

    std::optional<HttpResponse> handle(const HttpRequest& request) {
        const auto header = service::header_value(request.headers, service::transaction_header);
        const auto route = std::ranges::find_if(options_.routes, [&](const JoinedRoute& one) {
            return service::matches_route(one.pattern, request);
        });
        if (route == options_.routes.end()) {
            if (!header) {
                return std::nullopt;
            }
            return joining_problem(400, "endpoint-does-not-join",
                                   service::name_of_call(request.method, request.target) +
                                       " does not join transactions: list it among the routes "
                                       "that join, or call it outside the transaction");
        }
        if (auto refusal = options_.authenticate ? options_.authenticate(request) : std::nullopt) {
            return refusal;
        }
        if (!header) {
            return serve_alone(*route, request);
        }
        const auto xid = Xid::parse(*header);
        if (!xid || *header == "." || *header == "..") {
            return joining_problem(400, "invalid-xid",
                                   "Concordat-Transaction does not name a transaction id");
        }
        return serve_joined(*route, request, *xid);
    }

    TransactionResult<void> run_caller(std::string_view name, const Part::Work& work,
                                       bool uses_database, const TransactionOptions& options) {
        using Kind = TransactionError::Kind;
        if (const auto outer = Part::current()) {
            const PartResult worked = outer->run_inner(work, uses_database, name_);
            if (worked) {
                return {};
            }
            const bool has_run = worked.error().kind != PartFailure::Kind::transaction_closed;
            return std::unexpected(TransactionError{has_run ? Kind::aborted : Kind::not_begun,
                                                    worked.error().detail, outer->xid().value()});
        }
        const InteractiveSaga saga = saga_of(new_xid());
        if (uses_database && !database_) {
            return saga.error(Kind::not_begun, std::string(name) + has_no_database);
        }
        const auto admission = admissions_.enter();
        if (!admission) {
            return saga.error(Kind::not_begun, is_stopping);
        }
        if (const auto opened = saga.open(options, true); !opened || opened->status != 201) {
            return saga.error(Kind::not_begun, opened ? "the coordinators have not opened it"
                                                      : opened.error().detail);
        }
        std::expected<NameList, PartFailure> receipts;
        try {
            receipts = run_part(saga, {.endpoint = name, .uses_database = uses_database}, work);
        } catch (...) {
            std::ignore = saga.abort(InteractiveSaga::completion_wait);
            throw;
        }
        if (receipts) {
            return saga.commit(*receipts, Kind::unknown);
        }
        // No commit was sent, so the outcome is certain even without an answer.
        std::ignore = saga.abort(InteractiveSaga::completion_wait);
        return saga.error(Kind::aborted, receipts.error().detail);
    }

    ClientResult<HttpResponse> call(const OutgoingRequest& request) {
        return callees_.call(request);
    }
    void drain(std::chrono::milliseconds patience) { admissions_.close(patience); }
    void stop() {
        for (client::Exchange& exchange : exchanges_) {
            exchange.stop();
        }
        callees_.stop();
    }

private:
    struct PartOrder {
        std::string_view endpoint;
        bool uses_database = true;
        JoinAccess access = JoinAccess::write;
        NameList callers{};
        std::function<bool()> takes_step = [] { return true; }; ///< asked after the work
    };

    /// Of a random group.
    [[nodiscard]] Xid new_xid() const {
        const client::GroupList groups = options_.groups;
        const Xid xid = Xid::random();
        return groups.empty()
                   ? xid
                   : client::placed(groups, client::established_owner(groups, xid.value()), xid);
    }

    InteractiveSaga saga_of(const Xid& xid) {
        return {exchanges_[client::named_by(options_.groups, xid).value_or(0)], client_, xid};
    }

    HttpResponse serve_alone(const JoinedRoute& route, const HttpRequest& request) {
        const TransactionScope scope(TransactionContext::outside());
        if (!takes_branch(route)) {
            return ask_handler(route, request, nullptr);
        }
        HttpResponse response;
        const PartResult committed = database_->commit([&](PostgresBranch& branch) {
            response = ask_handler(route, request, &branch);
            return verdict_on(response);
        });
        return committed || !verdict_on(response) ? response : joining_problem(committed.error());
    }

    HttpResponse serve_joined(const JoinedRoute& route, const HttpRequest& request,
                              const Xid& xid) {
        const auto admission = admissions_.enter();
        if (!admission) {
            return joining_problem({PartFailure::Kind::unavailable, is_stopping});
        }
        const auto callers = service::header_value(request.headers, service::callers_header);
        HttpResponse response;
        // Such an answer loses no write, so it gets a receipt unless the work has written.
        const auto finds_nothing = [&] {
            return response.status == 404 && service::only_reads(request.method);
        };
        const PartOrder order{.endpoint = route.pattern,
                              .uses_database = takes_branch(route),
                              .access = access_of(route, request),
                              .callers = service::read_callers(callers.value_or("")),
                              .takes_step = [&] { return !finds_nothing(); }};
        const auto work = [&](PostgresBranch* branch) {
            response = ask_handler(route, request, branch);
            if (verdict_on(response) && response.body.size() > max_response_bytes) {
                response = joining_problem(500, "response-too-large",
                                           "a response in a transaction has at most 1 MiB");
            }
            return finds_nothing() ? PartResult() : verdict_on(response);
        };
        const auto receipts = run_part(saga_of(xid), order, work);
        if (!receipts) {
            return verdict_on(response) ? joining_problem(receipts.error()) : response;
        }
        if (finds_nothing() ? !receipts->empty() : response.status >= 300 && receipts->empty()) {
            return response; // a redirect to a login must not count as a success
        }
        service::remove_header(response.headers, "Cache-Control");
        response.headers.emplace_back("Cache-Control", "no-store");
        response.headers.emplace_back(JoinedCall::receipts_header, service::write_names(*receipts));
        return response;
    }

    /// Returns the receipts of the part and of its callees.
    std::expected<NameList, PartFailure> run_part(const InteractiveSaga& saga,
                                                  const PartOrder& order, const Part::Work& work) {
        NameList chain = order.callers;
        chain.push_back(name_);
        const auto part = std::make_shared<Part>(saga.xid(), std::move(chain), order.endpoint);
        std::string receipt;
        std::string step;
        const auto add_step = [&]() -> std::expected<std::uint16_t, PartFailure> {
            if (!order.takes_step()) {
                return part_failure(PartFailure::Kind::part_failed, {});
            }
            receipt = Xid::random().value();
            step = service::write_joined_step(receipt, name_, order.callers, order.endpoint);
            const auto branch = saga.add_step(step);
            if (!branch) {
                return failure_of_step(branch.error());
            }
            return *branch;
        };
        const auto on_branch = [&](PostgresBranch& branch) { return part->run(work, &branch); };
        const PartResult worked =
            order.uses_database ? database_->prepare(saga.xid(), order.access, on_branch, add_step)
                                : part->run(work, nullptr);
        if (!worked) {
            return std::unexpected(worked.error());
        }
        NameList receipts = part->receipts();
        if (step.empty()) {
            return receipts;
        }
        const auto voted = saga.await_step(step);
        if (!voted) {
            return failure_of_step(voted.error());
        }
        if (phase_of(*voted) != BranchPhase::prepared) {
            return part_failure(PartFailure::Kind::transaction_closed,
                                "the step of " + name_ + " is " + voted->state +
                                    (voted->last_error.empty() ? "" : ": " + voted->last_error));
        }
        receipts.push_back(std::move(receipt));
        return receipts;
    }

    const std::string name_;
    const ClientOptions client_;
    const JoiningOptions options_;
    std::deque<client::Exchange> exchanges_; ///< one for each group
    service::Callees callees_;
    std::unique_ptr<postgres::JoinedWork> database_;
    Admissions admissions_;
};

Joining::Joining(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource,
                 JoiningOptions options)
    : impl_(std::make_unique<Impl>(std::move(name), std::move(client), resource,
                                   std::move(options))) {}

Joining::~Joining() = default;

std::expected<std::unique_ptr<Joining>, std::string>
Joining::open(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource,
              JoiningOptions options) {
    std::unique_ptr<Joining> joining(
        new Joining(std::move(name), std::move(client), resource, std::move(options)));
    if (std::string wrong = joining->impl_->check(resource != nullptr); !wrong.empty()) {
        return std::unexpected(std::move(wrong));
    }
    return joining;
}

std::optional<HttpResponse> Joining::handle(const HttpRequest& request) {
    return impl_->handle(request);
}

TransactionResult<void>
Joining::run(std::string_view name,
             const std::function<TransactionResult<void>(PostgresBranch*)>& work,
             bool uses_database, const TransactionOptions& options) {
    const auto as_part = [&work](PostgresBranch* branch) {
        const auto worked = work(branch);
        return worked ? PartResult()
                      : part_failure(PartFailure::Kind::part_failed, worked.error().detail);
    };
    return impl_->run_caller(name, as_part, uses_database, options);
}

ClientResult<HttpResponse> Joining::call(const OutgoingRequest& request) {
    return impl_->call(request);
}

void Joining::drain(std::chrono::milliseconds patience) {
    impl_->drain(patience);
}

void Joining::stop() {
    impl_->stop();
}

} // namespace concordat
