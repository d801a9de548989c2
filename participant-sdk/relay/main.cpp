// concordat-relay: forwards the outbox rows of one database to Kafka.

#include "participant-sdk/base/command_line/command_line.hpp"
#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/daemon/signals.hpp"
#include "participant-sdk/base/daemon/trace_export.hpp"
#include "participant-sdk/base/transport/descriptors.hpp"
#include "participant-sdk/base/transport/passing_trouble.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/relay/engine/engine.hpp"
#include "participant-sdk/relay/engine/lease_keeper.hpp"
#include "participant-sdk/relay/engine/monitor.hpp"
#include "participant-sdk/relay/kafka/topic_prober.hpp"
#include "participant-sdk/relay/mysql/database.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/postgres/database.hpp"
#include "participant-sdk/relay/status_server.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <expected>
#include <functional>
#include <random>
#include <string>
#include <vector>

namespace concordat::relay {
namespace {

constexpr int exit_gave_up = 1;
constexpr int exit_usage = 2;

struct CommandLine {
    daemon::SettingSources sources;
    bool check = false;
    bool print = false;
    bool reference = false;
    int exit_code = -1; // 0 and above: stop here
};

CommandLine parse_command_line(int argc, char** argv) {
    CommandLine out;
    CLI::App app{"Forwards the outbox rows of one database to Kafka."};
    app.add_option("--config", out.sources.file, "YAML file");
    app.add_flag("--check-config", out.check, "check the configuration and exit");
    app.add_flag("--print-config", out.print, "print the configuration and exit");
    app.add_flag("--print-reference", out.reference,
                 "print the table of all options as Markdown and exit");
    app.set_version_flag("--version", "concordat-relay " CONCORDAT_VERSION);
    for (const daemon::SettingText& option : option_catalogue().settings) {
        app.add_option_function<std::string>(
            "--" + std::string(option.key),
            [&out, key = std::string(option.key)](const std::string& value) {
                out.sources.flags.emplace_back(key, value);
            },
            fmt::format("{} [{}]", option.description, option.fallback));
    }
    app.allow_extras(); // --kafka.properties.x=y and --policy.topics.t=block; the rest is refused
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        out.exit_code = parsed.error() == 0 ? 0 : exit_usage;
        return out;
    }
    for (const std::string& extra : app.remaining()) {
        const auto equals = extra.find('=');
        if (!extra.starts_with("--") || equals == std::string::npos) {
            fmt::print(stderr, "unknown argument '{}'; see --help\n",
                       wire::without_passwords(extra, wire::TextWithPasswords::value));
            out.exit_code = exit_usage;
            return out;
        }
        out.sources.flags.emplace_back(extra.substr(2, equals - 2), extra.substr(equals + 1));
    }
    out.sources.environment = daemon::own_environment();
    return out;
}

// Containers may share the host's name, and in each the relay is the first process.
std::string default_instance() {
    std::array<char, 128> host{};
    const bool has_name = ::gethostname(host.data(), host.size() - 1) == 0;
    return fmt::format("{}-{}-{:08x}", has_name ? host.data() : "relay", ::getpid(),
                       std::random_device()());
}

std::unique_ptr<Database> make_database(const Options& options, const std::string& instance) {
    return names_mysql(options.database.conninfo) ? make_mysql_database(options, instance)
                                                  : make_postgres_database(options, instance);
}

// What is wrong with the settings beside their text: files, and what libraries say about them.
std::string complaint_about(const Options& options, const Database& database) {
    if (std::string wrong = database.complaint(); !wrong.empty()) {
        return wrong;
    }
    if (const auto kafka = make_kafka_configuration(options.kafka); !kafka) {
        return kafka.error();
    }
    if (!options.http.token_file.empty()) {
        if (const auto tokens = transport::read_secrets(options.http.token_file); !tokens) {
            return "http.token_file: " + tokens.error();
        }
    }
    const auto certificate = load_certificate(options.http);
    return certificate ? std::string() : certificate.error();
}

// A password may stand anywhere in a connection string that cannot be read.
daemon::SourcedValues for_printing(daemon::SourcedValues values) {
    const auto conninfo = values.find("database.conninfo");
    if (conninfo != values.end() && !why_unreadable(conninfo->second.text).empty()) {
        conninfo->second.text = "***";
    }
    return values;
}

// On SIGHUP. Files with secrets and certificates are read again without it.
void reload(const daemon::SettingSources& sources, const daemon::SourcedValues& in_force) {
    const auto values = collect_options(sources);
    const auto options = values ? resolve_options(*values) : std::unexpected(values.error());
    if (!options) {
        return daemon::log_refused_reload(options.error());
    }
    const auto taken = daemon::taken_on_reload(option_catalogue());
    daemon::log_reload(options->log.level, daemon::changed_settings(in_force, *values, taken));
}

int serve(const Options& options, const std::function<void()>& reload_settings) {
    const std::string instance =
        options.lease.instance.empty() ? default_instance() : options.lease.instance;
    const auto database = make_database(options, instance);
    std::string wrong = complaint_about(options, *database);
    if (wrong.empty()) {
        wrong = database->why_unusable();
    }
    if (!wrong.empty()) {
        daemon::log_event(daemon::Severity::error, "configuration", {{"message", wrong}});
        return transport::passes_by_itself(wrong) ? exit_gave_up : exit_usage;
    }
    const auto certificate = load_certificate(options.http);

    const daemon::TraceExport traces(options.tracing, "concordat-relay", CONCORDAT_VERSION);
    Telemetry telemetry;
    Engine engine(options, *database, telemetry);
    TopicProber topics(options.kafka, telemetry, [&engine] { engine.wake(); });
    LeaseKeeper leases(options, instance, *database, [&engine] { engine.wake(); });
    engine.attach(leases, topics);
    Monitor monitor(*database, engine, telemetry);
    StatusServer http(options, *certificate, telemetry, leases, monitor);
    if (const auto started = http.start(); !started) {
        daemon::log_event(daemon::Severity::error, "http", {{"message", started.error()}});
        return exit_usage;
    }
    daemon::log_event(
        daemon::Severity::info, "started",
        {{"version", CONCORDAT_VERSION}, {"instance", instance}, {"http_port", http.port()}});
    bool complete = false;
    {
        const daemon::SignalWatch watch([&engine](int) { engine.request_stop(); }, reload_settings);
        complete = engine.run();
        leases.stop();
    }
    http.stop();
    daemon::log_event(daemon::Severity::info, "stopped",
                      {{"complete", complete}, {"published", telemetry.rows_published.load()}});
    return complete ? 0 : exit_gave_up;
}

} // namespace
} // namespace concordat::relay

