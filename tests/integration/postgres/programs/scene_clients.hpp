#pragma once

// The routes /saga, /cut and /locks of the scene service (tests/scenes/README.md).

#include <concordat/locks.hpp>
#include <concordat/typed.hpp>

#include <condition_variable>
#include <map>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <tuple>

namespace concordat::scenes {

using Json = nlohmann::json;

inline std::chrono::milliseconds time_in(const Json& call, const char* member) {
    return std::chrono::milliseconds(call.at(member).get<long>());
}

/// The answer of /saga and /transaction.
inline Json told_by(const std::function<TransactionResult<Json>()>& run) {
    using Kind = TransactionError::Kind;
    const std::map<Kind, const char*> names{{Kind::not_begun, "not_begun"},
                                            {Kind::aborted, "aborted"},
                                            {Kind::stopped, "stopped"},
                                            {Kind::unknown, "unknown"}};
    try {
        const auto done = run();
        if (done) {
            return {{"result", "committed"}, {"value", *done}};
        }
        return {{"result", names.at(done.error().kind)}, {"error", done.error().detail}};
    } catch (const std::exception& error) {
        return {{"result", "failed"}, {"error", error.what()}};
    }
}

inline TransactionResult<Json> act_in_saga(const Saga& saga, const Json& action) {
    const std::string name = action.at(0);
    if (name == "step") {
        return typed_step(saga, action.at(1), action.at(2), Saga::Undo::same_payload());
    }
    if (name == "named") {
        return Json::parse(
            saga.step("peer", action.at(1).dump(), Saga::Undo::same_payload(), action.at(1))
                .value());
    }
    if (name == "hold-result") {
        return typed_hold(saga, action.at(1), action.at(2));
    }
    if (name == "code-of") {
        const TransactionError refusal =
            act_in_saga(saga, action.at(1)).error_or(TransactionError{});
        return Json::array({refusal.code, Json::parse(refusal.details)});
    }
    if (name == "hold") {
        saga.hold(action.at(1), action.at(2).dump()).value();
    } else if (name == "or") {
        const auto first = act_in_saga(saga, action.at(1));
        const bool is_refused = !first && first.error().kind == TransactionError::Kind::refused;
        return is_refused ? act_in_saga(saga, action.at(2)) : first;
    } else if (name == "swallow") {
        return told_by([&] { return act_in_saga(saga, action.at(1)); }).value("value", Json());
    } else if (name == "refuse") {
        return TransactionError::refusal("the function refuses");
    } else {
        throw std::runtime_error("the function fails");
    }
    return Json();
}

inline Json call_saga(const Json& call) {
    Client client(
        {.coordinators = call.at("coordinators"), .deadline = time_in(call, "deadline_ms")});
    const auto work = [&call](const Saga& saga) {
        Json results = Json::array();
        for (const Json& action : call.at("do")) {
            results.push_back(act_in_saga(saga, action).value());
        }
        return results;
    };
    const auto xid = Xid::parse(call.at("xid").get<std::string>());
    if (!xid) {
        return {{"result", "not_begun"}};
    }
    const TransactionOptions options{.timeout = time_in(call, "timeout_ms")};
    return told_by([&, known = *xid] { return client.saga(known, work, options); });
}

inline Json call_cut(const Json& call) {
    Client client(
        {.coordinators = call.at("coordinators"), .deadline = time_in(call, "deadline_ms")});
    const CutOptions options{.participants = call.at("participants"),
                             .limit = time_in(call, "limit_ms"),
                             .attempts = call.at("attempts")};
    try {
        if (call.value("fails", false)) {
            std::ignore = client.cut(
                [](const Cut&) { throw std::runtime_error("as the scene says"); }, options);
        }
    } catch (const std::runtime_error& error) {
        return {{"error", error.what()}};
    }
    const auto cut = client.cut([](const Cut& current) { return current; }, options);
    if (!cut) {
        return {{"code", cut.error().code}, {"error", cut.error().detail}};
    }
    return {{"id", cut->id}, {"sagas", cut->sagas}, {"restored", cut->restored}};
}

class LockOwner {
public:
    explicit LockOwner(const Json& call)
        : locks_({.coordinators = call.at("coordinators"), .deadline = std::chrono::seconds(10)},
                 {.owner = call.at("owner"), .ttl = time_in(call, "ttl_ms")}) {}

    Json serve(const Json& call) {
        const std::string what = call.at("call");
        if (what == "acquire") {
            return acquire(call);
        }
        if (what == "once") {
            const auto ran = locks_.once(call.at("name"), call.at("key"), std::chrono::seconds(30),
                                         [&](const Lock&) { return !call.value("fails", false); });
            return ran ? Json{{"result", *ran ? "ran" : "skipped"}} : failure(ran.error());
        }
        const std::lock_guard guard(mutex_);
        if (what == "state") {
            const Lock& lock = held_.at(call.at("id"));
            return {{"held", lock.is_held()}, {"lost", lock.lost().stop_requested()}};
        }
        if (what == "release") {
            held_.at(call.at("id")).release();
        } else if (what == "lead") {
            leader_ = std::jthread([this, call] { lead(call.at("name")); });
        } else if (what == "close") {
            locks_.stop();
        }
        return what == "terms" ? terms_ : Json::object();
    }

private:
    static Json failure(const ClientError& error) {
        return {{"result", error.code == "lock-taken" ? "taken" : "error"},
                {"error", error.detail}};
    }

    Json acquire(const Json& call) {
        const std::vector<LockOrder> orders{{.name = call.at("name"),
                                             .shared = call.value("shared", false),
                                             .slots = call.value("slots", 0U)}};
        const auto wait = time_in(call, "wait_ms");
        const auto lock =
            wait.count() == 0 ? locks_.try_acquire(orders) : locks_.acquire(orders, wait);
        if (!lock) {
            return failure(lock.error());
        }
        const std::lock_guard guard(mutex_);
        held_.insert_or_assign(call.at("id").get<std::string>(), *lock);
        return {{"result", "held"}, {"token", lock->token()}, {"slot", lock->slot()}};
    }

    void lead(const std::string& name) {
        std::ignore = locks_.lead(name, [this](const std::stop_token& lost, std::uint64_t token) {
            std::unique_lock guard(mutex_);
            terms_["begun"].push_back(token);
            std::condition_variable_any().wait(guard, lost, [] { return false; });
            terms_["ended"].push_back(token);
        });
    }

    Locks locks_;
    std::mutex mutex_;
    std::map<std::string, Lock> held_;
    Json terms_{{"begun", Json::array()}, {"ended", Json::array()}};
    std::jthread leader_;
};

class LockOwners {
public:
    Json serve(const Json& call) {
        std::unique_lock guard(mutex_);
        LockOwner& owner =
            owners_.try_emplace(call.at("owner").get<std::string>(), call).first->second;
        guard.unlock();
        return owner.serve(call);
    }

private:
    std::mutex mutex_;
    std::map<std::string, LockOwner> owners_;
};

} // namespace concordat::scenes
