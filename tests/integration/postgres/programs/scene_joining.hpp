#pragma once

// The joined transactions of the scene service (tests/scenes/README.md).
//
// Only here, ["at", participant, action, …] runs the actions in a transaction of another store.

#include "participant-sdk/base/transport/uri.hpp"
#include "tests/integration/postgres/programs/scene_clients.hpp"
#include "tests/integration/postgres/programs/scene_groups.hpp"

#include <concordat/joining.hpp>
#include <concordat/mysql.hpp>

#include <future>
#include <map>
#include <utility>
#include <variant>

namespace concordat::scenes {

class JoinedScenes {
public:
    /// The pointer is null without a database.
    using Branch = std::variant<const PostgresBranch*, const MysqlBranch*>;
    /// Runs the actions that every branch has.
    using Act = std::function<void(Branch, const Json& action)>;

    JoinedScenes(const Json& settings, const std::shared_ptr<Resource>& resource, Act act)
        : act_(std::move(act)),
          coordinators_(coordinators_in(settings)),
          is_on_mysql_(dynamic_cast<MysqlResource*>(resource.get()) != nullptr) {
        const auto on_postgres = [this](const PostgresBranch& branch, const HttpRequest& request) {
            return answer(&branch, request);
        };
        const auto on_mysql = [this](const MysqlBranch& branch, const HttpRequest& request) {
            return answer(&branch, request);
        };
        const JoinedRoute::Handler handler =
            is_on_mysql_ ? JoinedRoute::Handler(on_mysql) : JoinedRoute::Handler(on_postgres);
        const bool stays_open = !settings.value("instance_url", "").empty();
        const auto calls = stays_open ? JoinedRoute::Calls::once : JoinedRoute::Calls::independent;
        const JoiningOptions options{
            .routes = {{"POST /joined", handler},
                       {"GET /joined", handler},
                       {.pattern = "POST /required", .handler = handler, .required = true},
                       {"POST /independent", handler, calls}},
            .max_prepares = stays_open ? 4U : 8U,
            .groups = groups_in(settings),
            .instance_url = settings.value("instance_url", ""),
            .secret_file = settings.value("secret_file", "")};
        const ClientOptions client{.coordinators = coordinators_,
                                   .token_file = settings.value("token_file", "")};
        joining_ = Joining::open(settings.at("participant"), client, resource, options).value();
        const std::lock_guard lock(stores_mutex_);
        stores_[settings.at("participant")] = this;
    }

    std::optional<HttpResponse> serve(const HttpRequest& request) {
        if (request.target == "/transaction") {
            return HttpResponse{.body = run_caller(Json::parse(request.body)).dump()};
        }
        if (request.target == "/detached") {
            const std::lock_guard lock(mutex_);
            detached_.clear();
            return HttpResponse{.body = "{}"};
        }
        auto response = joining_->handle(request);
        if (!response && request.target == "/unlisted") {
            response = serve_unlisted(request);
        }
        return response;
    }
    /// For a participant's function.
    void act_in_function(Branch branch, const Json& action) {
        Run run{branch};
        act(run, action);
    }
    void drain(std::chrono::seconds patience) { joining_->drain(patience); }

private:
    struct Run {
        Branch branch{};
        HttpResponse response{};
        Json body{{"value", nullptr}};
    };

    HttpResponse answer(Branch branch, const HttpRequest& request) {
        const std::string query = request.target.substr(request.target.find('?') + 1);
        Run run{branch};
        act_all(run, request.method == "GET"
                         ? Json::parse(transport::parse_query(query).value().at(0).second)
                         : Json::parse(request.body).at("do"));
        run.response.body = run.body.dump();
        return run.response;
    }

    /// The request has no transaction. Only Service gives a context to routes that are not listed.
    HttpResponse serve_unlisted(const HttpRequest& request) {
        HttpRequest listed = request;
        listed.target = "/joined";
        return joining_->handle(listed).value_or(HttpResponse{.status = 404});
    }