int main(int argc, char** argv) {
    using namespace concordat::relay;
    const CommandLine line = parse_command_line(argc, argv);
    if (line.exit_code >= 0) {
        return line.exit_code;
    }
    if (line.reference) {
        fmt::print("{}", concordat::daemon::settings_reference(option_catalogue()));
        return 0;
    }
    const auto refuse = [](const std::vector<std::string>& complaints) {
        for (const std::string& complaint : complaints) {
            fmt::print(stderr, "{}\n", complaint);
        }
        return exit_usage;
    };
    std::vector<std::string> warnings;
    const auto values = collect_options(line.sources, &warnings);
    if (!values) {
        return refuse(values.error());
    }
    if (line.print) {
        fmt::print("{}",
                   concordat::daemon::print_settings(option_catalogue(), for_printing(*values)));
        return 0;
    }
    const auto options = resolve_options(*values);
    if (!options) {
        return refuse(options.error());
    }
    if (line.check) {
        if (const auto wrong = complaint_about(*options, *make_database(*options, {}));
            !wrong.empty()) {
            return refuse({wrong});
        }
        for (const std::string& warning : warnings) {
            fmt::print(stderr, "warning: {}\n", warning);
        }
        fmt::print(stderr, "the configuration is valid\n");
        return 0;
    }
    concordat::daemon::set_up_log(options->log.level, options->log.format);
    for (const std::string& warning : warnings) {
        concordat::daemon::log_event(concordat::daemon::Severity::warning, "settings",
                                     {{"message", warning}});
    }
    concordat::daemon::block_signals();
    concordat::transport::raise_descriptor_limit();
    return serve(*options, [&] { reload(line.sources, *values); });
}
