#pragma once

namespace concordat::wire {

/// The name of the pqxx::nontransaction that a branch lends to its work. It runs inside the
/// branch's transaction, so outbox::publish() need not ask the server about autocommit.
inline constexpr const char* branch_transaction_name = "concordat_branch";

} // namespace concordat::wire
