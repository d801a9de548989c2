// The statements of reservations, and what the run learns from their rows.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/branch_context.hpp"
#include "tests/simulation/modelled_answers.hpp"
#include "tests/simulation/modelled_postgres.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {

bool BranchRow::has_voted() const {
    return reserved && !payload.value_or("").starts_with(postgres::begun_mark);
}

ModelledPostgres::OneResult ModelledPostgres::execute_reservation(Backend& backend,
                                                                  const Statement& statement) {
    const auto name_at = [&statement](std::size_t key) {
        return row_name('b', statement.text(key), statement.text(key + 1));
    };
    switch (statement.shape) {
    case Shape::list_reserved:
        return list_reserved(statement);
    case Shape::begin_reservation:
    case Shape::renew_reservation:
    case Shape::reserve:
    case Shape::settle_reservation:
        return change_reservation(backend, name_at(statement.values.size() - 2), statement);
    case Shape::is_reserved:
    case Shape::read_context:
    case Shape::read_reservation:
        break;
    default:
        return execute_use(backend, statement);
    }
    const auto* row = std::get_if<BranchRow>(visible(*backend.transaction, name_at(0)));
    if (statement.shape == Shape::is_reserved) {
        return truth(row != nullptr && row->has_voted());
    }
    if (row == nullptr) {
        return tagged("SELECT 0");
    }
    if (statement.shape == Shape::read_context) {
        return one_row({row->context});
    }
    return one_row(
        {row->reserved ? "t" : "f", row->payload.value_or(""), std::to_string(row->epoch)});
}

ModelledPostgres::OneResult ModelledPostgres::change_reservation(Backend& backend,
                                                                 const RowName& name,
                                                                 const Statement& statement) {
    if (auto error = acquire(backend, name)) {
        return std::unexpected(std::move(*error));
    }
    const Row* found = visible(*backend.transaction, name);
    if (found == nullptr) {
        return tagged("UPDATE 0");
    }
    if (changed_since_snapshot(*backend.transaction, name)) {
        return not_serializable();
    }
    BranchRow row = std::get<BranchRow>(*found);
    row.reserved = statement.shape == Shape::begin_reservation || statement.shape == Shape::reserve;
    if (row.reserved) {
        row.created_at = clock();
    }
    if (statement.shape == Shape::begin_reservation) {
        row.payload = statement.text(0) + row.payload.value_or("");
    } else if (statement.shape == Shape::renew_reservation) {
        row.payload = statement.values[0];
        row.context = statement.values[1];
    } else if (statement.shape == Shape::settle_reservation) {
        row.payload.reset();
    }
    backend.transaction->writes[name] = std::move(row);
    return tagged("UPDATE 1");
}

ModelledPostgres::OneResult ModelledPostgres::list_reserved(const Statement& statement) const {
    std::vector<std::pair<std::int64_t, std::string>> found;
    for (const auto& [gid, row] : reserved_) {
        if (row.created_at <= clock() - statement.number(1)) {
            found.emplace_back(row.created_at, gid);
        }
    }
    std::ranges::sort(found);
    found.resize(std::min(found.size(), static_cast<std::size_t>(statement.number(2))));
    postgres::Rows::Table table;
    for (const auto& [created_at, gid] : found) {
        table.push_back({gid, std::to_string(clock() - created_at), reserved_.at(gid).context});
    }
    return postgres::Rows(std::move(table), "SELECT " + std::to_string(found.size()));
}

// A reservation in two phases counts as a prepared branch. One in one phase counts by its outcome.
void ModelledPostgres::note_reservation(const Transaction& transaction, const RowName& name,
                                        const BranchRow& before, const BranchRow& after) {
    if (!before.reserved && !after.reserved) {
        return;
    }
    std::string gid = "concordat:" + name.substr(1);
    std::ranges::replace(gid, '/', ':');
    if (after.reserved) {
        reserved_[gid] = after;
    } else {
        reserved_.erase(gid);
    }
    if (before.has_voted() == after.has_voted() ||
        store::is_one_phase(after.context.value_or(""))) {
        return;
    }
    const auto* ended = std::get_if<OutcomeRow>(visible(transaction, 'o' + name.substr(1)));
    if (after.has_voted()) {
        observer_.prepared(gid);
    } else if (ended == nullptr || ended->outcome != "committed") {
        observer_.rolled_back(gid);
    }
}

} // namespace concordat::simulation