    Json run_caller(const Json& call) {
        const std::chrono::seconds timeout(call.value("brief", false) ? 1 : 60);
        Run run;
        Json told = told_by([&] {
            return transaction(run, call.at("do"), call.value("database", true), {timeout});
        });
        told["xid"] = run.body["xid"];
        return told;
    }

    TransactionResult<Json> transaction(Run& run, const Json& actions, bool uses_database,
                                        const TransactionOptions& options) {
        const auto work = [&] {
            const auto xid = TransactionContext::current().xid();
            run.body["xid"] = xid ? xid->value() : "";
            act_all(run, actions);
            return run.body.at("value");
        };
        const auto on_branch = [&](const PostgresBranch& branch) {
            run.branch = &branch;
            return work();
        };
        const auto on_mysql = [&](const MysqlBranch& branch) {
            run.branch = &branch;
            return work();
        };
        if (!uses_database) {
            return joining_->transaction("scene", work, options);
        }
        return is_on_mysql_ ? joining_->transaction("scene", on_mysql, options)
                            : joining_->transaction("scene", on_branch, options);
    }

    void act_all(Run& run, const Json& actions) {
        for (const Json& action : actions) {
            act(run, action);
        }
    }

    void act(Run& run, const Json& action) {
        const std::string name = action.at(0);
        const Json rest(action.begin() + 1, action.end());
        if (name == "call") {
            run.body["value"] = call(action.at(1), action.at(2), action.at(3));
        } else if (name == "echo") {
            run.body["value"] = action.at(1);
        } else if (name == "answer") {
            run.response = {.status = action.at(1), .headers = {{"X-Scene", "yes"}}};
            run.body["padding"] = std::string(action.at(2).get<std::size_t>(), 'x');
        } else if (name == "try") {
            std::packaged_task<void()>([&] { act_all(run, rest); })(); // keeps the exception
        } else if (name == "no-context") {
            std::packaged_task<void()> task([&] { act_all(run, rest); });
            std::jthread(std::ref(task)).join();
            task.get_future().get();
        } else if (name == "outside") {
            const TransactionScope scope(TransactionContext::outside());
            act_all(run, rest);
        } else if (name == "submit") {
            submit(action.at(1));
        } else if (name == "transaction") {
            Run inner;
            run.body["value"] = transaction(inner, rest, run.branch != Branch(), {}).value();
        } else if (name == "at") {
            Run inner;
            const Json actions(rest.begin() + 1, rest.end());
            run.body["value"] = store(action.at(1)).transaction(inner, actions, true, {}).value();
        } else if (name == "detach") {
            detach(rest);
        } else {
            act_(run.branch, action);
        }
    }

    void submit(const std::string& xid) const {
        const auto done = Client({.coordinators = coordinators_})
                              .submit({.xid = Xid::of(xid), .branches = {{"peer", "{}"}}});
        if (!done) {
            throw std::runtime_error(done.error().detail);
        }
    }

    void detach(const Json& actions) {
        std::packaged_task<void()> task([this, actions, context = TransactionContext::current()] {
            const TransactionScope scope(context);
            Run run;
            act_all(run, actions);
        });
        const std::lock_guard lock(mutex_);
        detached_.emplace_back(std::move(task));
    }

    Json call(const std::string& method, const std::string& url, const Json& actions) {
        OutgoingRequest request{.method = method, .url = url};
        if (method == "GET") {
            request.url += "?do=" + transport::percent_encode(actions.dump());
        } else {
            request.body = Json{{"do", actions}}.dump();
        }
        const auto response = joining_->call(request);
        if (!response || response->status >= 400) {
            throw std::runtime_error(response ? response->body : response.error().detail);
        }
        return Json::parse(response->body).value("value", Json());
    }

    static JoinedScenes& store(const std::string& participant) {
        const std::lock_guard lock(stores_mutex_);
        return *stores_.at(participant);
    }

    static inline std::mutex stores_mutex_;
    static inline std::map<std::string, JoinedScenes*> stores_;
    const Act act_;
    const std::vector<std::string> coordinators_;
    const bool is_on_mysql_;
    std::unique_ptr<Joining> joining_;
    std::mutex mutex_;
    std::vector<std::jthread> detached_;
};

} // namespace concordat::scenes
