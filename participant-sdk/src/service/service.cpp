#include "participant-sdk/base/transport/descriptors.hpp"
#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/src/joining/joining_messages.hpp"
#include "participant-sdk/src/participant/callers.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/service/own_tables.hpp"
#include "participant-sdk/src/service/service_impl.hpp"

#include <concordat/service.hpp>

#include <pthread.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <map>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

namespace concordat {
namespace {

using service::about;
using std::chrono::milliseconds;

constexpr milliseconds first_pause{200};
constexpr milliseconds longest_pause{5000};
constexpr milliseconds shortest_grace{2000};
// Requests are interrupted after three quarters of it. With the usual notice, that is before
// `docker stop` kills the process.
constexpr milliseconds longest_grace{6000};
constexpr milliseconds usual_drain_notice{5000};
constexpr std::string_view database_setting = "SERVICE_DATABASE or --database";

void log(LogLevel level, std::string_view event, std::string_view detail) {
    wire::log({level, event, detail});
}

/// The server is away, starts, or is a standby for the moment. What else it says stays so.
bool may_pass(const PostgresError& error) {
    const std::string& state = error.sqlstate;
    return state.empty() || state.starts_with("08") || state.starts_with("57P") ||
           state.starts_with("53") || state == "25006";
}

/// A server fails to start because of its TLS files, or else because of its address.
std::string_view setting_at_fault(const TlsFiles& tls) {
    if (!transport::TlsContext::load_if_any({{}, {}, tls.ca_file})) {
        return "SERVICE_CA or --ca";
    }
    if (!transport::TlsContext::load_if_any({tls.certificate_file, tls.key_file, tls.ca_file})) {
        return "SERVICE_CERTIFICATE and SERVICE_KEY, or --certificate and --key";
    }
    return "SERVICE_LISTEN or --listen";
}

/// Blocks the signals that the calling thread will wait for. Threads that it starts inherit that,
/// and those that the program has started earlier pass the signals on while this object lives.
class TakenSignals {
public:
    TakenSignals() {
        static std::atomic<pthread_t> waiter;
        waiter = pthread_self();
        sigemptyset(&set);
        for (const int number : {SIGTERM, SIGINT, SIGHUP}) { // SIGHUP ends nothing
            sigaddset(&set, number);
            pthread_sigmask(SIG_BLOCK, &set, nullptr);
            struct sigaction pass_on{};
            pass_on.sa_handler = [](int signal) { pthread_kill(waiter, signal); };
            pass_on.sa_flags = SA_RESTART;
            sigaction(number, &pass_on, &before_[number]);
        }
    }
    TakenSignals(const TakenSignals&) = delete;
    TakenSignals& operator=(const TakenSignals&) = delete;
    ~TakenSignals() {
        for (const auto& [number, action] : before_) {
            sigaction(number, &action, nullptr);
        }
    }

    void give_back(int number) {
        sigaction(number, &before_[number], nullptr);
        sigset_t one;
        sigemptyset(&one);
        sigaddset(&one, number);
        pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
    }

