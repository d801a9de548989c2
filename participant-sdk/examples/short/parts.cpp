// A participant without Service. Define take_goods(). It needs a secret file, which
// `concordat participant secret inventory --group-secret-file FILE` prints.
//
// To shut down cleanly, block SIGTERM and SIGINT before the first thread starts, and wait for them
// with sigwait(). Then call participant.drain() before the server stops.

#include <concordat/client.hpp>
#include <concordat/participant.hpp>
#include <concordat/postgres.hpp>

#include <unistd.h>

concordat::VoteCast take_goods(concordat::PostgresBranch& branch);

int main() {
    const std::string database = "postgresql://shop@127.0.0.1:5433/inventory";
    if (!concordat::apply_participant_schema(database)) {
        return 1; // the error has `detail` for the log
    }
    const auto resource = concordat::PostgresResource::open({.url = database}, take_goods);
    if (!resource) {
        return 1;
    }
    concordat::Participant participant(*resource, {.secret_file = "inventory.secret"});
    concordat::ParticipantServer server(participant, {.port = 8082});
    const auto ids = participant.database_ids();
    if (!ids || !server.start()) {
        return 1;
    }
    concordat::Client client({.coordinators = {"http://127.0.0.1:8700"}});
    while (!client.register_participant(
        "inventory", {.base_url = "http://127.0.0.1:8082", .database_ids = *ids})) {
    } // the coordinators may start later
    pause(); // until a signal ends the program
}
