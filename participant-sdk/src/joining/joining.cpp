// Callee and caller of a joined transaction: their HTTP and their errors. PartRunner does the rest.

#include "participant-sdk/base/wire/problem_document.hpp"
#include "participant-sdk/base/wire/submitted_xid.hpp"
#include "participant-sdk/src/client/group_list.hpp"
#include "participant-sdk/src/client/interactive_saga.hpp"
#include "participant-sdk/src/joining/callees.hpp"
#include "participant-sdk/src/joining/part_runner.hpp"

#include <concordat/error.hpp>
#include <concordat/joining.hpp>

#include <algorithm>
#include <deque>
#include <tuple>

namespace concordat {
namespace {

using client::InteractiveSaga;
using service::Part;
using service::PartOrder;
using service::PartRunner;
using store::JoinAccess;
using store::part_failure;
using store::PartFailure;
using store::PartResult;

constexpr std::size_t max_response_bytes = 1UL << 20;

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
    case PartFailure::Kind::invalid_ticket:
        return joining_problem(400, "invalid-ticket", failure.detail);
    case PartFailure::Kind::out_of_turn:
        return joining_problem(409, "out-of-turn", failure.detail);
    case PartFailure::Kind::part_lost:
        return joining_problem(409, "part-lost", failure.detail);
    case PartFailure::Kind::outcome_unknown:
        break;
    }
    return joining_problem(500, "outcome-unknown", failure.detail);
}

store::AnyBranch kind_of(const JoinedRoute& route) {
    if (std::holds_alternative<JoinedRoute::WithDatabase>(route.handler)) {
        return static_cast<PostgresBranch*>(nullptr);
    }
    if (std::holds_alternative<JoinedRoute::WithMysql>(route.handler)) {
        return static_cast<MysqlBranch*>(nullptr);
    }
    return {};
}

HttpResponse ask_handler(const JoinedRoute& route, const HttpRequest& request,
                         store::AnyBranch branch) {
    HttpResponse response;
    if (auto* const* postgres = std::get_if<PostgresBranch*>(&branch)) {
        response = std::get<JoinedRoute::WithDatabase>(route.handler)(**postgres, request);
    } else if (auto* const* mysql = std::get_if<MysqlBranch*>(&branch)) {
        response = std::get<JoinedRoute::WithMysql>(route.handler).run(**mysql, request);
    } else {
        response = std::get<HttpHandler>(route.handler)(request);
    }
    service::remove_header(response.headers, JoinedCall::receipts_header);
    service::remove_header(response.headers, JoinedCall::tickets_header);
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

void add_receipts(HttpResponse& response, const service::Receipts& receipts) {
    service::remove_header(response.headers, "Cache-Control");
    response.headers.emplace_back("Cache-Control", "no-store");
    response.headers.emplace_back(JoinedCall::receipts_header,
                                  service::write_names(receipts.steps));
    if (!receipts.tickets.empty()) {
        response.headers.emplace_back(JoinedCall::tickets_header,
                                      service::write_tickets(receipts.tickets));
    }
}

/// The requests of open parts wait at the leader, and must not keep other requests waiting.
ClientOptions with_room_for_parts(ClientOptions client, const JoiningOptions& options) {
    if (!options.instance_url.empty()) {
        client.max_connections += service::OpenParts::threads_for(options.max_prepares);
    }
    return client;
}

} // namespace

