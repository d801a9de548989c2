// `concordat cluster nodes` and `cluster report`: every node by its own word, beside what the
// leader says of it.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/group_findings.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/written_file.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::cli {
namespace {

constexpr double seconds_for_a_node = 3;
constexpr mode_t of_report = 0600; // names of callers and participants are in it

Settings brief(Settings settings) {
    settings.timeout_seconds = std::min(settings.timeout_seconds, seconds_for_a_node);
    return settings;
}

/// A gauge without labels; empty when it is not there.
std::string gauge(const std::string& metrics, std::string_view name) {
    const std::string line = fmt::format("\n{} ", name);
    const std::size_t found = metrics.find(line);
    if (found == std::string::npos) {
        return {};
    }
    const std::size_t begin = found + line.size();
    return metrics.substr(begin, metrics.find('\n', begin) - begin);
}

std::string in_gigabytes(const std::string& bytes) {
    return bytes.empty() ? "" : fmt::format("{:.1f} GB", std::strtod(bytes.c_str(), nullptr) / 1e9);
}

std::string id_text(const NodeAnswer& node) {
    return node.id == 0 ? "" : std::to_string(node.id);
}

Row row_of(Session& session, const NodeAnswer& node) {
    const auto document = parse(node.body);
    if (!node.view || !document) {
        const std::string silence = node.status == 0 ? "no answer: " : "";
        return {id_text(node), node.url, "", silence + node.error, "", "", ""};
    }
    const auto ready = session.ask(node.url, {.target = "/readyz"});
    const auto metrics = session.ask(node.url, {.target = "/metrics"});
    const auto answer = ready ? parse(ready->body) : std::nullopt;
    const std::string why = answer ? cell(*answer, "detail") : "";
    return {id_text(node),
            node.url,
            node.view->version,
            ready && ready->status == 200 ? "yes" : "no: " + why,
            cell(*document, "role"),
            cell(*document, "applied_index"),
            metrics ? in_gigabytes(gauge(metrics->body, "concordat_disk_free_bytes")) : ""};
}

ExitCode show_nodes(const Session& session) {
    std::vector<Row> rows{
        {"NODE", "API", "VERSION", "READY", "ROLE", "APPLIED INDEX", "DISK FREE"}};
    Session each(brief(session.settings()));
    const Survey survey = survey_group(session.settings());
    for (const NodeAnswer* node : distinct_nodes(survey)) {
        rows.push_back(row_of(each, *node));
    }
    fmt::print("{}", format_table(rows));
    const GroupFindings findings = findings_of(survey);
    print_findings(findings);
    constexpr std::size_t ready = 3;
    const bool are_ready = std::all_of(rows.begin() + 1, rows.end(),
                                       [](const Row& row) { return row.at(ready) == "yes"; });
    return are_ready && findings.decides && findings.troubles.empty() ? ExitCode::ok
                                                                      : ExitCode::unhealthy;
}

/// A node that was silent a moment ago is not waited for again.
std::string text_for_report(Session& session, const NodeAnswer& node, std::string_view what) {
    if (node.status == 0) {
        return "no answer: " + node.error + "\n";
    }
    const auto answer = session.ask(node.url, {.target = fmt::format("/{}", what)});
    return answer ? answer->body : "no answer: " + answer.error() + "\n";
}

ExitCode write_report(const Session& session, const std::filesystem::path& folder) {
    std::error_code error;
    std::filesystem::create_directories(folder, error);
    Session each(brief(session.settings()));
    const Survey survey = survey_group(session.settings());
    std::map<std::uint64_t, int> seen; // two groups may use the same ids
    for (const NodeAnswer* node : distinct_nodes(survey)) {
        std::string id = node->id == 0 ? "unknown" : id_text(*node);
        if (const int count = ++seen[node->id]; count > 1) {
            id += fmt::format(".{}", count);
        }
        for (const std::string_view what : {"v1/cluster", "readyz", "healthz", "metrics",
                                            "v1/participants", "v1/audit?limit=200"}) {
            std::string name = fmt::format("node-{}-{}", id, what.substr(0, what.find('?')));
            std::replace(name.begin(), name.end(), '/', '-');
            if (!write_whole_file(folder / name, text_for_report(each, *node, what), of_report)) {
                fmt::print(stderr, "concordat: {}: {}\n", (folder / name).string(),
                           std::strerror(errno));
                return ExitCode::refused;
            }
        }
    }
    fmt::print(stderr,
               "concordat: {} has what each node says of itself: no payloads and no tokens, but "
               "names and addresses. Add the nodes' logs\n",
               folder.string());
    if (answer_to_show(survey) == nullptr) {
        return report_silence(survey);
    }
    const GroupFindings findings = findings_of(survey);
    print_findings(findings);
    return findings.decides ? ExitCode::ok : ExitCode::unhealthy;
}

} // namespace

void add_nodes_commands(CommandLine& line, CLI::App& group) {
    line.on(*group.add_subcommand(
                "nodes", "Show each node's version, readiness, log position and free disk space"),
            show_nodes);
    const auto folder = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "report", "Collect diagnostics from every node into a folder, for a bug report");
    command.add_option("DIR", *folder, "Output directory")->required();
    line.on(command, [folder](Session& session) { return write_report(session, *folder); });
}

} // namespace concordat::cli
