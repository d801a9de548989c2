#pragma once

// Reads and writes Secrets through the API server of Kubernetes.
//
// It writes by server-side apply, because a Role can limit only that way of creating an object to
// certain names. Each write names the version that was read, so that two jobs cannot overwrite each
// other's credentials.
//
// Threading: one thread. Errors: std::runtime_error, with the API server's message.

#include "coordinator/cli/init/folders.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/session.hpp"

#include <string>
#include <utility>

namespace concordat::cli::init {

struct StoredSecret {
    std::string space; ///< the namespace
    std::string name;
    Files data{}; ///< It is empty if the Secret does not exist.
    Json annotations = Json::object();
    /// The default conflicts with any Secret that has appeared since.
    std::string version = "1";
};

class SecretStore {
public:
    /// The session's server is the API server. Every Secret gets the labels and the annotations.
    SecretStore(Session& session, Json labels, Json annotations)
        : session_(session), labels_(std::move(labels)), annotations_(std::move(annotations)) {}

    [[nodiscard]] StoredSecret read(const std::string& space, const std::string& name);
    /// Writes only if something changes, and prints what became of the Secret.
    void write(const StoredSecret& old, const Files& data, Json annotations = Json::object());

private:
    ApiAnswer send(const StoredSecret& secret, ApiRequest request);

    Session& session_;
    Json labels_;
    Json annotations_;
};

} // namespace concordat::cli::init
