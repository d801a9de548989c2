// What each statement does, and what the server answers.

#include "tests/simulation/modelled_answers.hpp"
#include "tests/simulation/modelled_postgres.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

using postgres::Rows;
using Cell = Rows::Cell;

constexpr std::int64_t day = 86'400'000;
constexpr std::int64_t outcomes_live = 30 * day;

} // namespace

ModelledPostgres::OneResult ModelledPostgres::execute(Backend& backend,
                                                      const Statement& statement) {
    switch (statement.shape) {
    case Shape::begin:
    case Shape::begin_repeatable_read:
    case Shape::begin_serializable:
    case Shape::commit:
    case Shape::commit_and_chain:
    case Shape::rollback:
    case Shape::prepare_transaction:
    case Shape::commit_prepared:
    case Shape::rollback_prepared:
    case Shape::set_asynchronous:
        return execute_ending(backend, statement);
    default:
        break;
    }
    if (!backend.transaction) {
        begin(backend, TransactionIsolation::read_committed, true);
    }
    Transaction& transaction = *backend.transaction;
    if (statement.shape == Shape::rollback_to_savepoint) {
        if (transaction.is_implicit) { // for example after a failed COMMIT
            return failed("25P01", "ROLLBACK TO SAVEPOINT can only be used in transaction blocks");
        }
        roll_back_to_savepoint(transaction);
        return tagged("ROLLBACK");
    }
    if (transaction.has_failed) {
        return failed("25P02", "current transaction is aborted, commands ignored until end of "
                               "transaction block");
    }
    if (transaction.isolation != TransactionIsolation::read_committed && !transaction.snapshot) {
        transaction.snapshot = last_change_;
    }
    return execute_branch(backend, statement);
}

ModelledPostgres::OneResult ModelledPostgres::execute_ending(Backend& backend,
                                                             const Statement& statement) {
    switch (statement.shape) {
    case Shape::begin:
        begin(backend, TransactionIsolation::read_committed, false);
        return tagged("BEGIN");
    case Shape::begin_repeatable_read:
        begin(backend, TransactionIsolation::repeatable_read, false);
        return tagged("BEGIN");
    case Shape::begin_serializable:
        begin(backend, TransactionIsolation::serializable, false);
        return tagged("BEGIN");
    case Shape::commit:
        return commit(backend);
    case Shape::commit_and_chain: {
        const auto isolation = backend.transaction->isolation;
        auto done = commit(backend);
        if (done && done->tag() == "COMMIT") {
            begin(backend, isolation, false);
        }
        return done;
    }
    case Shape::prepare_transaction:
        return prepare(backend, statement.text(0));
    case Shape::commit_prepared:
    case Shape::rollback_prepared:
        return finish_prepared(backend, statement.text(0),
                               statement.shape == Shape::commit_prepared);
    case Shape::set_asynchronous:
        backend.is_synchronous = false;
        if (backend.transaction) {
            backend.transaction->is_synchronous = false;
        }
        return tagged("SET");
    default:
        roll_back(backend);
        return tagged("ROLLBACK");
    }
}

