#include "tests/simulation/participant_replica.hpp"

#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/call_requests.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/participant/branch_routes.hpp"
#include "participant-sdk/src/postgres/protocol/prepared_branches.hpp"
#include "participant-sdk/src/postgres/protocol/reserved_branches.hpp"
#include "tests/simulation/participant_bugs.hpp"
#include "tests/simulation/saga_ledger.hpp"

#include <utility>

namespace concordat::simulation {
namespace {

using core::CallResult;

constexpr std::size_t most_waiting = 8; ///< for a place; beyond, all workers are busy
constexpr std::size_t accounts = 5;
constexpr std::uint64_t looks_between_forgetting = 8;

/// During a sale, recovery must not stand in for a decision that cannot leave its node.
RecoveryOptions recovery_options(bool has_sale) {
    RecoveryOptions options;
    options.interval = std::chrono::milliseconds{600};
    options.grace = std::chrono::milliseconds{has_sale ? 5'000 : 500};
    options.call_timeout = std::chrono::milliseconds{400};
    options.coordinators = {"http://node0"}; // a balancer in front of the current members
    return options;
}

PostgresOptions database_options(Timeline& timeline, bool has_sale, bool shares_commits) {
    PostgresOptions options;
    options.max_connections = !has_sale && timeline.chance(200) ? 6 : 100;
    options.acquire_timeout = {}; // a wait would block the only thread
    options.isolation = static_cast<Isolation>(has_sale || shares_commits ? 0 : timeline.pick(3));
    return options;
}

std::int64_t amount_to_book(const BranchKey& key, std::string_view payload) {
    return amount_in(payload) * (core::step_run_of(core::BranchNumber{key.branch}).undo ? -1 : 1);
}

/// The end of work whose result is asked for.
VoteCast with_receipt(postgres::Connection& session, const BranchKey& key) {
    const auto written = session.run("INSERT INTO receipt VALUES ('" + key.xid.value() + "', " +
                                     std::to_string(key.branch) + ") RETURNING number");
    return written ? vote_yes(std::string(written->front().text(0, 0)))
                   : vote_no(postgres::reason_of(written.error()));
}

wire::BranchAnswer put_off(std::string reason) {
    wire::BranchAnswer answer;
    answer.status = 503;
    answer.reason = std::move(reason);
    answer.retry_after = std::chrono::milliseconds{20};
    return answer;
}

wire::BranchAnswer malformed(const wire::WireError& error) {
    wire::BranchAnswer answer;
    answer.status = 400;
    answer.reason = error.pointer + " " + error.detail;
    return answer;
}

} // namespace

// Calls go out side by side; the fiber waits for all answers or the time-out.
class Replica::FiberOutbound final : public participant::Outbound {
public:
    FiberOutbound(ReplicaHost& host, std::shared_ptr<ClientProcess> process)
        : host_(host), process_(std::move(process)) {}

