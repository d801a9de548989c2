#pragma once

// One session in each PostgreSQL database of a cut. Statements go to all of them at once, so a cut
// lasts as long as the slowest database needs.
//
// Threading: one thread. Errors: they name the participant, and never a password. The sessions are
// unusable after an error.

#include "coordinator/cli/cuts/cut.hpp"

#include <libpq-fe.h>

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace concordat::cli {

/// "database of orders: …", without passwords.
[[nodiscard]] CutFailure database_failure(ExitCode code, const std::string& participant,
                                          std::string cause, std::string remedy = {});

class Databases {
public:
    using Rows = std::vector<std::vector<std::string>>;
    using Results = std::map<std::string, Rows>; ///< by participant

    /// `arguments` are PARTICIPANT=URL. Refuses standbys. The time-out applies to each connection
    /// and to each later query().
    [[nodiscard]] static CutResult<Databases> connect(const std::vector<std::string>& arguments,
                                                      double timeout_seconds);

    /// Without parameters `sql` may hold several statements, and the rows of all are returned.
    [[nodiscard]] CutResult<Results> query(const char* sql,
                                           const std::vector<std::string>& parameters = {});
    /// The same in the databases of these participants only.
    [[nodiscard]] CutResult<Results> query_at(const std::vector<std::string>& names,
                                              const char* sql,
                                              const std::vector<std::string>& parameters = {});
    /// Runs a query whose rows are obstacles: a cause and a remedy each. Fails with the first one.
    [[nodiscard]] CutResult<> check(const char* sql);
    [[nodiscard]] std::vector<std::string> participants() const;
    /// HOST:PORT of the participant's server.
    [[nodiscard]] std::string address(const std::string& participant) const;

private:
    using Connection = std::unique_ptr<PGconn, decltype(&PQfinish)>;

    std::map<std::string, Connection> connections_;
    std::chrono::seconds timeout_{};
};

} // namespace concordat::cli
