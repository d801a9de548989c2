#pragma once

// A leader with prepare_in_order, whose teams send at steady rates to services of limited capacity.
// Time is virtual.

#include "coordinator/core/levels.hpp"
#include "tests/unit/core/one_node.hpp"

#include <algorithm>
#include <list>
#include <map>
#include <set>
#include <string>

namespace concordat::core {

class BusyServices : public OneNode {
protected:
    static constexpr Duration tick = 50ms;

    struct Service {
        std::size_t workers = 1'000;
        Duration work = tick;
        std::size_t commits_per_tick = 1'000; ///< and other calls that end a branch
        bool is_dead = false;
        std::size_t commits_left = 1'000;
        std::list<ParticipantCall> endings{};
        std::list<ParticipantCall> queue{};
        std::multimap<Instant, ParticipantCall> running{};
        std::set<Xid> prepared{};
        std::size_t most_prepared = 0;
        std::optional<Xid> row_holder{};
    };
    struct Team {
        std::string participants; ///< Each letter is one.
        double per_second = 0;
        Duration timeout = 30s;
        Protocol protocol = Protocol::two_phase;
        std::string put_off_by{}; ///< the participant that always answers "later"
        std::string row_at{};     ///< the participant at which all its work wants one row
        std::vector<LockWish> locks{};
        std::string caller{};   ///< if it is not the team's name
        std::string holds_at{}; ///< sagas: the participants whose steps are on hold
        bool has_pivot = false; ///< the second step is one
        Duration delay{};       ///< of the last step
        double due = 0;
        std::size_t sent = 0;
        std::size_t committed = 0;
        std::size_t aborted = 0;
        std::size_t rejected = 0;
        std::string last_abort{};
    };

    explicit BusyServices(CoordinatorOptions options = ordered()) : OneNode(options) {
        hand_over(); // Only a cluster with a stamp records callers.
        for (const char* name : {"a", "b", "c", "d"}) {
            limit(name, 64);
        }
    }
    static CoordinatorOptions ordered() {
        CoordinatorOptions options = defaults();
        options.prepares_in_order = true;
        return options;
    }
    void limit(const std::string& name, std::uint32_t most) {
        core.request(next_token(), PutParticipantRequest{
                                       ParticipantName{name}, {"http://p", "", 1h, most}, "test"});
        turn();
    }
    void hand_over() {
        core.lost_leadership({});
        turn();
        calls.clear();
        for (auto& [name, service] : services) {
            service.queue.clear();
            service.endings.clear();
        }
        core.became_leader({.draws_group_id = true});
        turn();
    }

    void submit(const std::string& caller, std::size_t count = 1) {
        for (Team& team = teams.at(caller); count > 0; --count) {
            BeginRequest request;
            request.xid = Xid{caller + "-" + std::to_string(++team.sent)};
            request.digest = caller;
            request.caller = team.caller.empty() ? caller : team.caller;
            request.timeout = team.timeout;
            request.protocol = team.protocol;
            request.locks = team.locks;
            for (const char name : team.participants) {
                request.branches.push_back({ParticipantName{{name}}, nullptr, std::nullopt});
                if (team.protocol == Protocol::saga) {
                    request.branches.back().step = step_of(team, request.branches.size() - 1);
                }
            }
            core.request(next_token(), std::move(request));
        }
    }
    void run_for(Duration time) {
        for (const Instant end = now + time; now < end;) {
            now += tick;
            core.advance(now, WallTime{} +
                                  std::chrono::floor<std::chrono::milliseconds>(now - Instant{}));
            for (auto& [caller, team] : teams) {
                for (team.due += team.per_second / (1s / tick); team.due >= 1; --team.due) {
                    submit(caller);
                }
            }
            for (auto& [name, service] : services) {
                finish_work(service);
                service.commits_left = service.commits_per_tick;
            }
            do {
                std::ranges::for_each(std::exchange(calls, {}), [this](auto& call) { take(call); });
                for (auto& [name, service] : services) {
                    end_branches(service);
                }
                turn();
            } while (!calls.empty());
            for (auto& [name, service] : services) {
                start_work(service);
            }
            count_replies();
        }
    }
    /// The team sends one transaction a second for a while, and all of them must commit.
    void expect_commits(const std::string& caller, Team wanted, Duration within = 15s) {
        wanted.per_second = 1;
        Team& team = teams[caller] = std::move(wanted);
        run_for(20s);
        team.per_second = 0;
        run_for(within);
        EXPECT_GE(team.sent, 19U);
        EXPECT_EQ(team.committed, team.sent) << team.last_abort;
    }

