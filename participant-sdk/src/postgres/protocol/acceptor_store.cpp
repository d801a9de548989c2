// BranchStore: what the database says of a branch, and changes of its acceptor that rest on it.

#include "participant-sdk/base/failpoint/acceptor_kinds.hpp"
#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/branch_context.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace concordat::postgres {

namespace {

bool has_row_of(const Rows& rows, const BranchKey& key) {
    for (std::size_t row = 0; row < rows.size(); ++row) {
        if (rows.text(row, 0) == key.xid.value() && rows.number(row, 1) == key.branch) {
            return true;
        }
    }
    return false;
}

Command update_acceptor(const BranchKey& key, const AcceptorState& after) {
    Command command{
        "UPDATE concordat_branch SET (promised_round, promised_proposer) = "
        "($1::bigint, $2::integer), "
        "(accepted_round, accepted_proposer, accepted_value) = ($3::bigint, $4::integer, $5::text) "
        "WHERE (xid, branch) = ($6::text, $7::integer)",
        {std::to_string(after.promised.round), std::to_string(after.promised.proposer)}};
    command.values.resize(5);
    if (after.accepted) {
        command.values[2] = std::to_string(after.accepted->round);
        command.values[3] = std::to_string(after.accepted->proposer);
        command.values[4] = std::string(name_of(after.accepted_value));
    }
    std::ranges::move(name_of_branch(key), std::back_inserter(command.values));
    return command;
}

AcceptorState acceptor_of(const Rows& row, const BranchFacts& known) {
    AcceptorState state;
    state.state = known.outcome    ? (*known.outcome == Outcome::committed ? BranchState::committed
                                                                           : BranchState::aborted)
                  : known.prepared ? BranchState::prepared
                                   : BranchState::unknown;
    state.reason = known.reason;
    state.result = known.result;
    state.use = known.first_use().use;
    if (const auto context = store::decode_context(row.text(0, 0))) {
        state.capability = context->capability;
    }
    const auto ballot = [&row](int column) {
        return Ballot{static_cast<std::uint32_t>(row.number(0, column)),
                      static_cast<std::uint16_t>(row.number(0, column + 1))};
    };
    state.promised = ballot(1);
    if (!row.is_null(0, 3)) {
        state.accepted = ballot(3);
        state.accepted_value = outcome_of(row.text(0, 5));
    }
    return state;
}

} // namespace

Command read_outcome(const BranchKey& key) {
    return {"SELECT outcome, reason FROM concordat_outcome "
            "WHERE (xid, branch) = ($1::text, $2::integer)",
            name_of_branch(key)};
}

// Prepared first, outcome second and on a later snapshot: a branch that is committed between the
// two is seen twice rather than not at all.
Commands BranchStore::look(const BranchKey& key, Looked& looked) const {
    Command prepared{"SELECT EXISTS (SELECT FROM pg_prepared_xacts WHERE gid = $1::text "
                     "AND database = current_database())",
                     {gid(key)}};
    if (style_ == Style::reservation) {
        prepared = {"SELECT EXISTS (SELECT FROM concordat_branch WHERE "
                    "(xid, branch) = ($1::text, $2::integer) AND reserved AND NOT "
                    "starts_with(coalesce(payload, ''), $3::text))",
                    name_of_branch(key)};
        prepared.values.emplace_back(begun_mark);
    }
    return {into(looked.prepared, std::move(prepared)), into(looked.outcome, read_outcome(key)),
            into(looked.use, read_use(key))};
}

BranchFacts Looked::facts() const {
    BranchFacts facts = facts_of(outcome);
    facts.prepared = !facts.outcome && prepared.is_true(0, 0);
    if (use.size() == 1) {
        facts.use = use.text(0, 0);
    }
    return facts;
}

std::expected<BranchFacts, SqlError> BranchStore::facts(Connection& connection,
                                                        const BranchKey& key) const {
    Looked looked;
    Commands commands = look(key, looked);
    commands.push_back(touch(key));
    const auto answer = connection.execute(commands);
    if (!answer) {
        return std::unexpected(answer.error());
    }
    return looked.facts();
}

