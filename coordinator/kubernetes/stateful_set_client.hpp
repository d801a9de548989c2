#pragma once

// Asks the API server of Kubernetes for one StatefulSet, and reads and writes the record of its
// cluster, with the rights of the pod's own account.
//
// Threading: requests from any thread; the answer comes on an io thread, once, never within the
// call. Ownership: the threads outlive the client. stop() ends what is under way.

#include "coordinator/kubernetes/stateful_set.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace concordat::kubernetes {

struct ClientOptions {
    std::string stateful_set; ///< "namespace/name"; empty: this is no pod of one
    std::string api_url;
    std::string credentials_directory; ///< `token`, read anew each time, and `ca.crt`
};

struct Trouble {
    std::string sentence;
    bool passes = false; ///< the same question may be answered later
};

class StatefulSetClient {
public:
    using Answer = std::expected<StatefulSet, Trouble>;
    using Text = std::expected<std::string, Trouble>;

    /// The error is a sentence about the settings or the files that they name.
    static std::expected<std::unique_ptr<StatefulSetClient>, std::string>
    make(transport::IoThreads& threads, ClientOptions options);

    void ask(std::move_only_function<void(Answer)> done);
    /// Answers with the cluster's id in the ConfigMap `record`, which is empty if it has none.
    void read_record(std::string_view record, std::move_only_function<void(Text)> done);
    /// Stores the id, and answers in the same way.
    void write_record(std::string_view record, std::string_view cluster_id,
                      std::move_only_function<void(Text)> done);
    void stop() { client_.stop(); }

private:
    StatefulSetClient(transport::IoThreads& threads, ClientOptions options,
                      transport::BaseUrl server, transport::ClientOptions connections);

    [[nodiscard]] std::string path_of(std::string_view api, std::string_view kind,
                                      std::string_view name) const;
    /// Gets the object, or applies `patch` to it. Answers with its JSON.
    void send(std::string path, std::string patch, std::move_only_function<void(Text)> done);

    ClientOptions options_;
    transport::IoThreads& threads_;
    transport::BaseUrl server_;
    transport::Client client_;
};

} // namespace concordat::kubernetes
