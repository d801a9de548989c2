// The statements about results, and the receipts with which the run compares them.

#include "tests/simulation/modelled_answers.hpp"
#include "tests/simulation/modelled_postgres.hpp"

#include <algorithm>

namespace concordat::simulation {
namespace {

RowName copy_of(const Statement& statement, const std::string& attempt) {
    return row_name('r', statement.text(0), statement.text(1)) + '/' + attempt;
}

} // namespace

ModelledPostgres::OneResult ModelledPostgres::execute_result(Backend& backend,
                                                             const Statement& statement) {
    Transaction& transaction = *backend.transaction;
    switch (statement.shape) {
    case Shape::read_attempt:
        return one_row({std::to_string(transaction.number)});
    case Shape::write_receipt: {
        const std::string receipt = '"' + id_ + '-' + std::to_string(transaction.number) + '"';
        transaction.writes[row_name('p', statement.text(0), statement.text(1))] = TextRow{receipt};
        return one_row({receipt}, "INSERT 0 1");
    }
    case Shape::upsert_result: // the transaction has the claim
        return execute_outcome(
            backend,
            {Shape::keep_result, {statement.text(2), statement.text(0), statement.text(1)}});
    case Shape::copy_result:
        return copy_result(transaction, statement);
    case Shape::read_prepared_result:
    case Shape::read_stored_result:
        return read_result(transaction, statement);
    default:
        return execute_outcome(backend, statement);
    }
}

// concordat_keep_result()
ModelledPostgres::OneResult ModelledPostgres::copy_result(Transaction& transaction,
                                                          const Statement& statement) {
    const std::optional<std::string>& attempt = statement.values[3];
    if (attempt) {
        const auto runs_it = [&number = *attempt](const BackendPtr& one) {
            return one->transaction && std::to_string(one->transaction->number) == number;
        };
        if (std::ranges::none_of(backends_, runs_it)) {
            return truth(false);
        }
        transaction.is_synchronous = false;
    }
    transaction.writes[copy_of(statement, attempt.value_or("0"))] = TextRow{statement.text(2)};
    return truth(true);
}

// The copy of the prepared transaction. concordat_stored_result() also takes that of a reservation,
// and that of the transaction which has written the outcome.
ModelledPostgres::OneResult ModelledPostgres::read_result(const Transaction& transaction,
                                                          const Statement& statement) const {
    const bool is_function = statement.shape == Shape::read_stored_result;
    const auto prepared =
        prepared_.find("concordat:" + statement.text(0) + ':' + statement.text(1));
    const auto outcome = rows_.find(row_name('o', statement.text(0), statement.text(1)));
    std::vector<std::uint64_t> attempts;
    if (prepared != prepared_.end()) {
        attempts.push_back(prepared->second.transaction->number);
    } else if (is_function && outcome != rows_.end() && outcome->second.row) {
        attempts.push_back(outcome->second.writer);
    }
    if (is_function) {
        attempts.push_back(0);
    }
    for (const std::uint64_t attempt : attempts) {
        if (const auto* copy = std::get_if<TextRow>(
                visible(transaction, copy_of(statement, std::to_string(attempt))))) {
            return one_row({copy->text});
        }
    }
    return is_function ? one_row({std::nullopt}) : tagged("SELECT 0");
}

void ModelledPostgres::note_receipts(const Transaction& transaction) {
    for (const auto& [name, row] : transaction.writes) {
        if (row && name.front() == 'p') {
            observer_.worked(name.substr(1), std::get<TextRow>(*row).text);
        }
    }
}

std::string ModelledPostgres::any_result(const std::string& xid, const std::string& branch) const {
    const RowName prefix = row_name('r', xid, branch) + '/';
    for (auto copy = rows_.lower_bound(prefix);
         copy != rows_.end() && copy->first.starts_with(prefix); ++copy) {
        if (const std::optional<Row>& row = copy->second.row) {
            return std::get<TextRow>(*row).text;
        }
    }
    return {};
}

} // namespace concordat::simulation
