// A group of steps takes two round trips:
//
//     BEGIN
//     SET LOCAL …                       -- short time limits
//     INSERT INTO concordat_outcome …   -- the claims, results and uses of all steps
//     …                                 -- the statements of each step, one step after the other
//     SELECT …                          -- whether their examinations still hold
//
//     COMMIT                            -- by Connection::end(), which need not renew the session
//
// A group only ever commits. If anything else happens to a step, the group is rolled back, and the
// step goes alone through FirstPhase. So refusals, errors and repeated calls have one code path.

#include "participant-sdk/src/postgres/protocol/shared_steps.hpp"

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
#include <utility>

namespace concordat::postgres {

struct SharedSteps::Step final : store::BegunStep {
    using BegunStep::BegunStep;

    Worked worked = vote_yes();
    Queue queue;
    std::vector<Rows> answers;     ///< to the queue, in the group's latest attempt
    bool may_be_committed = false; ///< a COMMIT was sent for it
};

struct SharedSteps::Group {
    std::vector<Step*> steps;                         ///< that are still in it
    std::chrono::steady_clock::duration time_taken{}; ///< by the statements of all attempts
    bool has_met_limit = false;
    std::size_t committed = 0;
};

namespace {

using namespace std::chrono_literals;

// A step with more statements gains little, and would delay the others.
constexpr std::size_t most_statements = 16;
// The first attempt finds all refusals. Each error, and a change of a table, costs a further one.
constexpr int most_attempts = 3;

// A group locks its rows in the order of arrival, so two groups can deadlock where single steps
// never would. The limits end that long before the server would choose a victim.
// The last one frees the rows if this process freezes between the two round trips.
Commands opening_with(Command claims) {
    return {{"BEGIN"},
            {"SET LOCAL lock_timeout = 20"},
            {"SET LOCAL statement_timeout = 50"},
            {"SET LOCAL idle_in_transaction_session_timeout = 1000"},
            std::move(claims)};
}

// Statements that take so long are faster side by side.
constexpr auto slow = 100ms;

// As claim(), it violates a constraint if a step is known or at work.
constexpr const char* sql_claim_all =
    "WITH step (xid, branch, gid, result, first_use) AS (SELECT unnest((SELECT $1::text[])), "
    "unnest((SELECT $2::integer[])), unnest((SELECT $3::text[])), unnest((SELECT $4::text[])), "
    "unnest((SELECT $5::text[]))), used AS (INSERT INTO concordat_use (xid, branch, first_use) "
    "SELECT xid, branch, first_use FROM step WHERE first_use <> '') "
    "INSERT INTO concordat_outcome (xid, branch, outcome, reason) SELECT xid, branch, CASE WHEN "
    "pg_try_advisory_xact_lock(hashtextextended(gid, 0)) THEN 'committed' END, result FROM step";

/// The answers to the checks of Connection::examine(), by their texts and values.
using Checks = std::map<std::pair<std::string, Values>, Rows>;

bool add_checks(Connection& connection, const Queue& queue, Checks& checks) {
    bool may_share = true;
    for (const Queued& one : queue) {
        if (auto check = connection.examine(one.command)) {
            checks.try_emplace({std::move(check->sql), std::move(check->values)});
        } else {
            may_share = false;
        }
    }
    return may_share;
}

} // namespace

std::unique_ptr<store::BegunStep> SharedSteps::begin_step(PrepareOrder order) {
    auto step = std::make_unique<Step>(std::move(order));
    // Before a second run of the handler, the first may have committed.
    bool may_wait = step->order.key.branch < wire::first_undo_branch;
    bool waits = false;
    const auto work = [&](Connection& connection, const PrepareOrder& its) {
        Worked worked = work_(connection, its);
        // Work that has ignored a broken connection may have sent nothing, but is not all queued.
        if (!std::exchange(may_wait, false) || worked.vote.vote != Vote::yes ||
            !connection.is_usable()) {
            return worked;
        }
        auto queue = connection.take_queue(most_statements);
        if (!queue) {
            return worked;
        }
        waits = true;
        step->queue = std::move(*queue);
        step->worked = std::exchange(worked, vote_no("later: in a group"));
        step->worked.vote.result = store::result_to_keep(its, step->worked.vote);
        worked.later = later("in a group"); // so FirstPhase records nothing
        return worked;
    };
    if (auto end = first_phase_.commit_one_phase(step->order, work); !waits) {
        step->end = std::move(end);
    }
    return step;
}

void SharedSteps::commit_alone(store::BegunStep& begun) {
    auto& step = static_cast<Step&>(begun);
    const auto queue_again = [&step](Connection& connection, const PrepareOrder& /*order*/) {
        for (const Queued& one : step.queue) {
            connection.queue(one.command, one.refusal);
        }
        return step.worked;
    };
    auto end = first_phase_.commit_one_phase(step.order, queue_again);
    if (step.may_be_committed && !end && end.error().kind == NotDone::Kind::later) {
        end.error().kind = NotDone::Kind::unknown; // "later" would say that nothing is done
    }
    step.end = std::move(end);
}

std::chrono::milliseconds SharedSteps::commit_together(std::span<store::BegunStep* const> steps) {
    Group group;
    for (store::BegunStep* step : steps) {
        group.steps.push_back(static_cast<Step*>(step));
    }
    if (const auto lease = store_.connect_for_work()) {
        // Only here does the session prepare the statements. It needs no retry of its own.
        std::ignore = (*lease)->with_retry([&] {
            for (int left = most_attempts; left > 0 && try_together(**lease, group);) {
                left = (*lease)->reset() ? left - 1 : 0;
            }
            return SqlDone();
        });
    }
    // Groups that do not pay may take a fiftieth of the time.
    const bool has_paid =
        !group.has_met_limit && group.time_taken < slow && 2 * group.committed >= steps.size();
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(50 * group.time_taken);
    return has_paid ? 0ms : std::clamp(pause, 100ms, 5000ms);
}

Command SharedSteps::claim_all(const Group& group) const {
    std::vector<Values> rows;
    for (const Step* step : group.steps) {
        const PrepareOrder& order = step->order;
        rows.push_back(
            name_of_branch(order.key, {store_.gid(order.key), readable(step->worked.vote.result),
                                       order.context.use}));
    }
    return {sql_claim_all, arrays_of(rows)};
}

// Returns true if the steps that are left deserve another attempt.
bool SharedSteps::try_together(Connection& connection, Group& group) {
    Checks checks;
    std::erase_if(group.steps,
                  [&](const Step* step) { return !add_checks(connection, step->queue, checks); });
    if (group.steps.size() < 2) {
        return false;
    }
    connection.begin(opening_with(claim_all(group)));
    for (Step* step : group.steps) {
        step->answers = std::vector<Rows>(step->queue.size());
        for (std::size_t at = 0; at < step->queue.size(); ++at) {
            // Without its refusal, a require() does not stop the statements behind it.
            connection.queue(into(step->answers[at], step->queue[at].command), std::nullopt);
        }
    }
    Commands checking;
    for (auto& [check, answer] : checks) {
        checking.push_back(into(answer, {check.first, check.second}));
    }
    const auto began = std::chrono::steady_clock::now();
    const SqlDone sent = connection.execute(std::move(checking));
    group.time_taken += std::chrono::steady_clock::now() - began;

    group.has_met_limit = !sent && (sent.error().sqlstate == sqlstate::lock_not_available ||
                                    sent.error().sqlstate == sqlstate::query_canceled);
    if (group.has_met_limit || (!sent && sent.error().source == SqlError::Source::opening)) {
        return false;
    }
    bool has_stopped = false; // the first statement without an answer is the one that has failed
    const auto has_failed = [&has_stopped](const Step* step) {
        bool is_refused = false;
        for (std::size_t at = 0; at < step->queue.size() && !has_stopped; ++at) {
            has_stopped = step->answers[at].tag().empty();
            is_refused |=
                has_stopped || (step->queue[at].refusal && step->answers[at].affected() == 0);
        }
        return is_refused;
    };
    std::vector<Step*> left;
    std::ranges::remove_copy_if(group.steps, std::back_inserter(left), has_failed);
    if (std::exchange(group.steps, left).size() > left.size() || !sent) {
        return true;
    }
    if (!std::ranges::all_of(checks, [](const auto& one) { return one.second.is_true(0, 0); })) {
        connection.forget_examinations();
        return true;
    }
    commit(connection, group);
    return false;
}

void SharedSteps::commit(Connection& connection, Group& group) {
    for (Step* step : group.steps) {
        step->may_be_committed = true;
    }
    if (!connection.end({.is_examined = true}).has_value()) {
        return;
    }
    group.committed = group.steps.size();
    for (Step* step : group.steps) {
        step->end = OnePhaseResult{
            Outcome::committed, {}, std::move(step->worked.vote.result), step->order.context.use};
        step->has_shared = true;
        after_commit_(connection);
        if (!step->worked.hooks.empty()) {
            hooks_.keep(step->order.key, std::move(step->worked.hooks));
            hooks_.ended(step->order.key, Outcome::committed);
        }
    }
}

} // namespace concordat::postgres
