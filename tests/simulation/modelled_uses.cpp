// The statements about the database's id and the first uses of branches.

#include "participant-sdk/src/store/uses.hpp"
#include "tests/simulation/modelled_answers.hpp"
#include "tests/simulation/modelled_postgres.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

RowName row_of(char table, const Statement& statement) {
    return row_name(table, statement.text(0), statement.text(1));
}

// concordat_next_context()
std::string next_context(const std::string& earlier, const std::string& told,
                         const std::string& first_use) {
    return store::encode_context(
        store::next_context(store::decode_context(told).value_or(BranchContext{}), earlier,
                            first_use),
        store::is_one_phase(told) ? wire::Operation::commit_one_phase : wire::Operation::prepare);
}

} // namespace

ModelledPostgres::OneResult ModelledPostgres::execute_use(Backend& backend,
                                                          const Statement& statement) {
    Transaction& transaction = *backend.transaction;
    switch (statement.shape) {
    case Shape::identify:
        return one_row({id_});
    case Shape::insert_use:
    case Shape::keep_use:
    case Shape::replace_use:
        return store_use(backend, statement);
    case Shape::insert_uses: {
        const auto xids = elements_of(statement.text(0));
        const auto branches = elements_of(statement.text(1));
        const auto uses = elements_of(statement.text(2));
        for (std::size_t at = 0; at < xids.size(); ++at) {
            const Statement one{.shape = Shape::insert_use,
                                .values = {xids[at], branches.at(at), uses.at(at)}};
            if (auto done = store_use(backend, one); !done) {
                return done;
            }
        }
        return tagged("INSERT 0 " + std::to_string(xids.size()));
    }
    case Shape::check_examination:
        return truth(timeline_.chance(950));
    case Shape::claim_all:
        return claim_all(backend, statement);
    case Shape::read_use: {
        const auto* row = std::get_if<UseRow>(visible(transaction, row_of('u', statement)));
        return row != nullptr ? one_row({row->first_use}) : tagged("SELECT 0");
    }
    case Shape::update_branch_by_use:
        return update_branch_by_use(transaction, statement);
    case Shape::check_schema:
        return one_row({"t"});
    case Shape::clean_up:
        forget(backend, statement, 'b');
        forget(backend, statement, 'o');
        return forget_uses(transaction, statement);
    default:
        return execute_result(backend, statement);
    }
}

ModelledPostgres::OneResult ModelledPostgres::claim_all(Backend& backend,
                                                        const Statement& statement) {
    std::vector<Statement> steps(elements_of(statement.text(0)).size(), {Shape::claim_new, {}});
    for (const auto& array : statement.values) {
        for (std::size_t at = 0; std::string & element : elements_of(array.value_or("{}"))) {
            steps.at(at++).values.emplace_back(std::move(element));
        }
    }
    for (const Statement& step : steps) {
        const auto& values = step.values;
        auto done = execute_outcome(backend, {Shape::claim_new, {values[0], values[1], values[2]}});
        if (done) {
            done =
                execute_outcome(backend, {Shape::keep_result, {values[3], values[0], values[1]}});
        }
        if (done && !step.text(4).empty()) {
            done = insert(backend, row_of('u', step), UseRow{step.text(4), clock()},
                          OnConflict::error);
        }
        if (!done) {
            return done;
        }
    }
    return tagged("INSERT 0 " + std::to_string(steps.size()));
}

ModelledPostgres::OneResult ModelledPostgres::store_use(Backend& backend,
                                                        const Statement& statement) {
    const RowName name = row_of('u', statement);
    const UseRow row{statement.text(2), clock()};
    const bool has_ended = visible(*backend.transaction, row_of('o', statement)) != nullptr;
    if (statement.shape == Shape::insert_use) {
        return has_ended ? failed("23502", "null value violates not-null constraint")
                         : insert(backend, name, row, OnConflict::error);
    }
    if (statement.shape == Shape::keep_use) {
        const auto* branch =
            std::get_if<BranchRow>(visible(*backend.transaction, row_of('b', statement)));
        return has_ended || branch == nullptr || branch->context
                   ? tagged("SELECT 0")
                   : insert(backend, name, row, OnConflict::nothing);
    }
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    if (changed_since_snapshot(*backend.transaction, name)) {
        return not_serializable();
    }
    backend.transaction->writes[name] = row;
    return tagged("INSERT 0 1");
}

// The transaction has touched the branch's row, and so holds it.
ModelledPostgres::OneResult ModelledPostgres::update_branch_by_use(Transaction& transaction,
                                                                   const Statement& statement) {
    auto& written = transaction.writes.at(row_of('b', statement));
    if (!written) {
        throw Violation("an update of a branch that its transaction has deleted");
    }
    auto& row = std::get<BranchRow>(*written);
    const auto* stored = std::get_if<UseRow>(visible(transaction, row_of('u', statement)));
    const std::string first_use = stored != nullptr ? stored->first_use : "";
    if (!store::digests_differ(first_use, statement.text(5))) {
        const auto& payload = statement.values[4];
        const bool is_same_work = !row.payload || !payload || *row.payload == *payload;
        if (!row.context || (statement.number(2) > row.epoch && is_same_work)) {
            row.context =
                next_context(row.context.value_or(statement.text(3)), statement.text(3), first_use);
        }
        if (!row.payload) {
            row.payload = payload;
        }
    }
    row.epoch = std::max(row.epoch, statement.number(2));
    return one_row({std::to_string(row.epoch), row.payload, first_use}, "UPDATE 1");
}

ModelledPostgres::OneResult ModelledPostgres::forget_uses(Transaction& transaction,
                                                          const Statement& statement) {
    constexpr std::int64_t hour = 3'600'000;
    std::size_t deleted = 0;
    for (auto row = rows_.lower_bound("u"); row != rows_.end(); ++row) {
        const RowName& name = row->first;
        const auto* use = std::get_if<UseRow>(visible(transaction, name));
        if (use != nullptr && use->stored_at < clock() - statement.number(0) * hour &&
            visible(transaction, 'o' + name.substr(1)) == nullptr &&
            visible(transaction, 'b' + name.substr(1)) == nullptr &&
            try_acquire(transaction, name)) {
            transaction.writes[name] = std::nullopt;
            ++deleted;
        }
    }
    return one_row({std::to_string(deleted)});
}

} // namespace concordat::simulation
