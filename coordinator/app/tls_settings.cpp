#include "coordinator/app/tls_settings.hpp"

#include <fmt/format.h>

namespace concordat::app {

namespace {

using daemon::OnReload;
using daemon::text;
using transport::TlsFiles;

constexpr Setting table[] = {
    {"tls.certificate_file", "",
     "PEM file with this node's certificate chain; it enables TLS for the API. The node reloads "
     "changed files while it runs.",
     text<&Configuration::tls_files, &TlsFiles::certificate_file>, OnReload::taken},
    {"tls.key_file", "",
     "PEM file with the certificate's key, without a password; empty = it is in certificate_file.",
     text<&Configuration::tls_files, &TlsFiles::key_file>, OnReload::taken},
    {"tls.ca_file", "",
     "PEM file with the CAs of participants, nodes and clients; empty = the system's CAs. Calls to "
     "external HTTP APIs also trust the system's CAs.",
     text<&Configuration::tls_files, &TlsFiles::ca_file>, OnReload::taken},
    {"tls.accept_plain", "false",
     "Also accept connections without TLS, while nodes and clients migrate to it.",
     daemon::parsed<daemon::parse_bool, &Configuration::tls_accepts_plain>},
};

} // namespace

std::span<const Setting> tls_settings() {
    return table;
}

std::vector<std::string> load_certificates(Configuration& configuration) {
    auto loaded = transport::TlsContext::load_if_any(configuration.tls_files);
    if (!loaded) {
        return {"tls: " + loaded.error()};
    }
    configuration.tls = std::move(*loaded);
    return {};
}

bool switches_tls(const Configuration& in_force, const Configuration& wanted) {
    const transport::TlsFiles& before = in_force.tls_files;
    const transport::TlsFiles& after = wanted.tls_files;
    const bool has_peers = in_force.members.size() > 1;
    return before.empty() != after.empty() ||
           before.certificate_file.empty() != after.certificate_file.empty() ||
           (has_peers && before.ca_file.empty() != after.ca_file.empty());
}

std::vector<std::string> check_tls(const Configuration& configuration) {
    std::vector<std::string> errors;
    if (!configuration.serves_tls() || configuration.tls_accepts_plain) {
        return errors;
    }
    for (const MemberAddress& member : configuration.members) {
        if (member.id == configuration.node && member.api_url.starts_with("http:")) {
            errors.push_back(fmt::format(
                "node.members: this node's API speaks TLS, so its url begins with https://, not as "
                "in {}; tls.accept_plain serves both",
                member.api_url));
        }
    }
    return errors;
}

} // namespace concordat::app