    sigset_t set{};

private:
    std::map<int, struct sigaction> before_;
};

} // namespace

// ------------------------------------------------------------------------------------------- start

template <class Act>
auto Service::Impl::patiently(const Act& act) -> decltype(act()) {
    for (milliseconds next = first_pause;; next = std::min(2 * next, longest_pause)) {
        auto done = act();
        if (done || !may_pass(done.error())) {
            return done;
        }
        log(LogLevel::warning, "service_waits", about(database_setting, done.error().detail));
        if (pause(next)) {
            return done;
        }
    }
}

std::expected<void, PostgresError> Service::Impl::make_tables() {
    const PostgresOptions& database = options.postgres;
    if (other_database() != nullptr) {
        return {};
    }
    if (options.make_tables) {
        // Of two routes, only that for decisions can be a direct one.
        const postgres::SessionFactory second = postgres::decision_sessions(database);
        if (second) {
            postgres::ConnectionPool work(postgres::libpq_sessions(database), 1, {});
            postgres::ConnectionPool decisions(second, 1, {});
            if (const auto same = postgres::compare_routes(work, decisions); !same) {
                return std::unexpected(PostgresError{{}, same.error().message});
            }
        }
        const std::string& url = second ? database.decision_url : database.url;
        if (auto made = apply_participant_schema(url, database.password_file); !made) {
            if (made.error().sqlstate == postgres::sqlstate::insufficient_privilege) {
                made.error().detail +=
                    "; let the tables' owner run `concordat schema apply --database URL`";
            }
            return made;
        }
    }
    if (options.tables.empty()) {
        return {};
    }
    // The service's SQL may wait for the locks of a branch that an earlier process has left. It may
    // also create the SDK's tables, so an error counts only in start_participant().
    if (open) {
        std::ignore = start_recovery();
    }
    return service::make_own_tables(database, options.tables);
}

std::expected<std::uint16_t, std::string> Service::Impl::start() {
    if (std::string missing = check(); !missing.empty()) {
        return std::unexpected(std::move(missing));
    }
    if (!open && tasks.empty()) {
        return std::unexpected(
            "the service has no work: call work(), reserve(), join() or beside()");
    }
    if (options.server.service && options.server.async_service) {
        return std::unexpected("set either server.service or server.async_service");
    }
    if (reserves && !operations.named.empty()) {
        return std::unexpected("a service cannot have both operation() and reserve()");
    }
    if (!open && (options.server.service || options.server.async_service)) {
        return std::unexpected(
            "only a participant serves routes: call work(), reserve() or enable_joining()");
    }
    if (options.server.async_service &&
        options.client.max_connections == ClientOptions().max_connections) {
        // Each waiting submission holds a connection, and threads no longer limit their number.
        options.client.max_connections += options.client.max_in_progress;
    }
    client.emplace(options.client);
    if (other_database() == nullptr && !options.postgres.url.empty()) {
        local.emplace(options.postgres, std::max<std::size_t>(2, options.server.service_threads));
    }
    options.joining.groups = options.groups;
    options.joining.secret_file = options.participant.secret_file;
    options.joining.url = options.advertise;
    if (const auto made = patiently([this] { return make_tables(); }); !made) {
        return std::unexpected(
            about(database_setting, "the tables cannot be made: " + made.error().detail));
    }
    const auto port = open ? start_participant() : std::uint16_t{0};
    if (port) {
        for (const auto& task : tasks) {
            threads_.emplace_back(
                [this, task](const std::stop_token& stop) { run_task(task, stop); });
        }
    }
    return port;
}

void Service::Impl::run_task(const std::function<void(std::stop_token)>& task,
                             const std::stop_token& stop) {
    try {
        task(stop);
    } catch (const std::exception& error) {
        log(LogLevel::error, "service_task_failed", error.what());
        has_failed = true;
    } catch (...) {
        log(LogLevel::error, "service_task_failed", "an unknown exception");
        has_failed = true;
    }
    ++returned_tasks;
    if (runner && has_ended()) {
        pthread_kill(*runner, SIGHUP); // it can only wake run()
    }
}

std::expected<void, PostgresError> Service::Impl::start_recovery() {
    if (participant_) {
        return {};
    }
    RecoveryOptions& recovery = options.participant.recovery;
    if (recovery.coordinators.empty()) {
        // With groups there are none, so inquiries go only to the nodes that a branch names.
        recovery.coordinators = options.client.coordinators;
        recovery.bearer_token = options.client.bearer_token;
        recovery.token_file = options.client.token_file;
        recovery.tls = options.client.tls;
    }
    const auto resource = open();
    if (!resource) {
        return std::unexpected(resource.error());
    }
    resource_ = *resource;
    options.participant.groups = options_by_group().size();
    options.participant.failed_registrations = [this] {
        std::vector<ParticipantOptions::FailedRegistration> failures;
        const std::lock_guard lock(mutex_);
        for (const auto& registration : registrations_) {
            if (auto failure = registration->last_failure()) {
                failures.push_back(std::move(*failure));
            }
        }
        return failures;
    };
    if (!options.registers) {
        options.participant.failed_registrations = nullptr;
    }
    Participant& participant = participant_.emplace(resource_, options.participant);
    if (options.registers || !options.server.coordinator_names.empty()) {
        participant.callers().do_without_file();
    }
    participant.start_recovery();
    return {};
}

std::expected<std::uint16_t, std::string> Service::Impl::start_participant() {
    const auto started = patiently([this] { return start_recovery(); });
    if (!participant_) {
        return std::unexpected(about(database_setting, started.error().detail));
    }
    Participant& participant = *participant_;
    if (joins) {
        auto opened = Joining::open(options.name, options.client, resource_, options.joining);
        if (!opened) {
            return std::unexpected(opened.error());
        }
        joining_ = std::move(*opened);
    }
    set_up_routes();
    ParticipantServer& server = server_.emplace(participant, options.server);
    if (const auto listening = server.start(); !listening) {
        return std::unexpected(about(setting_at_fault(options.server.tls), listening.error()));
    }
    options.advertise = url_for_coordinators(server.port());
    log(LogLevel::info, "service_started", options.name + " listens for " + options.advertise);
    if (options.registers) {
        start_registrations(participant);
    }
    if (runner) {
        threads_.emplace_back([this, &participant] { log_when_ready(participant); });
    }
    return server.port();
}

void Service::Impl::log_when_ready(Participant& participant) {
    for (milliseconds next = first_pause; !wait(next); next = std::min(2 * next, longest_pause)) {
        if (options.server.not_ready().empty() && participant.problem().empty()) {
            log(LogLevel::info, "service_ready",
                options.name + " is ready at " + options.advertise);
            return;
        }
    }
}

void Service::Impl::start_registrations(Participant& participant) {
    const std::lock_guard lock(mutex_);
    for (const ClientOptions& group : options_by_group()) {
        service::Registration::TakeSecrets take_secrets;
        if (options.participant.secret_file.empty() && options.server.coordinator_names.empty()) {
            take_secrets = std::bind_front(&participant::Callers::set_drawn, &participant.callers(),
                                           registrations_.size());
        }
        service::Registration& registration =
            *registrations_.emplace_back(std::make_unique<service::Registration>(
                options.name, options.advertise, group, participant::make_http_outbound(group.tls),
                [&participant] { return participant.database_ids(); }, std::move(take_secrets),
                options.participant.metadata));
        threads_.emplace_back([this, &registration](const std::stop_token& stop) {
            milliseconds next = first_pause;
            for (registration.attempt(stop); !wait(next); registration.attempt(stop)) {
                next = std::min(2 * next, longest_pause);
            }
        });
    }
}

void Service::Impl::set_up_routes() {
    ParticipantServerOptions& server = options.server;
    if (!options.client.tls.certificate_file.empty() && server.tls.certificate_file.empty()) {
        server.tls = options.client.tls;
    }
    AsyncHttpHandler routes = server.async_service;
    if (!routes) {
        routes = [blocking = std::exchange(server.service, {})](const HttpRequest& request,
                                                                const Respond& respond) {
            respond(blocking ? blocking(request) : HttpResponse{.status = 404});
        };
    }
    server.async_service = std::bind_front(&Impl::serve_route, this, std::move(routes));
    server.not_ready = [this, own = std::move(server.not_ready)] {
        std::string why = why_not_ready();
        if (why.empty() && own) {
            return own();
        }
        return why;
    };
    server.interrupt_service = [this, own = std::move(server.interrupt_service)] {
        interrupt_calls();
        if (own) {
            own();
        }
    };
}

void Service::Impl::serve_route(const AsyncHttpHandler& routes, const HttpRequest& request,
                                Respond respond) {
    const bool is_ordinary = !service::header_value(request.headers, service::transaction_header);
    const bool asks_metrics =
        participant_ && request.method == "GET" && request.target == "/metrics";
    Respond finish = [respond = std::move(respond), is_ordinary, is_leaving = is_leaving_,
                      metrics = asks_metrics ? participant_->metrics() : ""](HttpResponse answer) {
        if (answer.status == 404 && !metrics.empty()) {
            answer = {.status = 200,
                      .headers = {{"Content-Type", "text/plain; version=0.0.4"}},
                      .body = metrics};
        }
        // A Kubernetes Service moves no open connection, so a client would keep sending requests to
        // a stopping replica until they are interrupted. Calls in a transaction keep their
        // connection, because their branch may still be open here.
        if (*is_leaving && is_ordinary) {
            answer.headers.emplace_back("Connection", "close");
        }
        respond(std::move(answer));
    };
    if (auto joined = joins ? joining_->handle(request) : std::nullopt) {
        finish(std::move(*joined));
        return;
    }
    const TransactionScope scope(is_ordinary ? TransactionContext::outside()
                                             : TransactionContext());
    routes(request, std::move(finish));
}

void Service::Impl::open_with_operations() {
    using Handlers = NamedOperations::Handlers;
    open = [this] {
        const auto chosen = [this](PostgresWork Handlers::* which) -> PostgresWork {
            return operations.named.empty()
                       ? operations.unnamed.*which
                       : std::bind_front(&NamedOperations::run, &operations, which);
        };
        return PostgresResource::open(options.postgres, chosen(&Handlers::work),
                                      chosen(&Handlers::undo));
    };
}

postgres::LocalDatabase& Service::Impl::local_database() {
    if (!local) {
        throw std::logic_error("query() needs a service that has started on PostgreSQL, and so "
                               "does local_transaction()");
    }
    return *local;
}

Joining& Service::Impl::joining() {
    const std::lock_guard lock(mutex_);
    if (!joining_) { // its threads are not for every service
        joining_.reset(new Joining(options.name, options.client, nullptr, options.joining));
        if (is_stopping_) {
            joining_->stop();
        }
    }
    return *joining_;
}

std::string Service::Impl::why_not_ready() {
    if (is_draining_) {
        return "the service is stopping";
    }
    // Only decisions and ballots end branches in doubt, and both come through the load balancer.
    if (!options.registers || (participant_ && participant_->figures().in_doubt > 0)) {
        return {};
    }
    const std::lock_guard lock(mutex_);
    for (const auto& registration : registrations_) {
        if (std::string problem = registration->problem(); !problem.empty()) {
            return problem;
        }
    }
    return registrations_.empty() ? "the service is starting" : "";
}

// -------------------------------------------------------------------------------------------- stop

bool Service::Impl::wait(milliseconds time) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, time, [this] { return is_stopping_.load(); });
}

