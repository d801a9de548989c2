// `concordat tls init`: a CA, and certificates for hosts.
//
// Run again, it keeps the authority and issues new certificates; programs that run take them.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/certificates.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/written_file.hpp"
#include "participant-sdk/base/transport/tls.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>

namespace concordat::cli {
namespace {

namespace fs = std::filesystem;

struct Wish {
    std::string folder;
    std::vector<std::string> hosts{"localhost,127.0.0.1,::1"};
    unsigned days = usual_certificate_days;
};

std::string read(const fs::path& file) {
    std::ifstream stream(file, std::ios::binary);
    return {std::istreambuf_iterator<char>(stream), {}};
}

bool write(const fs::path& base, const Credentials& made) {
    constexpr mode_t of_key = 0600;
    constexpr mode_t of_certificate = 0644;
    if (write_whole_file(fs::path(base).concat(".key"), made.key, of_key) &&
        write_whole_file(fs::path(base).concat(".pem"), made.certificate, of_certificate)) {
        return true;
    }
    fmt::print(stderr, "concordat: {}.*: {}\n", base.string(), std::strerror(errno));
    return false;
}

/// Of the folder, made when neither of its files is there; nothing with a sentence on stderr.
std::optional<Credentials> authority_in(const fs::path& folder) {
    const fs::path certificate = folder / "ca.pem";
    const fs::path key = folder / "ca.key";
    std::error_code ignored;
    if (!fs::exists(certificate, ignored) && !fs::exists(key, ignored)) {
        Credentials made =
            make_authority("Concordat authority for trials", valid_for(authority_lifetime));
        return write(folder / "ca", made) ? std::optional(std::move(made)) : std::nullopt;
    }
    if (const auto sound = transport::TlsContext::load({certificate, key, {}}); !sound) {
        fmt::print(stderr, "concordat: the CA cannot sign: {}\n", sound.error());
        return std::nullopt;
    }
    return Credentials{read(certificate), read(key)};
}

ExitCode init(const Wish& wish) {
    const fs::path folder = wish.folder;
    std::error_code error;
    fs::create_directories(folder, error);
    if (error) {
        fmt::print(stderr, "concordat: {}: {}\n", wish.folder, error.message());
        return ExitCode::refused;
    }
    const auto authority = authority_in(folder);
    if (!authority) {
        return ExitCode::refused;
    }
    for (const std::string& names : wish.hosts) {
        const std::vector<std::string> hosts = split_at(names, ',');
        const Credentials made =
            make_certificate(*authority, hosts, valid_for(std::chrono::days{wish.days}));
        if (made.certificate.empty()) {
            fmt::print(stderr, "concordat: --host '{}': is no host name or address\n", names);
            return ExitCode::usage;
        }
        if (hosts.front() == "ca") {
            fmt::print(stderr,
                       "concordat: --host '{}': its files would replace those of the CA. Put "
                       "another name first\n",
                       names);
            return ExitCode::usage;
        }
        if (!write(folder / hosts.front(), made)) {
            return ExitCode::refused;
        }
        fmt::print("tls:\n  certificate_file: {0}.pem\n  key_file: {0}.key\n  ca_file: {1}\n",
                   (folder / hosts.front()).string(), (folder / "ca.pem").string());
    }
    return ExitCode::ok;
}

} // namespace

void add_tls_command(CommandLine& line) {
    const auto wish = std::make_shared<Wish>();
    CLI::App& group = *line.parser.add_subcommand("tls", "Issue single certificates");
    group.require_subcommand(1);
    CLI::App& command = *group.add_subcommand(
        "init", "Create a CA (once) and a certificate for each host, and print the settings");
    command.add_option("DIR", wish->folder, "Output directory")->required();
    command
        .add_option(
            "--host", wish->hosts,
            "Host names or addresses of one node or service, separated by commas; repeat for each")
        ->allow_extra_args(false)
        ->default_str(wish->hosts.front());
    command.add_option("--days", wish->days, "How long the certificates are valid")
        ->capture_default_str();
    line.on(command, [wish](Session&) { return init(*wish); });
}

} // namespace concordat::cli