    std::vector<participant::OutboundResult>
    exchange(const std::vector<participant::OutboundCall>& calls,
             std::chrono::milliseconds timeout) override {
        struct Exchange {
            std::vector<participant::OutboundResult> replies;
            std::size_t open = 0;
            Fibers::Ticket ticket;
        };
        auto exchange = std::make_shared<Exchange>();
        exchange->replies.assign(calls.size(), std::unexpected(std::string("no answer")));
        exchange->open = calls.size();
        Fibers& fibers = host_.fibers();
        if (calls.empty() || process_->is_dead || fibers.is_draining()) {
            return exchange->replies;
        }
        exchange->ticket = fibers.ticket();
        for (std::size_t index = 0; index < calls.size(); ++index) {
            host_.ask(calls[index], [exchange, index, &fibers](participant::OutboundReply reply) {
                auto& own = exchange->replies[index];
                if (!own) {
                    own = std::move(reply);
                    if (--exchange->open == 0) {
                        fibers.wake(exchange->ticket);
                    }
                }
            });
        }
        static_cast<void>(fibers.wait(static_cast<Milliseconds>(timeout.count())));
        return exchange->replies; // a copy: late answers may still come
    }

private:
    ReplicaHost& host_;
    const std::shared_ptr<ClientProcess> process_;
};

Replica::Replica(ReplicaHost& host)
    : host_(host),
      resource_(misbehaving(open_resource(), host.bug(), host.timeline(), host.database())),
      outbound_(std::make_unique<FiberOutbound>(host, process_)),
      database_check_(*resource_, [this] { return now(); }),
      delivery_(*resource_, counters_, [this](const Alarm& alarm) { host_.alarm(alarm); }),
      recovery_(*resource_, delivery_, *outbound_, counters_, recovery_options(host.has_sale()),
                [this](const Alarm& alarm) { host_.alarm(alarm); }),
      places_(host.has_sale() ? 2 : 6, resource_->holds_locks()) {}

participant::Places::Time Replica::now() const {
    return participant::Places::Time(std::chrono::milliseconds(host_.timeline().now()));
}

std::shared_ptr<Resource> Replica::open_resource() {
    const PostgresOptions options =
        database_options(host_.timeline(), host_.has_sale(), host_.shares_commits());
    auto sessions = modelled_sessions(host_.database(), host_.fibers(), host_.timeline(),
                                      host_.observer(), process_);
    const auto first_phase = [this](postgres::Connection& session, const PrepareOrder& order) {
        const VoteCast vote = work(session, order.key, order.payload);
        return order.wants_result && vote.vote == Vote::yes ? with_receipt(session, order.key)
                                                            : vote;
    };
    if (host_.style() == BranchStyle::prepared) {
        return postgres::prepared_branches(options, std::move(sessions), first_phase);
    }
    const bool is_outside = host_.style() == BranchStyle::reserved_outside;
    const auto booking = [this](int factor) {
        return [this, factor](postgres::Connection& session, const PrepareOrder& order) {
            return second_phase(factor, session, order.key, order.payload);
        };
    };
    return postgres::reserved_branches(options, std::move(sessions),
                                       {.reserve = first_phase,
                                        .confirm = booking(is_outside ? 1 : 0),
                                        .release = booking(is_outside ? 0 : -1),
                                        .release_when_begun = is_outside,
                                        .now = [this] { return now(); }});
}

bool Replica::is_over() const {
    return process_->is_dead || host_.fibers().is_draining();
}

void Replica::stand_still() {
    while (host_.timeline().now() < process_->paused_until && !is_over()) {
        host_.fibers().sleep(process_->paused_until - host_.timeline().now());
    }
}

void Replica::pause(Milliseconds duration) {
    process_->paused_until = host_.timeline().now() + duration;
}

void Replica::crash() {
    process_->is_dead = true;
    host_.database().hang_up(*process_);
    for (const auto& [number, reset] : std::exchange(open_, {})) {
        reset();
    }
}

void Replica::run(std::function<std::function<void()>()> work, std::function<void()> when_it_dies) {
    const std::uint64_t number = ++last_request_;
    open_.emplace(number, std::move(when_it_dies));
    host_.fibers().start([self = shared_from_this(), number, work = std::move(work)] {
        self->stand_still();
        const std::function<void()> answer = work();
        self->stand_still();
        if (!self->is_over() && self->open_.erase(number) > 0) {
            answer();
        }
    });
}

// ---------------------------------------------------------------- requests

void Replica::serve(const core::ParticipantCall& call, std::function<void(core::CallResult)> answer,
                    std::string database) {
    const std::string body = wire::encode(calls::branch_request(call, host_.coordinators()));
    if (call.key.operation == core::Operation::commit_one_phase) {
        host_.commits_in_one_phase(call.key.xid.value());
    }
    run(
        [this, key = call.key, body, answer, epoch = call.epoch, database = std::move(database),
         before = host_.bound_to(call.key.xid.value())]() -> std::function<void()> {
            const auto refusal = database_check_.refusal_of(database);
            const wire::BranchAnswer told =
                refusal ? refusal->answer : deliver(key.xid.value(), key.branch.value(), body);
            if (told.vote && key.operation == core::Operation::prepare) {
                host_.obeyed(key.xid.value(), *told.vote, epoch, before);
            }
            if (told.vote) {
                host_.voted(key.xid.value(), *told.vote);
            }
            if (host_.has_sale() && told.vote == Vote::yes && host_.timeline().chance(50)) {
                return [key, answer] { answer({key, CallResult::Unknown{"the vote is lost"}}); };
            }
            return [key, told, answer, id = host_.database().id()] {
                transport::Response response;
                response.status = told.status;
                response.body = wire::encode(told);
                response.headers.add(wire::database_header, id);
                if (!wire::decode_answer(told.status, response.body)) {
                    throw Violation("an answer that the contract does not allow");
                }
                CallResult result{key, CallResult::NotKnown{}};
                result.answer = calls::answer_from(key.operation, response, &result.first_use);
                answer(std::move(result));
            };
        },
        [key = call.key, answer] { answer({key, CallResult::Unknown{"connection reset"}}); });
}

wire::BranchAnswer Replica::deliver(std::string_view xid, std::uint16_t branch,
                                    const std::string& body) {
    auto request = wire::decode_request(xid, branch, body);
    if (!request) {
        return malformed(request.error());
    }
    request->wants_result &= host_.has_library();
    request->is_step = host_.shares_commits() && host_.is_saga(request->xid); // a header says it
    const bool begins = request->operation == wire::Operation::prepare ||
                        request->operation == wire::Operation::commit_one_phase;
    if (begins && (places_.waiting() >= most_waiting ||
                   host_.observer().goes_wrong(Fault::participant_busy, 15))) {
        return put_off("all workers are busy");
    }
    const bool is_run_together = request->operation == wire::Operation::commit ||
                                 request->operation == wire::Operation::pre_commit;
    if (is_run_together && host_.timeline().chance(500)) {
        return run_in_batch(*request);
    }
    return begins ? work_in_a_place(std::move(*request)) : delivery_.run(std::move(*request));
}

// As Operations and Preparers do it.
wire::BranchAnswer Replica::work_in_a_place(wire::BranchRequest&& request) {
    const bool is_announced = announce(request);
    if (is_announced && host_.timeline().chance(30)) {
        return put_off("no worker was free in time");
    }
    const std::string xid = request.xid;
    wait_for_place(xid);
    if (is_over()) {
        return put_off("the process has ended");
    }
    wire::BranchAnswer answer = host_.shares_commits() && delivery_.may_share(request)
                                    ? run_in_group(std::move(request))
                                    : delivery_.run(std::move(request), is_announced);
    if (answer.vote == Vote::yes) {
        places_.note_prepared(xid);
    }
    places_.leave(now());
    hand_out_places();
    return answer;
}

// As Operations and StepGroup do it. The steps that arrive at about the same time are the batch.
wire::BranchAnswer Replica::run_in_group(wire::BranchRequest&& request) {
    const std::shared_ptr<store::BegunStep> step = delivery_.begin_step(std::move(request));
    if (step->end) {
        return delivery_.end_step(*step);
    }
    const std::shared_ptr<Group> group = open_group_ ? open_group_ : std::make_shared<Group>();
    group->steps.push_back(step);
    if (!std::exchange(open_group_, group)) {
        host_.fibers().sleep(host_.timeline().pick(60));
        open_group_.reset();
        stand_still();
        std::vector<store::BegunStep*> steps;
        for (const auto& one : group->steps) {
            steps.push_back(one.get());
        }
        static_cast<void>(delivery_.commit_together(steps));
        group->is_over = true;
    }
    while (!group->is_over && !is_over()) {
        host_.fibers().sleep(5);
    }
    return group->is_over ? delivery_.end_step(*step) : put_off("the process has ended");
}

void Replica::wait_for_place(const std::string& xid) {
    constexpr Milliseconds between_looks = 10;
    struct Turn {
        bool has_come = false;
        std::optional<Fibers::Ticket> sleeper;
    };
    const auto turn = std::make_shared<Turn>();
    places_.add(xid, [turn, &fibers = host_.fibers()] {
        turn->has_come = true;
        if (turn->sleeper) {
            fibers.wake(*turn->sleeper);
        }
    });
    for (hand_out_places(); !turn->has_come && !is_over(); hand_out_places()) {
        if (const auto due = places_.question_due(); due && *due <= now() && !is_asking_) {
            is_asking_ = true;
            const Blockers blockers = resource_->blockers();
            places_.hear(blockers, now());
            is_asking_ = false;
        } else {
            turn->sleeper = host_.fibers().ticket();
            host_.fibers().sleep(between_looks);
            turn->sleeper.reset();
        }
    }
    stand_still();
}

void Replica::hand_out_places() {
    while (places_.has_next()) {
        places_.next(now())();
    }
}

// As with the commits, or the pre-commits, of a batch: this one, beside the one before, of which
// mostly nothing is left to do.
wire::BranchAnswer Replica::run_in_batch(const wire::BranchRequest& request) {
    std::vector<wire::BranchRequest> batch{request};
    bool is_second = false;
    const auto latest = latest_.find(request.operation);
    if (latest != latest_.end() && host_.timeline().chance(200)) {
        is_second = host_.timeline().chance(500);
        batch.insert(is_second ? batch.begin() : batch.end(), latest->second);
    }
    latest_.insert_or_assign(request.operation, request);
    const auto answers = delivery_.run_all(batch);
    return answers[is_second ? 1 : 0];
}

// As for the prepares of a batch: this one, now and then with the one before, which may be over.
bool Replica::announce(const wire::BranchRequest& request) {
    if (request.operation != wire::Operation::prepare || !host_.timeline().chance(500)) {
        return false;
    }
    std::vector<wire::BranchRequest> batch{request};
    if (latest_prepare_ && host_.timeline().chance(200)) {
        batch.push_back(*latest_prepare_);
    }
    latest_prepare_ = request;
    return delivery_.announce(std::move(batch));
}

void Replica::serve(const PeerCall& call, PeerAnswer answer) {
    run(
        [this, call, answer = std::move(answer)]() -> std::function<void()> {
            return [answer, reply = answer_peer(call)] { answer(reply); };
        },
        [] {});
}

// As Participant::handle_async() does it, without its threads.
participant::OutboundReply Replica::answer_peer(const PeerCall& call) {
    using Kind = participant::BranchRoute::Kind;
    const auto route = participant::branch_route(call.target);
    if (!route || route->method != call.method || !route->key) {
        return {404, {}};
    }
    if (const auto refusal = database_check_.refusal_of(call.database)) {
        return {refusal->answer.status, wire::encode(refusal->answer)};
    }
    const std::string& xid = route->key->xid.value();
    const std::uint16_t branch = route->key->branch;
    if (route->kind == Kind::status) {
        const auto status = delivery_.status(*route->key, call.capability);
        return status ? participant::OutboundReply{200, wire::encode(*status)}
                      : participant::OutboundReply{status.error().status,
                                                   wire::encode(status.error())};
    }
    if (route->kind == Kind::operation) {
        const wire::BranchAnswer answer = deliver(xid, branch, call.body);
        return {answer.status, wire::encode(answer)};
    }
    const auto ballot = wire::decode_ballot_request(xid, branch, call.body);
    if (!ballot || ballot->value.has_value() != (route->kind == Kind::accept)) {
        return {400, {}};
    }
    const wire::BallotAnswer answer = delivery_.run(*ballot);
    return {answer.status, wire::encode(answer)};
}

// ---------------------------------------------------------------- the service

/// Steps of sagas also for what may have passed when they are run again.
std::optional<VoteCast> Replica::refuse(const BranchKey& key) {
    const bool is_step = host_.is_saga(std::string(key.xid.value()));
    if (!host_.observer().goes_wrong(Fault::participant_refusal, is_step ? 100 : 50)) {
        return std::nullopt;
    }
    if (is_step && host_.timeline().chance(500)) {
        return vote_no("retryable: declined");
    }
    // A service may write anything, and none of it may steer a saga.
    constexpr std::array reasons{
        "declined", "settled payments cannot be voided", "settled",
        "undone",   "the transaction was aborted",       "declined, not retryable: stolen card"};
    return vote_no(reasons.at(host_.timeline().now() % reasons.size()));
}

// Books an amount, from one account or from two. An undo books it back.
VoteCast Replica::work(postgres::Connection& session, const BranchKey& key,
                       std::string_view payload) {
    Timeline& timeline = host_.timeline();
    const std::int64_t amount = amount_to_book(key, payload);
    if (host_.has_sale()) {
        if (amount == slow_amount) {
            host_.fibers().sleep(200);
        }
        const std::uint64_t account = amount == hot_amount ? 0 : 1 + timeline.pick(1'000'000'000);
        const auto booked =
            session.run("UPDATE account SET amount = amount + " + std::to_string(amount) +
                        " WHERE id = " + std::to_string(account));
        return booked
                   ? vote_yes()
                   : vote_no(postgres::reason_of(booked.error().sqlstate, booked.error().message));
    }
    if (host_.shares_commits() && amount != 0 && timeline.chance(850)) {
        return queue_work(session, key, amount);
    }
    if (auto no = refuse(key)) {
        return *std::move(no);
    }
    if (amount == 0) {
        // A service that changes something and says that it did not: nothing of it may stay.
        if (timeline.chance(300)) {
            (void)session.run("UPDATE account SET amount = amount + 1 WHERE id = " +
                              std::to_string(timeline.pick(accounts)));
        }
        return vote_read_only();
    }
    if (host_.style() == BranchStyle::reserved_outside) {
        return second_phase(0, session, key, payload);
    }
    const std::int64_t second = timeline.chance(300) ? amount / 2 : 0;
    for (const std::int64_t part : {amount - second, second}) {
        if (part == 0) {
            continue;
        }
        const auto booked =
            session.run("UPDATE account SET amount = amount + " + std::to_string(part) +
                        " WHERE id = " + std::to_string(timeline.pick(accounts)));
        // A service that does not look at the result of its statement (P7).
        if (!booked && !host_.observer().goes_wrong(Fault::failure_ignored, 400)) {
            return vote_no(postgres::reason_of(booked.error().sqlstate, booked.error().message));
        }
        if (host_.observer().goes_wrong(Fault::participant_late, 20)) {
            host_.fibers().sleep(timeline.between(50, 2'500));
        }
    }
    VoteCast done = vote_yes();
    if (host_.has_library() && host_.style() == BranchStyle::prepared) {
        // Another one each time: it must be remembered.
        done.result = std::to_string(timeline.now());
    }
    return done;
}

// Books half of the amount by add(), and the rest by require(), which finds no row if it refuses.
VoteCast Replica::queue_work(postgres::Connection& session, const BranchKey& key,
                             std::int64_t amount) {
    const auto booking = [this](std::int64_t part) {
        return "UPDATE account SET amount = amount + " + std::to_string(part) +
               " WHERE id = " + std::to_string(host_.timeline().pick(20 * accounts));
    };
    const std::optional<VoteCast> no = refuse(key);
    session.queue({booking(amount / 2)}, std::nullopt);
    session.queue({booking(amount - amount / 2) + (no ? " AND false" : "")}, no ? no->reason : "");
    return vote_yes(std::to_string(host_.timeline().now()));
}

// Books the amount `factor` times. It may be slow, and may fail.
VoteCast Replica::second_phase(int factor, postgres::Connection& session, const BranchKey& key,
                               std::string_view payload) {
    Timeline& timeline = host_.timeline();
    if (host_.observer().goes_wrong(Fault::participant_late, 50)) {
        host_.fibers().sleep(timeline.between(50, 2'500));
    }
    const auto booked = session.run("UPDATE account SET amount = amount + " +
                                    std::to_string(factor * amount_to_book(key, payload)) +
                                    " WHERE id = " + std::to_string(timeline.pick(accounts)));
    return booked ? vote_yes()
                  : vote_no(postgres::reason_of(booked.error().sqlstate, booked.error().message));
}

void Replica::start() {
    host_.fibers().start([self = shared_from_this()] { self->recover(); });
}

void Replica::recover() {
    host_.fibers().sleep(host_.timeline().pick(600));
    for (std::uint64_t look = 1; !is_over(); ++look) {
        stand_still();
        static_cast<void>(recovery_.look());
        if (look % looks_between_forgetting == 0) {
            static_cast<void>(resource_->forget_finished());
        }
        host_.fibers().sleep(host_.timeline().between(300, 600));
    }
}

} // namespace concordat::simulation