std::expected<AcceptorState, NotDone>
BranchStore::change_acceptor(const BranchKey& key, const Resource::AcceptorRule& rule) {
    auto lease = connect();
    if (!lease) {
        return std::unexpected(nothing_done(lease.error()));
    }
    Connection& connection = **lease;
    Rows row;
    Rows locked;
    Looked looked;
    // The row lock orders concurrent rules; the advisory lock tells whether the branch is free.
    Commands commands{
        {"BEGIN"},
        into(row,
             {"SELECT context, promised_round, promised_proposer, accepted_round, "
              "accepted_proposer, "
              "accepted_value FROM concordat_branch WHERE (xid, branch) = ($1::text, $2::integer) "
              "FOR UPDATE",
              name_of_branch(key)}),
        into(locked,
             {"SELECT pg_try_advisory_xact_lock(hashtextextended($1::text, 0))", {gid(key)}})};
    append(commands, look(key, looked));
    auto read = connection.execute(commands);
    if (read && row.size() == 0) { // not prepared yet, or never
        commands.front() = {"INSERT INTO concordat_branch (xid, branch) "
                            "VALUES ($1::text, $2::integer) ON CONFLICT DO NOTHING",
                            name_of_branch(key)};
        read = connection.execute(commands);
    }
    if (!read) {
        return std::unexpected(nothing_done(read.error()));
    }
    if (row.size() != 1) { // between the two statements forget_finished() took it away
        return std::unexpected(later("the branch has just been forgotten"));
    }
    const BranchFacts known = looked.facts();
    const bool is_free = locked.is_true(0, 0);
    if (!is_free && !known.outcome && !known.prepared) {
        return std::unexpected(later("the branch is being worked on"));
    }
    if (known.prepared && store::is_one_phase(row.text(0, 0))) {
        NotDone unconfirmed = later("the branch waits for its confirmation");
        unconfirmed.outcome = Outcome::committed;
        return std::unexpected(std::move(unconfirmed));
    }
    AcceptorState state = acceptor_of(row, known);
    const AcceptorState wanted = rule(state);
    // Its row lock is in the WAL, so that the commit waits behind what was read: see touch().
    if (wanted == state) {
        if (const auto ended = connection.run("COMMIT"); !ended) {
            return std::unexpected(nothing_done(ended.error()));
        }
        return state;
    }
    // Peers would take a tombstone for the outcome of a transaction that may commit.
    if (known.is_read_only && wanted.state != state.state) {
        return std::unexpected(refused("the branch has voted read-only", std::nullopt));
    }
    auto stored = store_acceptor(connection, key, state, wanted);
    if (!stored) {
        return std::unexpected(not_done(stored.error(), NotDone::Kind::unknown));
    }
    return *stored;
}

// Rows are changed in the order of their ctid, so two calls for the same branches cannot deadlock.
// Who has promised or accepted while this one waits for the row is seen then. An error, or a row
// that is not changed, is looked into by change_acceptor().
std::vector<bool> BranchStore::accept_first(std::span<const BranchKey> keys) {
    std::vector<bool> accepted(keys.size());
    if (style_ == Style::reservation) {
        return accepted;
    }
    auto lease = connect();
    if (!lease) {
        return accepted;
    }
    std::string xids;
    std::string branches;
    std::string gids;
    for (const BranchKey& key : keys) {
        add_element(xids, key.xid.value());
        add_element(branches, std::to_string(key.branch));
        add_element(gids, gid(key));
    }
    Values columns{xids + '}', branches + '}', gids + '}'};
    Rows changed;
    const Commands commands{
        {"BEGIN"},
        {"SET LOCAL enable_seqscan = off"}, // the plan may be made while the table is small
        {"UPDATE concordat_branch SET (accepted_round, accepted_proposer, accepted_value) = "
         "(0, 0, 'committed') WHERE ctid = ANY (ARRAY(SELECT (SELECT b.ctid "
         "FROM concordat_branch b WHERE (b.xid, b.branch) = (k.xid, k.branch)) "
         "FROM unnest($1::text[], $2::integer[], $3::text[]) k (xid, branch, gid) WHERE k.gid IN "
         "(SELECT gid FROM pg_prepared_xacts WHERE database = current_database()))) "
         "AND accepted_round IS NULL AND (promised_round, promised_proposer) = (0, 0) "
         "RETURNING xid, branch",
         std::move(columns), &changed},
        {"COMMIT"}};
    CONCORDAT_FAILPOINT("acceptor.*.before", name_of(vocabulary::Operation::pre_commit));
    const auto done = (*lease)->execute(commands);
    CONCORDAT_FAILPOINT("acceptor.*.after", name_of(vocabulary::Operation::pre_commit));
    for (std::size_t at = 0; done && at < keys.size(); ++at) {
        accepted[at] = has_row_of(changed, keys[at]);
    }
    return accepted;
}

std::expected<AcceptorState, SqlError>
BranchStore::store_acceptor(Connection& connection, const BranchKey& key,
                            const AcceptorState& before, const AcceptorState& after) const {
    Commands commands{update_acceptor(key, after)};
    if (before.state == BranchState::unknown && after.state == BranchState::aborted) {
        Command refusal{"INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
                        "VALUES ($1::text, $2::integer, 'aborted', $3::text)",
                        name_of_branch(key)};
        refusal.values.emplace_back(
            readable(after.reason.empty() ? "refused before it was prepared" : after.reason));
        commands.push_back(std::move(refusal));
    }
    commands.push_back({"COMMIT"});
    CONCORDAT_FAILPOINT("acceptor.*.before", failpoint::kind_of_step(before, after));
    const auto done = connection.execute(commands);
    CONCORDAT_FAILPOINT("acceptor.*.after", failpoint::kind_of_step(before, after));
    if (!done) {
        return std::unexpected(done.error());
    }
    return after;
}

} // namespace concordat::postgres
