#pragma once

// Endpoints that join their caller's transaction, and the caller (docs/sdk/cpp.md).
// Joining is beta: see docs/reference/stability.md.
//
//   service.join("POST /debit", [](concordat::PostgresBranch& branch, const auto& request) { … });
//
//   auto bought = service.joining().transaction("purchase", [&](concordat::PostgresBranch& branch)
//   {
//       auto paid = service.joining().call({.url = account + "/debit", .body = order});
//       branch.add(…);
//   });
//
// Only SQL that runs through the PostgresBranch or MysqlBranch belongs to the transaction. The
// branch has no payload, and no number yet. The transaction follows the thread: see
// TransactionContext.
//
// The SDK throws nothing, but what the service's own function throws passes after the rollback.

#include <concordat/client.hpp>
#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/groups.hpp>
#include <concordat/http_message.hpp>
#include <concordat/postgres.hpp>
#include <concordat/strict.hpp>
#include <concordat/transaction.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace concordat {

class MysqlBranch; // <concordat/mysql.hpp>

namespace client {
class JoinedWork;
}
namespace service {
class Part;
}

/// The joined transaction that a thread works for. A value, which may outlive the transaction.
class TransactionContext {
public:
    /// No transaction. Outgoing calls are refused, except GET and HEAD in a participant's handler.
    TransactionContext() = default;
    /// The context of the calling thread.
    [[nodiscard]] static TransactionContext current();
    /// For work that is meant to survive an abort, also in a participant's handler. Outgoing calls
    /// are sent unchanged, and writes through a pool and submissions are allowed.
    [[nodiscard]] static TransactionContext outside();
    /// Empty without a transaction.
    [[nodiscard]] std::optional<Xid> xid() const;

private:
    friend class service::Part;
    friend class JoinedCall;
    friend class TransactionScope;
    std::shared_ptr<service::Part> part_;
    bool is_outside_ = false;
};

/// Sets the context of this thread for as long as it lives. It must not span a `co_await`.
class TransactionScope {
public:
    explicit TransactionScope(TransactionContext context);
    ~TransactionScope();
    TransactionScope(const TransactionScope&) = delete;
    TransactionScope& operator=(const TransactionScope&) = delete;

private:
    TransactionContext before_;
    const client::JoinedWork* work_before_;
};

/// One request of the service's own HTTP client. Any thread may finish it. The transaction aborts
/// unless each call has got its receipt before the work returns.
class JoinedCall {
public:
    using Headers = std::vector<std::pair<std::string, std::string>>;
    /// The headers of the response that finish() needs.
    static constexpr std::string_view receipts_header = "Concordat-Steps";
    static constexpr std::string_view tickets_header = "Concordat-Open";

    /// In the calling thread's context. After an error the request must not be sent.
    [[nodiscard]] static ClientResult<JoinedCall> begin(std::string_view method,
                                                        std::string_view url);
    /// All headers to send, given the request's `own`. It drops copies of the protocol's headers.
    [[nodiscard]] Headers headers_with(Headers own) const;
    /// To be added to the request, instead of headers_with(). They have no tickets, so the
    /// transaction cannot call that service again after a write.
    [[nodiscard]] const Headers& headers() const noexcept { return headers_; }
    /// Takes the values of the two headers. Each is empty if the response lacks it.
    void finish(std::string_view receipts, std::string_view tickets = {}) const;

private:
    JoinedCall() = default;
    std::shared_ptr<service::Part> part_;
    std::uint64_t number_ = 0;
    Headers headers_;
};

/// A request for Joining::call().
struct OutgoingRequest {
    std::string method = "POST";
    std::string url{}; ///< with path and query, already escaped
    std::vector<std::pair<std::string, std::string>> headers{};
    std::string body{};                        ///< JSON unless a Content-Type header says otherwise
    std::chrono::milliseconds timeout{30'000}; ///< keep it above the callee's lock_timeout
};

/// An endpoint that joins. Without a caller's transaction it runs in a local one. A status of 400
/// or above, or an exception, rolls its work back.
struct JoinedRoute {
    using WithDatabase = std::function<HttpResponse(PostgresBranch&, const HttpRequest&)>;
    /// A handler that names a MysqlBranch as its first parameter. One with `auto` is a
    /// WithDatabase.
    struct WithMysql {
        template <class Function>
            requires(!std::invocable<Function&, PostgresBranch&, const HttpRequest&>) &&
                    std::invocable<Function&, MysqlBranch&, const HttpRequest&>
        WithMysql(Function function) : run(std::move(function)) {}
        std::function<HttpResponse(MysqlBranch&, const HttpRequest&)> run;
    };
    /// A handler without a branch only passes the transaction on to its own callees.
    using Handler = std::variant<WithDatabase, HttpHandler, WithMysql>;
    enum class Calls : std::uint8_t {
        once,        ///< all requests make one branch. Without an instance_url, a write ends them
        independent, ///< each request is a branch of its own. They must not touch the same rows
    };