ModelledPostgres::OneResult ModelledPostgres::execute_branch(Backend& backend,
                                                             const Statement& statement) {
    Transaction& transaction = *backend.transaction;
    switch (statement.shape) {
    case Shape::set_up:
        return tagged("SET");
    case Shape::savepoint:
        transaction.writes_at_savepoint = transaction.writes;
        transaction.locks_at_savepoint = transaction.locks.size();
        return tagged("SAVEPOINT");
    case Shape::read_problem:
        return one_row({std::to_string(most_prepared_), std::nullopt, "t", "service", "off", {}});
    case Shape::set_local_asynchronous:
        transaction.is_synchronous = false;
        return tagged("SET");
    case Shape::set_local_lock_timeout:
        transaction.lock_timeout = static_cast<Milliseconds>(statement.number(0));
        return tagged("SET");
    case Shape::lock_branch:
        if (auto error = acquire(backend, 'L' + statement.text(0))) {
            return std::unexpected(std::move(*error));
        }
        return one_row({""});
    case Shape::try_lock_branch:
        return truth(try_acquire(transaction, 'L' + statement.text(0)));
    case Shape::upsert_branch:
        return upsert_branch(backend, statement);
    case Shape::insert_asynchronously:
    case Shape::insert_new_branch: {
        transaction.is_synchronous = false;
        backend.is_synchronous &= statement.shape == Shape::insert_new_branch;
        BranchRow row;
        row.epoch = statement.number(2);
        row.context = statement.values[3];
        row.payload = statement.values[4];
        row.created_at = clock();
        return insert(backend, row_name('b', statement.text(0), statement.text(1)), row,
                      OnConflict::error);
    }
    case Shape::insert_new_branches:
        return insert_new_branches(backend, statement);
    case Shape::insert_branch: {
        BranchRow row;
        row.created_at = clock();
        return insert(backend, row_name('b', statement.text(0), statement.text(1)), row,
                      OnConflict::nothing);
    }
    case Shape::touch_branch:
        return touch_branch(backend, statement);
    case Shape::read_acceptor:
        return read_acceptor(backend, statement);
    case Shape::update_acceptor:
    case Shape::update_acceptor_unset:
        return update_acceptor(backend, statement);
    case Shape::accept_first:
        return accept_first(backend, statement);
    case Shape::is_prepared:
    case Shape::list_prepared:
    case Shape::list_blockers:
        return read_prepared(statement);
    case Shape::record_alarm:
        return tagged("INSERT 0 1"); // nobody reads it here
    case Shape::book_nothing:
        return tagged("UPDATE 0");
    case Shape::book:
        return book(backend, statement);
    default:
        return execute_reservation(backend, statement);
    }
}

ModelledPostgres::OneResult ModelledPostgres::insert_new_branches(Backend& backend,
                                                                  const Statement& statement) {
    std::vector<std::vector<std::string>> columns;
    for (std::size_t column = 0; column < statement.values.size(); ++column) {
        columns.push_back(elements_of(statement.text(column)));
    }
    const std::size_t count = columns.front().size();
    for (std::size_t at = 0; at < count; ++at) {
        BranchRow row;
        row.epoch = std::stoll(columns[2].at(at));
        row.context = columns[3].at(at);
        row.payload = columns[4].at(at);
        row.created_at = clock();
        auto done = insert(backend, row_name('b', columns[0][at], columns[1].at(at)),
                           std::move(row), OnConflict::error);
        if (!done) {
            return done;
        }
    }
    return tagged("INSERT 0 " + std::to_string(count));
}

ModelledPostgres::OneResult ModelledPostgres::execute_outcome(Backend& backend,
                                                              const Statement& statement) {
    const std::size_t key = statement.shape == Shape::keep_result ? 1 : 0;
    const RowName name = row_name('o', statement.text(key), statement.text(key + 1));
    switch (statement.shape) {
    case Shape::claim_remembered:
    case Shape::claim_new:
        if ((statement.shape == Shape::claim_remembered &&
             visible(*backend.transaction, 'b' + name.substr(1)) == nullptr) ||
            !try_acquire(*backend.transaction, 'L' + statement.text(statement.values.size() - 1))) {
            return failed("23502", "null value in column \"outcome\" violates not-null constraint");
        }
        return insert(backend, name, OutcomeRow{"committed", {}, clock()}, OnConflict::error);
    case Shape::claim:
        if (!try_acquire(*backend.transaction, 'L' + statement.text(2))) {
            return tagged("INSERT 0 0");
        }
        [[fallthrough]];
    case Shape::claim_unlocked:
        return insert(backend, name, OutcomeRow{"committed", {}, clock()}, OnConflict::nothing);
    case Shape::insert_tombstone:
        return insert(backend, name, OutcomeRow{"aborted", statement.text(2), clock()},
                      OnConflict::nothing);
    case Shape::insert_refusal:
        return insert(backend, name, OutcomeRow{"aborted", statement.text(2), clock()},
                      OnConflict::error);
    case Shape::insert_outcome:
        return insert(backend, name,
                      OutcomeRow{statement.text(2),
                                 statement.values.size() > 3 ? statement.text(3) : "", clock()},
                      OnConflict::error);
    case Shape::delete_outcome:
    case Shape::keep_read_only:
    case Shape::keep_undone:
    case Shape::keep_result:
        return change_outcome(backend, name, statement);
    default:
        return read_outcome(backend, statement);
    }
}

