#pragma once

// The PostgreSQL servers of a restore point: marks the point in each one's WAL, and waits until
// that WAL has left the server.
//
// An archiver reports only its newest file. That proves neither a base backup nor that earlier
// files are still in the archive.
//
// Threading: one thread. Ownership: the databases must outlive the object.

#include "coordinator/cli/cuts/databases.hpp"
#include "coordinator/log/backup_file.hpp"

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace concordat::cli {

struct WalOptions {
    std::vector<std::string> slots;     ///< PARTICIPANT=SLOT, of pg_receivewal
    std::vector<std::string> unchecked; ///< a server with only these participants is not awaited
    unsigned wait_seconds = 300;
};

class WalServers {
public:
    /// Groups the databases by server, and refuses servers that cannot have a point. Writes
    /// nothing.
    [[nodiscard]] static CutResult<WalServers> inspect(Databases& databases,
                                                       const WalOptions& options);

    /// Refuses a server without an archiver, unless the options provide for its participants.
    [[nodiscard]] CutResult<> check_keepers() const;
    /// Writes one mark on each server. It replaces the marks of an earlier call.
    [[nodiscard]] CutResult<> mark(const std::string& name);
    /// Closes the WAL files of the marks, and waits until archivers or slots have them.
    [[nodiscard]] CutResult<> secure();
    [[nodiscard]] std::vector<log::PointMark> marks() const;

private:
    enum class Keeper : std::uint8_t { archiver, slot, accepted, unknown };
    struct Server {
        log::PointMark mark;
        Keeper keeper = Keeper::unknown;
        std::string slot{};
        std::string no_archiver{};   ///< why the server archives nothing
        std::string last_archived{}; ///< at the last poll
        bool was_reported = false;
        std::set<std::string> consenting{}; ///< its participants in --unchecked

        [[nodiscard]] const std::string& session() const { return mark.participants.front(); }
    };
    /// Why a server's WAL is not safe yet. Without a cause it is.
    struct Lag {
        std::string cause;
        bool is_fault = false;
    };

    explicit WalServers(Databases& databases) : databases_(&databases) {}
    CutResult<> use_slot(const std::string& argument);
    CutResult<Server*> server_of(const std::string& participant, const char* option);
    CutResult<std::vector<std::string>> ask(const Server& server, const char* sql,
                                            const std::vector<std::string>& parameters = {});
    CutResult<Lag> poll_archiver(Server& server);
    CutResult<Lag> poll_slot(const Server& server);
    [[nodiscard]] std::vector<std::string> sessions() const;
    [[nodiscard]] std::string describe(const Server& server, const Lag& lag) const;

    Databases* databases_;
    std::vector<Server> servers_;
    std::chrono::seconds wait_{};
};

} // namespace concordat::cli