class Joining::Impl {
public:
    Impl(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource,
         JoiningOptions options)
        : name_(std::move(name)),
          client_(with_room_for_parts(std::move(client), options)),
          options_(std::move(options)),
          callees_(options_.tls.value_or(client_.tls), options_.url),
          parts_(name_, resource, options_) {
        for (const Group& group : options_.groups) {
            exchanges_.emplace_back(client::options_for(group, client_));
        }
        if (exchanges_.empty()) {
            exchanges_.emplace_back(client_);
        }
    }
    ~Impl() { stop(); }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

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
        if (has_resource && parts_.database() == nullptr) {
            return "joined transactions need the prepared transactions of a PostgresResource or a "
                   "MysqlResource: with reservations or another resource, use Client::submit() or "
                   "a saga";
        }
        if (const std::string wrong =
                service::check_instance_url(options_.instance_url, options_.secret_file);
            !wrong.empty()) {
            return "JoiningOptions::instance_url " + wrong;
        }
        if (!options_.url.empty() && !options_.instance_url.empty() &&
            !transport::parse_base_url(options_.url)) {
            return "JoiningOptions::url must be like https://host:8080, unlike " +
                   transport::without_user(options_.url);
        }
        if (options_.max_prepares == 0) {
            return "JoiningOptions::max_prepares must be at least 1";
        }
        for (const JoinedRoute& route : options_.routes) {
            if (!service::is_route_pattern(route.pattern)) {
                return "a route is a method and a path such as POST /orders/{id}, unlike " +
                       route.pattern;
            }
            if (std::string wrong = check_kind(route.pattern, kind_of(route)); !wrong.empty()) {
                return wrong;
            }
            if (route.calls == JoinedRoute::Calls::independent && !options_.instance_url.empty()) {
                return route.pattern + " is independent, so further requests could miss its "
                                       "writes: with an instance_url, let it join as usual";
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
        const auto xid =
            header == "." || header == ".." ? std::nullopt : Xid::parse(header.value_or(""));
        PartOrder order;
        if (auto response = xid ? read_order(*route, request, *xid, order) : std::nullopt) {
            return response;
        }
        if (options_.authenticate) {
            const TransactionScope scope(TransactionContext::outside());
            if (auto refusal = options_.authenticate(request)) {
                return refusal;
            }
        }
        if (!header && route->required) {
            return joining_problem(400, "transaction-required",
                                   "this endpoint runs only in a distributed transaction: call it "
                                   "inside one, through an HTTP client that has Concordat's hook");
        }
        if (!header) {
            return serve_alone(*route, request);
        }
        if (!xid) {
            return joining_problem(400, "invalid-xid",
                                   "Concordat-Transaction does not name a transaction id");
        }
        return serve_joined(*route, request, *xid, std::move(order));
    }

    TransactionResult<void> run_caller(std::string_view name, const store::PartWork& work,
                                       AnyBranch kind, const TransactionOptions& options) {
        using Kind = TransactionError::Kind;
        if (const auto outer = Part::current()) {
            return run_inside(*outer, name, work, kind);
        }
        const InteractiveSaga saga = saga_of(new_xid());
        if (client::works_for_a_branch()) {
            return saga.error(Kind::not_begun, client::outside_is_missing);
        }
        if (std::string wrong = check_kind(name, kind); !wrong.empty()) {
            return saga.error(Kind::not_begun, std::move(wrong));
        }
        const auto admission = parts_.admit();
        if (!admission) {
            return saga.error(Kind::not_begun, admission.error().detail,
                              is_outage(admission.error()));
        }
        if (const auto opened = saga.open(options, true); !opened || opened->status != 201) {
            return saga.error(Kind::not_begun,
                              opened ? "the coordinators have not opened it"
                                     : opened.error().detail,
                              !opened && inbox::must_wait(opened.error()));
        }
        PartRunner::Result receipts;
        std::shared_ptr<Part> part;
        const auto in_part = [&](AnyBranch branch) {
            part = Part::current();
            return work(branch);
        };
        try {
            receipts = parts_.run(
                saga, {.endpoint = std::string(name), .kind = kind, .is_caller = true}, {in_part});
        } catch (...) {
            std::ignore = saga.abort(InteractiveSaga::completion_wait);
            throw;
        }
        if (receipts) {
            return saga.commit(receipts->steps, Kind::unknown,
                               service::counts_of(receipts->tickets));
        }
        // No commit was sent, so the outcome is certain even without an answer.
        std::ignore = saga.abort(InteractiveSaga::completion_wait);
        return saga.error(Kind::aborted, receipts.error().detail,
                          is_outage(receipts.error()) || (part && part->has_unavailable_callee()));
    }

    ClientResult<HttpResponse> call(const OutgoingRequest& request) {
        return callees_.call(request);
    }
    void drain(std::chrono::milliseconds patience) { parts_.drain(patience); }
    void stop() {
        for (client::Exchange& exchange : exchanges_) {
            exchange.stop();
        }
        callees_.stop();
    }

private:
    static bool is_outage(const PartFailure& failure) {
        return failure.kind == PartFailure::Kind::unavailable;
    }

    /// What is wrong with work that takes this kind of branch; empty if nothing is.
    [[nodiscard]] std::string check_kind(std::string_view work, AnyBranch kind) const {
        const store::JoinedDatabase* const database = parts_.database();
        if (kind == AnyBranch() || (database != nullptr && database->kind() == kind)) {
            return {};
        }
        const std::string type = std::holds_alternative<MysqlBranch*>(kind) ? "Mysql" : "Postgres";
        const std::string problem = std::string(work) + " takes a " + type + "Branch, but ";
        return database != nullptr
                   ? problem + "the service has another kind of database"
                   : problem + "has no database: call Service::enable_joining(), or give " +
                         "Joining::open() a " + type + "Resource";
    }

    /// Of a random group.
    [[nodiscard]] Xid new_xid() const {
        const client::GroupList groups = options_.groups;
        const Xid xid = wire::ordered_xid();
        return groups.empty()
                   ? xid
                   : client::placed(groups, client::ranked(groups, xid.value()).front(), xid);
    }

    InteractiveSaga saga_of(const Xid& xid) {
        return {exchanges_[client::named_by(options_.groups, xid).value_or(0)], client_, xid};
    }

    /// A transaction that is opened inside another one.
    TransactionResult<void> run_inside(Part& outer, std::string_view name,
                                       const store::PartWork& work, AnyBranch kind) {
        const InteractiveSaga saga = saga_of(outer.xid());
        const auto number =
            outer.expect("a transaction inside this one has failed, or is still running");
        if (!number) {
            return saga.error(TransactionError::Kind::not_begun,
                              "the work of the outer transaction has ended");
        }
        const auto branch = kind == AnyBranch() ? kind : outer.branch_at(name_);
        PartRunner::Result receipts;
        if (std::string wrong = check_kind(name, kind); !wrong.empty()) {
            receipts = part_failure(PartFailure::Kind::part_failed, std::move(wrong));
        } else if (!branch) {
            receipts = parts_.run(saga, outer.order_for(name, kind), {work});
        } else if (branch->index() != kind.index()) {
            receipts = part_failure(PartFailure::Kind::part_failed,
                                    "an inner transaction gets the branch of the outer one, so "
                                    "it must use that one's thread");
        } else if (const PartResult worked = work(*branch); !worked) {
            receipts = std::unexpected(worked.error());
        }
        if (!receipts) {
            return saga.error(TransactionError::Kind::aborted, receipts.error().detail,
                              is_outage(receipts.error()));
        }
        outer.settle(*number, *receipts);
        return {};
    }

    HttpResponse serve_alone(const JoinedRoute& route, const HttpRequest& request) {
        const TransactionScope scope(TransactionContext::outside());
        if (kind_of(route) == AnyBranch()) {
            return ask_handler(route, request, {});
        }
        const auto session = parts_.database()->begin_local();
        if (!session) {
            return joining_problem(session.error());
        }
        HttpResponse response;
        const PartResult worked = (*session)->run([&](AnyBranch branch) {
            response = ask_handler(route, request, branch);
            return verdict_on(response);
        });
        const PartResult committed = worked ? (*session)->commit() : worked;
        return committed || !verdict_on(response) ? response : joining_problem(committed.error());
    }

    /// Fills `order` from the request. A response is a refusal, or that of the part's owner.
    std::optional<HttpResponse> read_order(const JoinedRoute& route, const HttpRequest& request,
                                           const Xid& xid, PartOrder& order) {
        const auto header = service::header_value(request.headers, JoinedCall::tickets_header);
        auto tickets = service::read_tickets(header.value_or("-"));
        if (!tickets) {
            return joining_problem({PartFailure::Kind::invalid_ticket,
                                    "Concordat-Open is not a list of at most 64 tickets"});
        }
        const auto way = parts_.issuer().way_of(xid, *tickets);
        if (!way) {
            return joining_problem(way.error());
        }
        if (!way->is_here && service::header_value(request.headers, service::forwarded_header)) {
            return joining_problem({PartFailure::Kind::part_lost,
                                    "the request was forwarded, but has no ticket of this "
                                    "replica: each instance_url must lead to one process"});
        }
        if (!way->owner.empty()) {
            auto response = callees_.forward(request, way->owner);
            return response ? std::move(*response)
                            : joining_problem({PartFailure::Kind::unavailable,
                                               "the replica with the earlier work of this "
                                               "transaction does not answer: " +
                                                   response.error()});
        }
        const auto callers = service::header_value(request.headers, service::callers_header);
        order = {.endpoint = route.pattern,
                 .kind = kind_of(route),
                 .access = access_of(route, request),
                 .callers = service::read_callers(callers.value_or("")),
                 .takes_tickets = header.has_value(),
                 .tickets = std::move(*tickets),
                 .continues = way->is_here,
                 .entrance = parts_.issuer().own()};
        return std::nullopt;
    }

    HttpResponse serve_joined(const JoinedRoute& route, const HttpRequest& request, const Xid& xid,
                              PartOrder order) {
        HttpResponse response;
        // Such an answer loses no write, so it gets a receipt unless a first request has written.
        const auto finds_nothing = [&] {
            return response.status == 404 && service::only_reads(request.method);
        };
        const auto work = [&](AnyBranch branch) {
            response = ask_handler(route, request, branch);
            if (verdict_on(response) && response.body.size() > max_response_bytes) {
                response = joining_problem(500, "response-too-large",
                                           "a response in a transaction has at most 1 MiB");
            }
            return finds_nothing() ? PartResult() : verdict_on(response);
        };
        const auto redirects = [&] { return response.status >= 300 && response.status < 400; };
        const bool continues = order.continues;
        const client::PartCounts open = service::counts_of(order.tickets);
        const auto receipts =
            parts_.run(saga_of(xid), std::move(order), {work, finds_nothing, redirects});
        if (!receipts) {
            return verdict_on(response) ? joining_problem(receipts.error()) : response;
        }
        const auto was_open = [&open](const std::string& step) { return open.contains(step); };
        if (finds_nothing() && !continues && !std::ranges::all_of(receipts->steps, was_open)) {
            return response;
        }
        if (redirects() && receipts->steps.empty()) {
            return response; // a redirect to a login must not count as a success
        }
        add_receipts(response, *receipts);
        return response;
    }

    const std::string name_;
    const ClientOptions client_;
    const JoiningOptions options_;
    std::deque<client::Exchange> exchanges_; ///< one for each group
    service::Callees callees_;
    PartRunner parts_; // last: its open parts use the exchanges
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

TransactionResult<void> Joining::run(std::string_view name,
                                     const std::function<TransactionResult<void>(AnyBranch)>& work,
                                     AnyBranch kind, const TransactionOptions& options) {
    const auto as_part = [&work](AnyBranch branch) {
        const auto worked = work(branch);
        using enum PartFailure::Kind;
        return worked ? PartResult()
                      : part_failure(inbox::must_wait(worked.error()) ? unavailable : part_failed,
                                     worked.error().detail);
    };
    return impl_->run_caller(name, as_part, kind, options);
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