// ON CONFLICT waits for a transaction that is inserting the same key, and for nobody else.
ModelledPostgres::OneResult ModelledPostgres::insert(Backend& backend, const RowName& name, Row row,
                                                     OnConflict on_conflict) {
    Transaction& transaction = *backend.transaction;
    for (const bool is_locked : {false, true}) {
        if (is_locked) {
            if (auto error = acquire(backend, name)) {
                return std::unexpected(std::move(*error));
            }
        }
        if (visible(transaction, name) == nullptr) {
            continue;
        }
        if (on_conflict == OnConflict::error) {
            return failed("23505", "duplicate key value violates unique constraint");
        }
        if (changed_since_snapshot(transaction, name)) {
            return not_serializable();
        }
        return tagged("INSERT 0 0");
    }
    transaction.writes[name] = std::move(row);
    return tagged("INSERT 0 1");
}

ModelledPostgres::OneResult ModelledPostgres::change_outcome(Backend& backend, const RowName& name,
                                                             const Statement& statement) {
    const bool keep = statement.shape != Shape::delete_outcome;
    const std::string command = keep ? "UPDATE " : "DELETE ";
    Transaction& transaction = *backend.transaction;
    if (visible(transaction, name) == nullptr) {
        return tagged(command + '0');
    }
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    if (changed_since_snapshot(transaction, name)) {
        return not_serializable();
    }
    const Row* found = visible(transaction, name);
    if (found == nullptr) {
        return tagged(command + '0');
    }
    std::optional<Row> changed;
    if (keep) {
        changed = *found;
        auto& row = std::get<OutcomeRow>(*changed);
        if (statement.shape == Shape::keep_result) {
            row.reason = statement.text(0);
        } else if (statement.shape == Shape::keep_read_only) {
            row.outcome = "read_only";
        } else if (row.outcome == "committed") {
            row = {"aborted", "undone", row.decided_at};
        } else {
            return tagged(command + '0');
        }
    }
    transaction.writes[name] = std::move(changed);
    return tagged(command + '1');
}

ModelledPostgres::OneResult ModelledPostgres::read_outcome(const Backend& backend,
                                                           const Statement& statement) const {
    const Row* found =
        visible(*backend.transaction, row_name('o', statement.text(0), statement.text(1)));
    if (found == nullptr) {
        return tagged("SELECT 0");
    }
    const auto& row = std::get<OutcomeRow>(*found);
    return one_row({row.outcome, row.reason});
}

ModelledPostgres::OneResult ModelledPostgres::upsert_branch(Backend& backend,
                                                            const Statement& statement) {
    const RowName name = row_name('b', statement.text(0), statement.text(1));
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    BranchRow row;
    row.created_at = clock();
    if (const Row* known = visible(*backend.transaction, name)) {
        row = std::get<BranchRow>(*known);
    }
    const Cell& payload = statement.values[4];
    const bool is_same_work = !row.payload || !payload || *row.payload == *payload;
    if (!row.context || (statement.number(2) > row.epoch && is_same_work)) {
        row.context = statement.values[3];
    }
    row.epoch = std::max(row.epoch, statement.number(2));
    if (!row.payload) {
        row.payload = payload;
    }
    std::vector<Cell> returned{std::to_string(row.epoch), row.payload};
    backend.transaction->writes[name] = std::move(row);
    return one_row(std::move(returned), "INSERT 0 1");
}