void Service::Impl::give_notice() {
    const std::string& address = options.server.address;
    const bool is_loopback = address.starts_with("127.") || address == "::1";
    const milliseconds notice =
        options.drain_notice.value_or(is_loopback ? milliseconds{0} : usual_drain_notice);
    if (server_ && notice.count() > 0) {
        *is_leaving_ = is_draining_ = true;
        log(LogLevel::info, "service_draining",
            "it is not ready, and serves for " + std::to_string(notice.count()) + " ms more");
        wait(notice);
    }
}

void Service::Impl::interrupt_calls() {
    if (client) {
        client->stop();
    }
    const std::lock_guard lock(mutex_);
    if (joining_) {
        joining_->stop();
    }
}

void Service::Impl::stop() {
    {
        const std::lock_guard lock(mutex_);
        *is_leaving_ = is_stopping_ = true;
    }
    changed_.notify_all();
    for (std::jthread& thread : threads_) {
        thread.request_stop();
    }
    if (server_ && participant_) {
        const auto end = std::chrono::steady_clock::now() + options.drain_patience;
        if (joins) {
            joining_->drain(options.drain_patience);
        }
        participant_->drain(
            std::chrono::ceil<milliseconds>(end - std::chrono::steady_clock::now()));
        // The service's own requests may still wait for transactions that other replicas finish.
        const auto left = std::chrono::ceil<milliseconds>(end - std::chrono::steady_clock::now());
        server_->stop(std::clamp(left, shortest_grace, longest_grace));
    }
    interrupt_calls();
    threads_.clear(); // joins them
    if (participant_) {
        participant_->stop();
    }
}