    /// The service can do eight calls a second.
    void slow_down(const char* name, Duration work = 1s) {
        services[name].workers = 8;
        services[name].work = work;
    }
    /// The commits of all teams in each second, after the queues have had time to fill.
    double steady_rate() {
        const auto commits = [this] {
            std::size_t all = 0;
            for (const auto& [caller, team] : teams) {
                all += team.committed;
            }
            return static_cast<double>(all);
        };
        run_for(2min);
        const double before = commits();
        run_for(1min);
        return (commits() - before) / 60;
    }

    std::map<std::string, Service> services;
    std::map<std::string, Team> teams; ///< by caller

private:
    static std::shared_ptr<const Step> step_of(const Team& team, std::size_t index) {
        const bool is_last = index + 1 == team.participants.size();
        Step step;
        step.name = std::to_string(index);
        step.after = step_bit(index) - 1;
        step.pivot = index == 1 && team.has_pivot;
        step.delay = is_last ? team.delay : Duration::zero();
        step.hold = team.holds_at.contains(team.participants[index]) &&
                    team.participants.find(team.participants[index]) == index;
        if (!step.hold && !(team.has_pivot && index >= 1)) {
            step.undo.emplace();
        }
        return std::make_shared<const Step>(std::move(step));
    }
    Team& team_of(const Xid& xid) { return teams.at(xid.value().substr(0, xid.value().find('-'))); }

    void take(const ParticipantCall& call) {
        Service& service = services[call.participant.value()];
        const Xid& xid = call.key.xid;
        const Operation operation = call.key.operation;
        if (service.is_dead) {
            core.call_result({call.key, CallResult::Unknown{"connection refused"}});
        } else if (operation == Operation::pre_commit) {
            core.call_result({call.key, CallResult::Done{}});
        } else if (operation != Operation::prepare && operation != Operation::commit_one_phase) {
            service.endings.push_back(call);
        } else if (team_of(xid).put_off_by == call.participant.value()) {
            core.call_result({call.key, CallResult::Later{}});
        } else if (operation == Operation::prepare && service.prepared.contains(xid)) {
            core.call_result({call.key, CallResult::Voted{Vote::yes, {}}});
        } else {
            service.queue.push_back(call);
        }
    }
    void end_branches(Service& service) {
        for (; service.commits_left > 0 && !service.endings.empty(); --service.commits_left) {
            end(service, service.endings.front());
            service.endings.pop_front();
        }
    }
    void end(Service& service, const ParticipantCall& call) {
        const Xid& xid = call.key.xid;
        ended_.insert(xid);
        service.prepared.erase(xid);
        if (service.row_holder == xid) {
            service.row_holder.reset();
        }
        if (call.key.operation == Operation::seal) {
            core.call_result({call.key, CallResult::Decided{Outcome::aborted, {}}});
        } else {
            core.call_result({call.key, CallResult::Done{}});
        }
    }
    /// Work that waits for the row occupies a worker.
    void start_work(Service& service) {
        std::size_t blocked = 0;
        for (auto call = service.queue.begin();
             call != service.queue.end() && service.running.size() + blocked < service.workers;) {
            const Xid xid = call->key.xid;
            const bool wants_row = team_of(xid).row_at == call->participant.value();
            if (ended_.contains(xid) && !std::holds_alternative<UndoInput>(call->input)) {
                core.call_result({call->key, CallResult::Voted{Vote::no, {}}});
            } else if (wants_row && service.row_holder.value_or(xid) != xid) {
                ++blocked;
                ++call;
                continue;
            } else {
                service.row_holder = wants_row ? xid : service.row_holder;
                service.running.emplace(now + service.work, *call);
            }
            call = service.queue.erase(call);
        }
    }
    void finish_work(Service& service) {
        while (!service.running.empty() && service.running.begin()->first <= now) {
            const CallKey key = service.running.extract(service.running.begin()).mapped().key;
            if (key.operation == Operation::commit_one_phase) {
                core.call_result({key, CallResult::Decided{Outcome::committed, {}}});
                continue;
            }
            if (!ended_.contains(key.xid)) {
                service.prepared.insert(key.xid);
            }
            service.most_prepared = std::max(service.most_prepared, service.prepared.size());
            core.call_result({key, CallResult::Voted{Vote::yes, {}}});
        }
    }
    void count_replies() {
        for (const auto& [token, reply] : std::exchange(replies, {})) {
            if (const auto* done = std::get_if<TransactionReply>(&reply)) {
                Team& team = team_of(done->view.xid);
                const bool commits = done->view.outcome == Outcome::committed;
                ++(commits ? team.committed : team.aborted);
                team.last_abort = commits ? team.last_abort : done->view.detail;
            } else if (const auto* no = std::get_if<Rejected>(&reply); no != nullptr && no->xid) {
                ++team_of(*no->xid).rejected;
            }
        }
    }

    std::set<Xid> ended_;
};

} // namespace concordat::core