    /// "POST /debit". A segment such as `{id}` matches any segment. GET also serves HEAD.
    std::string pattern;
    Handler handler;
    Calls calls = Calls::once;
    /// A request without a transaction gets status 400, instead of committing by itself.
    bool required = false;
};

struct JoiningOptions {
    std::vector<JoinedRoute> routes{}; ///< the first match serves a request
    /// Runs first for each request to one of `routes`. A response refuses the request.
    std::function<std::optional<HttpResponse>(const HttpRequest&)> authenticate{};
    /// Connections for joined work, beyond PostgresOptions::max_connections. Requests without a
    /// caller's transaction have as many again. All are opened on demand.
    std::size_t max_prepares = 8;
    std::optional<TlsFiles> tls{}; ///< for call(). The default is that of the client
    /// All groups, in place of the client's coordinators. A Service uses ServiceOptions::groups.
    std::vector<Group> groups{};
    /// Where other replicas reach this one process, such as "http://10.0.0.7:8080". With it a
    /// transaction may call the service again after a write. Its work then keeps one of
    /// `max_prepares` until the caller's work has ended. All its requests share one snapshot if
    /// PostgresOptions::isolation is above read_committed. It needs `secret_file`, and rules out
    /// independent routes.
    std::string instance_url{};
    /// ParticipantOptions::secret_file, which also signs tickets. A Service sets it.
    std::string secret_file{};
    /// The URL that all replicas share. With https, each must have a certificate for its host.
    /// Empty: for the host of its `instance_url`. A Service uses ServiceOptions::advertise.
    std::string url{};
};

/// Service has one. A program with an HTTP server of its own opens one itself.
/// Threading: every member from any thread; calls block. Ownership: it must outlive its calls.
class Joining {
public:
    /// `resource` is the PostgresResource or MysqlResource of the participant that is registered as
    /// `name`, or null for a service without a database. Error: a sentence.
    CONCORDAT_OF_SERVICE [[nodiscard]] static std::expected<std::unique_ptr<Joining>, std::string>
    open(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource = {},
         JoiningOptions options = {});
    ~Joining();
    Joining(const Joining&) = delete;
    Joining& operator=(const Joining&) = delete;

    /// Serves a request to one of the routes. Other requests get 400 if they name a transaction,
    /// and otherwise no response: the service answers them. The coordinator's vote arrives during
    /// this call, so Participant::handle() needs other threads. It may forward the request to
    /// another replica, so pass it all headers and the whole body.
    [[nodiscard]] std::optional<HttpResponse> handle(const HttpRequest& request);

    /// Runs `work` as a transaction that its callees join. Operators see `name`. `work` takes a
    /// PostgresBranch& or a MysqlBranch&, or nothing if it needs no database. It returns void, a
    /// value or a TransactionResult. An error or an exception aborts.
    ///
    /// Returns a TransactionResult with the value after the commit, or with `not_begun`, `aborted`
    /// or `unknown`. Inside another transaction `work` becomes a part of that, and ends with it.
    /// If that belongs to another service of this process, this one joins it with its own database.
    template <class Work>
    [[nodiscard]] auto transaction(std::string_view name, Work work,
                                   const TransactionOptions& options = {}) {
        if constexpr (std::invocable<Work&, PostgresBranch&>) {
            return run_with<PostgresBranch>(name, work, options);
        } else if constexpr (std::invocable<Work&>) {
            return client::with_value_of<>(work, [&](const auto& plain) {
                return run(name, [&](AnyBranch) { return plain(); }, {}, options);
            });
        } else {
            return run_with<MysqlBranch>(name, work, options);
        }
    }

    /// Sends a request as a JoinedCall. Every status is a value. It follows no redirect, and
    /// repeats only GET and HEAD. The response may have 16 MiB.
    [[nodiscard]] ClientResult<HttpResponse> call(const OutgoingRequest& request);

    /// Refuses new transactions, and waits at most so long for those that run here. It then aborts
    /// those whose work is still open. Call it before Participant::drain().
    void drain(std::chrono::milliseconds patience);
    /// Ends all calls to coordinators and callees at once. Idempotent.
    void stop();

private:
    friend class Service;
    class Impl;
    Joining(std::string name, ClientOptions client, const std::shared_ptr<Resource>& resource,
            JoiningOptions options);

    using AnyBranch = std::variant<std::monostate, PostgresBranch*, MysqlBranch*>;
    /// `kind` is a null pointer of the type that `work` needs.
    [[nodiscard]] TransactionResult<void>
    run(std::string_view name, const std::function<TransactionResult<void>(AnyBranch)>& work,
        AnyBranch kind, const TransactionOptions& options);

    template <class Branch, class Work>
    auto run_with(std::string_view name, Work& work, const TransactionOptions& options) {
        return client::with_value_of<Branch&>(work, [&](const auto& plain) {
            const auto on_branch = [&](AnyBranch own) { return plain(*std::get<Branch*>(own)); };
            return run(name, on_branch, static_cast<Branch*>(nullptr), options);
        });
    }

    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
