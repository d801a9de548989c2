#pragma once

// The contents of the folders that `concordat init` writes. Each folder has all that one machine
// needs, and nothing of the others' secrets. The files are named like the keys of the Helm chart's
// Secrets. The settings leave out what is the default.
//
// Services get a secret file although nodes can draw secrets: the chart's access.initSecret mounts
// the cluster secret, and `instance_url` and `participant check` need the files.
//
// Threading: any thread. Errors: exceptions.

#include "coordinator/cli/certificates.hpp"
#include "coordinator/cli/init/plan.hpp"

#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::cli::init {

/// The file in a service's or relay's folder to which the user copies the CA of PostgreSQL.
inline constexpr const char* database_ca_file = "database-ca.crt";

/// The texts of files, or of the keys of a Secret, by name.
using Files = std::map<std::string, std::string>;

struct Folder {
    std::filesystem::path path;
    Files files;
    std::string caller{}; ///< The line for the nodes' access file, if the folder has a token.
};

/// The first run creates these, and later runs read them from its files.
struct Secrets {
    Credentials ca;
    std::string cluster_secret;
    std::string relay_token;
};

/// Returns ca.crt, and a new tls.crt and tls.key for the hosts.
[[nodiscard]] Files issue_certificate(const Credentials& ca, const std::vector<std::string>& hosts,
                                      unsigned days);
/// Returns the line of the nodes' access file that admits this token.
[[nodiscard]] std::string access_line(std::string_view roles, std::string_view caller,
                                      std::string_view token);

/// Returns the folders of the CA, the nodes, the monitoring and the operator, in this order.
[[nodiscard]] std::vector<Folder> cluster_folders(const Plan& plan, const Secrets& secrets);
[[nodiscard]] Folder service_folder(const Plan& plan, const Secrets& secrets,
                                    const Deployment& service);
[[nodiscard]] Folder relay_folder(const Plan& plan, const Secrets& secrets,
                                  const Deployment& relay);

} // namespace concordat::cli::init