// ----------------------------------------------------------------------------------------- Service

Service::Service(ServiceOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {
    if (impl_->options.strict) {
        set_strict(true);
    }
    if (!impl_->options.joining.routes.empty()) {
        enable_joining();
    }
}

Service::~Service() {
    stop();
}

Service& Service::work(PostgresWork work, PostgresWork undo) {
    impl_->operations.unnamed = {std::move(work), std::move(undo)};
    impl_->open_with_operations();
    return *this;
}

Service& Service::operation(const std::string& name, PostgresWork work, PostgresWork undo) {
    if (!impl_->operations.named.insert({name, {std::move(work), std::move(undo)}}).second) {
        throw std::invalid_argument("the service already has the operation " + name);
    }
    impl_->open_with_operations();
    return *this;
}

Service& Service::reserve(ReservationWork work) {
    impl_->reserves = true;
    impl_->open = [this, work = std::move(work)] {
        return ReservationResource::open(impl_->options.postgres, work);
    };
    return *this;
}

Service& Service::join(std::string pattern, JoinedRoute::Handler handler,
                       JoinedRoute::Calls calls) {
    return join({std::move(pattern), std::move(handler), calls});
}

Service& Service::join(JoinedRoute route) {
    impl_->options.joining.routes.push_back(std::move(route));
    return enable_joining();
}

Service& Service::enable_joining() {
    impl_->joins = true;
    if (impl_->open) {
        return *this;
    }
    return work([](PostgresBranch&) {
        return vote_no("this service has no work(): it takes part only in joined transactions");
    });
}

Service& Service::database(const std::string& scheme, OpenResource open) {
    impl_->other_databases[scheme + "://"] = std::move(open);
    return *this;
}

Service& Service::beside(std::function<void(std::stop_token)> task) {
    impl_->tasks.push_back(std::move(task));
    return *this;
}

Service& Service::setting(std::string flag, std::string& value, std::string help) {
    impl_->settings.add(std::move(flag), value, std::move(help));
    return *this;
}

std::optional<int> Service::configure(int argc, const char* const* argv) {
    constexpr int usage = 2;
    impl_->declare_later_settings();
    std::string wrong = impl_->settings.read(argc, argv);
    if (impl_->settings.wants_help()) {
        std::fputs(impl_->settings.help().c_str(), stdout);
        return 0;
    }
    wrong = wrong.empty() ? impl_->check() : wrong;
    if (wrong.empty()) {
        return std::nullopt;
    }
    std::fputs((wrong + '\n').c_str(), stderr);
    return usage;
}

const ServiceOptions& Service::options() const noexcept {
    return impl_->options;
}

int Service::run(int argc, const char* const* argv) {
    if (const auto status = configure(argc, argv)) {
        return *status;
    }
    TakenSignals signals;
    int signal = 0;
    impl_->pause = [&](milliseconds time) {
        const timespec limit{time.count() / 1000, (time.count() % 1000) * 1'000'000};
        const int came = sigtimedwait(&signals.set, nullptr, &limit);
        signal = came == SIGTERM || came == SIGINT ? came : 0;
        return signal != 0;
    };
    if (options().server.async_service) { // each waiting request holds two sockets
        transport::raise_descriptor_limit();
    }
    impl_->runner = pthread_self();
    const auto started = start();
    if (!started && signal == 0) {
        std::fputs((options().name + ": " + started.error() + '\n').c_str(), stderr);
        return 1;
    }
    while (signal != SIGTERM && signal != SIGINT && !impl_->has_ended()) {
        sigwait(&signals.set, &signal);
        if (signal == SIGHUP && !impl_->has_ended()) {
            log(LogLevel::info, "service_goes_on", "SIGHUP: there is nothing to reload");
        }
    }
    // Another one ends the process at once: what is durable stays so.
    signals.give_back(SIGTERM);
    signals.give_back(SIGINT);
    if (signal == SIGTERM) {
        impl_->give_notice();
    }
    stop();
    return impl_->has_failed ? 1 : 0;
}

std::expected<std::uint16_t, std::string> Service::start() {
    if (const OpenResource* open = impl_->other_database()) {
        impl_->open = [this, open]() -> std::expected<std::shared_ptr<Resource>, PostgresError> {
            auto resource = (*open)(impl_->options);
            if (resource) {
                return std::move(*resource);
            }
            const bool is_final = resource.error().kind == NotDone::Kind::refused;
            return std::unexpected(PostgresError{is_final ? "XX000" : "", resource.error().reason});
        };
    }
    return impl_->start();
}

Client& Service::client() noexcept {
    return *impl_->client; // NOLINT(bugprone-unchecked-optional-access): see the header
}

StatementResult Service::query(const Statement& statement) {
    return impl_->local_database().query(statement);
}

TransactionResult<void> Service::local_transaction(const PostgresWork& work) {
    return impl_->local_database().transaction(work);
}

Joining& Service::joining() {
    return impl_->joining();
}

void Service::stop() {
    impl_->stop();
}

} // namespace concordat