ModelledPostgres::OneResult ModelledPostgres::touch_branch(Backend& backend,
                                                           const Statement& statement) {
    const RowName name = row_name('b', statement.text(0), statement.text(1));
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    BranchRow row;
    row.created_at = clock();
    if (const Row* known = visible(*backend.transaction, name)) {
        row = std::get<BranchRow>(*known);
    }
    backend.transaction->writes[name] = std::move(row);
    return tagged("INSERT 0 1");
}

ModelledPostgres::OneResult ModelledPostgres::read_acceptor(Backend& backend,
                                                            const Statement& statement) {
    const RowName name = row_name('b', statement.text(0), statement.text(1));
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    const Row* found = visible(*backend.transaction, name);
    if (found == nullptr) {
        return tagged("SELECT 0");
    }
    const auto& row = std::get<BranchRow>(*found);
    std::vector<Cell> cells{row.context, row.promised_round, row.promised_proposer};
    if (row.accepted) {
        cells.insert(cells.end(),
                     {row.accepted->round, row.accepted->proposer, row.accepted->value});
    } else {
        cells.resize(6);
    }
    return one_row(std::move(cells));
}

ModelledPostgres::OneResult ModelledPostgres::update_acceptor(Backend& backend,
                                                              const Statement& statement) {
    const std::size_t key = statement.values.size() - 2;
    const RowName name = row_name('b', statement.text(key), statement.text(key + 1));
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    const Row* found = visible(*backend.transaction, name);
    if (found == nullptr) {
        return tagged("UPDATE 0");
    }
    BranchRow row = std::get<BranchRow>(*found);
    row.promised_round = statement.text(0);
    row.promised_proposer = statement.text(1);
    row.accepted.reset();
    if (statement.shape == Shape::update_acceptor) {
        row.accepted = {statement.text(2), statement.text(3), statement.text(4)};
    }
    backend.transaction->writes[name] = std::move(row);
    return tagged("UPDATE 1");
}

// Who is prepared is read before the row is waited for.
ModelledPostgres::OneResult ModelledPostgres::accept_first(Backend& backend,
                                                           const Statement& statement) {
    const auto xids = elements_of(statement.text(0));
    const auto branches = elements_of(statement.text(1));
    const auto gids = elements_of(statement.text(2));
    std::map<RowName, std::size_t> chosen; // all are chosen before the first one is locked
    for (std::size_t at = 0; at < xids.size(); ++at) {
        const RowName name = row_name('b', xids[at], branches.at(at));
        if (prepared_.contains(gids.at(at)) && visible(*backend.transaction, name) != nullptr) {
            chosen.emplace(name, at);
        }
    }
    Rows::Table changed;
    for (const auto& [name, at] : chosen) {
        if (auto error = acquire(backend, name)) {
            return std::unexpected(std::move(*error));
        }
        const Row* found = visible(*backend.transaction, name);
        if (found == nullptr) {
            continue;
        }
        BranchRow row = std::get<BranchRow>(*found);
        if (!row.accepted && row.promised_round == "0" && row.promised_proposer == "0") {
            row.accepted = {"0", "0", "committed"};
            backend.transaction->writes[name] = std::move(row);
            changed.push_back({xids[at], branches[at]});
        }
    }
    const std::string tag = "UPDATE " + std::to_string(changed.size());
    return Rows(std::move(changed), tag);
}

std::vector<std::string> ModelledPostgres::blocking_gids() const {
    std::vector<std::string> gids;
    for (const auto& [gid, one] : prepared_) {
        const std::uint64_t holder = one.transaction->number;
        if (std::ranges::any_of(backends_, [holder](const BackendPtr& backend) {
                return backend->waits_for == holder;
            })) {
            gids.push_back(gid);
        }
    }
    return gids;
}

ModelledPostgres::OneResult ModelledPostgres::read_prepared(const Statement& statement) const {
    if (statement.shape == Shape::is_prepared) {
        return truth(prepared_.contains(statement.text(0)));
    }
    if (statement.shape == Shape::list_prepared) {
        return list_prepared(statement);
    }
    Rows::Table table;
    for (std::string& gid : blocking_gids()) {
        table.push_back({std::move(gid)});
    }
    const std::string tag = "SELECT " + std::to_string(table.size());
    return Rows(std::move(table), tag);
}

