#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <memory>
#include <string>
#include <vector>

namespace concordat::cli {
namespace {

void print_audit(const std::string& body, bool json) {
    const auto document = parse(body);
    if (printed_raw(body, json, document) || !document) {
        return;
    }
    std::vector<Row> rows{{"AT", "WHO", "ACTION", "OBJECT", "REASON"}};
    for (const Json& action : items(*document, "actions")) {
        rows.push_back({cell(action, "at"), cell(action, "who"), cell(action, "action"),
                        cell(action, "object"), cell(action, "reason")});
    }
    fmt::print("{}", format_table(rows));
    if (cell(*document, "stale") == "true") {
        fmt::print(stderr, "concordat: this node reaches no leader, so newer actions may be "
                           "missing: ask another node\n");
    }
    if (const std::string cursor = cell(*document, "next_cursor"); !cursor.empty()) {
        fmt::print(stderr, "concordat: there are older ones: --cursor {}\n", cursor);
    }
}

} // namespace

void add_audit_command(CommandLine& line) {
    struct Arguments {
        std::string object;
        std::string cursor;
        unsigned limit = 50;
    };
    const auto arguments = std::make_shared<Arguments>();
    CLI::App& command =
        *line.parser.add_subcommand("audit", "List the actions of operators, newest first");
    command.add_option("--object", arguments->object, "Only on this xid, participant or node");
    command.add_option("--limit", arguments->limit, "Actions on the page, 1 to 200");
    command.add_option("--cursor", arguments->cursor, "Where the previous page ended");
    line.on(command, [arguments](Session& session) {
        std::string target = fmt::format("/v1/audit?limit={}", arguments->limit);
        if (!arguments->object.empty()) {
            target += "&object=" + transport::percent_encode(arguments->object);
        }
        if (!arguments->cursor.empty()) {
            target += "&cursor=" + transport::percent_encode(arguments->cursor);
        }
        return show(session, {.target = target}, print_audit);
    });
}

} // namespace concordat::cli
