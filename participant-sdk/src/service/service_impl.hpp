#pragma once

// The state of a Service. service_settings.cpp declares and checks its settings, and service.cpp
// starts and stops it. Threading: as Service.

#include "participant-sdk/src/postgres/local_database.hpp"
#include "participant-sdk/src/service/named_operations.hpp"
#include "participant-sdk/src/service/registration.hpp"
#include "participant-sdk/src/service/settings.hpp"

#include <concordat/service.hpp>

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace concordat {

namespace service {
/// "setting: detail". Texts of PostgreSQL have several lines, which become one.
[[nodiscard]] std::string about(std::string_view setting, std::string_view detail);
} // namespace service

class Service::Impl {
public:
    explicit Impl(ServiceOptions given);

    ServiceOptions options;
    service::Settings settings;
    std::map<std::string, OpenResource> other_databases; ///< by "scheme://"
    /// Null: the URL is PostgreSQL's.
    [[nodiscard]] const OpenResource* other_database() const {
        const std::string& url = options.postgres.url;
        const auto found = other_databases.find(url.substr(0, url.find("://")) + "://");
        return found == other_databases.end() ? nullptr : &found->second;
    }
    std::function<std::expected<std::shared_ptr<Resource>, PostgresError>()> open;
    std::vector<std::function<void(std::stop_token)>> tasks;
    NamedOperations operations;
    std::optional<postgres::LocalDatabase> local;
    std::optional<Client> client; ///< Its destructor waits for callbacks, which may use `local`.
    bool reserves = false;
    bool joins = false;
    /// Waits, or returns true at once when the service is to stop.
    std::function<bool(std::chrono::milliseconds)> pause = [this](std::chrono::milliseconds time) {
        return wait(time);
    };
    std::optional<pthread_t> runner; ///< waits for signals in run()
    std::atomic<bool> has_failed{false};
    std::atomic<std::size_t> returned_tasks{0};

    [[nodiscard]] bool is_participant() const { return open || tasks.empty(); }
    [[nodiscard]] bool needs_database() const {
        return is_participant() || options.make_tables || !options.tables.empty();
    }
    [[nodiscard]] bool has_ended() const {
        return has_failed || (!is_participant() && returned_tasks == tasks.size());
    }
    void declare_later_settings();
    std::string check() const;
    std::expected<std::uint16_t, std::string> start();
    void open_with_operations();
    postgres::LocalDatabase& local_database();
    Joining& joining();
    void give_notice();
    void stop();

private:
    void declare();
    void declare_for_connections();
    std::string take_token(const std::string& file);
    /// Until it succeeds, or cannot.
    template <class Act>
    auto patiently(const Act& act) -> decltype(act());
    std::expected<void, PostgresError> make_tables();
    /// Does nothing if recovery runs already.
    std::expected<void, PostgresError> start_recovery();
    void set_up_routes();
    void serve_route(const AsyncHttpHandler& routes, const HttpRequest& request, Respond respond);
    /// The options of a client for each group in which the service takes part.
    [[nodiscard]] std::vector<ClientOptions> options_by_group() const;
    void start_registrations(Participant& participant);
    void log_when_ready(Participant& participant);
    /// Ends the calls of the client and of joined transactions.
    void interrupt_calls();
    std::expected<std::uint16_t, std::string> start_participant();
    void run_task(const std::function<void(std::stop_token)>& task, const std::stop_token& stop);
    [[nodiscard]] std::string url_for_coordinators(std::uint16_t port) const;
    [[nodiscard]] std::string why_not_ready();
    bool wait(std::chrono::milliseconds time);

    std::mutex mutex_;
    std::condition_variable changed_;
    std::atomic<bool> is_stopping_{false}; ///< Set under the mutex.
    std::atomic<bool> is_draining_{false};
    /// Set with either of those. A route's Respond shares it, because that may outlive the service.
    const std::shared_ptr<std::atomic<bool>> is_leaving_ = std::make_shared<std::atomic<bool>>();
    /// One for each group. Set under the mutex.
    std::vector<std::unique_ptr<service::Registration>> registrations_;
    std::shared_ptr<Resource> resource_;
    std::unique_ptr<Joining> joining_; ///< set before the server starts, or else under the mutex
    std::optional<Participant> participant_;
    std::optional<ParticipantServer> server_;
    std::vector<std::jthread> threads_;
};

} // namespace concordat