ModelledPostgres::OneResult ModelledPostgres::list_prepared(const Statement& statement) const {
    const std::string& prefix = statement.text(2);
    const std::int64_t now = clock();
    const std::int64_t newest = now - statement.number(3);
    std::vector<std::pair<std::int64_t, std::string>> found;
    for (const auto& [gid, one] : prepared_) {
        if (gid.starts_with(prefix) && one.prepared_at <= newest) {
            found.emplace_back(one.prepared_at, gid);
        }
    }
    std::ranges::sort(found);
    found.resize(std::min(found.size(), static_cast<std::size_t>(statement.number(4))));
    Rows::Table table;
    for (const auto& [prepared_at, gid] : found) {
        std::string key = gid.substr(prefix.size());
        std::ranges::replace(key, ':', '/');
        const auto branch = rows_.find('b' + key);
        Cell context;
        if (branch != rows_.end() && branch->second.row) {
            context = std::get<BranchRow>(*branch->second.row).context;
        }
        table.push_back({gid, std::to_string(now - prepared_at), std::move(context)});
    }
    const std::string tag = "SELECT " + std::to_string(table.size());
    return Rows(std::move(table), tag);
}

// The rows that nobody holds; a real server would wait for the others.
void ModelledPostgres::forget(Backend& backend, const Statement& statement, char table) {
    const bool of_branches = table == 'b';
    std::vector<RowName> old;
    bool has_witness = of_branches;
    const bool has_day_passed = std::ranges::any_of(rows_, [this](const auto& one) {
        const auto* row = one.second.row ? std::get_if<BranchRow>(&*one.second.row) : nullptr;
        return row != nullptr && row->created_at >= clock() - day / 2 &&
               row->created_at <= clock() - day / 4;
    });
    for (const auto& [name, version] : rows_) {
        if (!version.row || locks_.contains(name) || name.front() != table) {
            continue;
        }
        if (!of_branches) {
            const std::int64_t age = clock() - std::get<OutcomeRow>(*version.row).decided_at;
            has_witness |= age >= outcomes_live / 4 && age <= outcomes_live / 2;
            if (age > outcomes_live) {
                old.push_back(name);
            }
            continue;
        }
        const auto& row = std::get<BranchRow>(*version.row);
        const auto outcome = rows_.find('o' + name.substr(1));
        const bool is_decided = outcome != rows_.end() && outcome->second.row;
        std::string gid = statement.text(1) + ':' + name.substr(1);
        std::ranges::replace(gid, '/', ':');
        if (row.created_at < clock() - day && !row.reserved && !prepared_.contains(gid) &&
            (is_decided || (row.promised_round == "0" && !row.accepted && has_day_passed))) {
            old.push_back(name);
        }
    }
    old.resize(has_witness ? old.size() : 0);
    for (const RowName& name : old) {
        if (try_acquire(*backend.transaction, name)) {
            backend.transaction->writes[name] = std::nullopt;
        }
    }
}

ModelledPostgres::OneResult ModelledPostgres::book(Backend& backend, const Statement& statement) {
    if (observer_.goes_wrong(Fault::serialization_failure, 8)) {
        return not_serializable();
    }
    if (observer_.goes_wrong(Fault::deadlock, 5)) {
        return failed(postgres::sqlstate::deadlock_detected, "deadlock detected");
    }
    if (observer_.goes_wrong(Fault::failed_statement, 20)) {
        return failed("23514", "new row violates check constraint");
    }
    const RowName name = 'a' + statement.text(1);
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    Transaction& transaction = *backend.transaction;
    if (changed_since_snapshot(transaction, name)) {
        return not_serializable();
    }
    const Row* known = visible(transaction, name);
    AccountRow row = known != nullptr ? std::get<AccountRow>(*known) : AccountRow{};
    row.amount += statement.number(0);
    transaction.writes[name] = row;
    return tagged("UPDATE 1");
}

} // namespace concordat::simulation
