// What one run of the load generator does. Filled from the command line by main.cpp, checked by
// validate(); every other part only reads it.
#pragma once

#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <vector>

namespace concordat::bench {

struct Options {
    std::vector<std::string> urls;      // coordinator nodes; clients are spread over them in turn
    std::vector<int> coordinator_pids;  // for CPU per transaction; may be empty
    std::size_t clients = 64;           // closed loop: each has one transaction outstanding
    double rate = 0;                    // open loop: transactions per second; 0 = closed loop
    std::size_t max_outstanding = 4096; // open loop: arrivals beyond it are counted as not sent
    std::size_t connections = 256;      // open loop: to each node; more transactions queue here
    bool retry = true;                  // refused transactions are tried again
    double seconds = 10;                // measured window
    double warm_up_seconds = 2;         // before it, not counted
    std::size_t branches = 2;           // per transaction, alternating between the two participants
    std::size_t payload_bytes = 100;    // per branch
    std::string protocol = "2pc";       // 3pc or saga
    // NAME=PAYLOAD of each branch, for participants that run already; empty: two of this program.
    // "{row}" in a payload stands for a number that is another one for each transaction, in turn.
    std::vector<std::string> own_branches;
    // Instead: the body of a POST to a service that begins the transactions itself, at the path of
    // the URLs. An answer with 200 or 201 is a commit.
    std::string own_request;
    bool sends_key = false; // each of those requests has an Idempotency-Key of its own
    // Instead of the branches: the whole body of each transaction, with "{row}" as above.
    std::string own_transaction;
    std::string lock;          // the lock that each transaction holds, with "{row}" as above
    std::string token_file;    // for nodes that have an access file
    std::string token;         // its content
    std::size_t rows = 10'000; // as many numbers as that
    std::size_t threads = 1;   // io threads of this process, participants included
    bool batch = true;         // participants announce the batched exchange
    bool plain = false;        // they are plain HTTP services, which only sagas can call
    transport::TlsFiles tls;   // with a certificate the participants are behind https
    std::chrono::milliseconds request_timeout{30000};
    std::string json_path;      // "-" = standard output instead of the table; "" = none
    std::string label = "load"; // copied into the report

    [[nodiscard]] bool hosts_participants() const {
        return own_branches.empty() && own_request.empty() && own_transaction.empty();
    }
};

// Origins of options.urls, or a sentence that says which value is wrong.
[[nodiscard]] std::expected<std::vector<transport::Origin>, std::string>
validate(const Options& options);

// Where the transactions of valid options are submitted. At a coordinator, the xid follows.
[[nodiscard]] std::string target_of(const Options& options);

} // namespace concordat::bench
