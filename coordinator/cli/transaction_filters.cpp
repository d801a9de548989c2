#include "coordinator/cli/transaction_filters.hpp"

#include "coordinator/cli/arguments.hpp"
#include "participant-sdk/base/transport/uri.hpp"

namespace concordat::cli {
namespace {

struct Filter {
    const char* option;
    const char* parameter;
    const char* text;
    const char* in_selection = nullptr; ///< the option in retry and abort, if it differs
};

constexpr Filter value_filters[] = {
    {"SEARCH", "search",
     "The beginning of an xid, a value in the metadata or a result, or key=value", "--search"},
    {"--state", "state", "active, precommitted, committing, aborting, committed or aborted"},
    {"--outcome", "outcome", "committed or aborted"},
    {"--reason", "reason", "Reason for the decision, e.g. participant_refused or deadline_passed",
     "--decision-reason"},
    {"--participant", "participant", "With a branch at this participant"},
    {"--older-than", "older_than", "Begun longer ago than this, e.g. 5m"},
    {"--newer-than", "newer_than", "Decided, or else begun, within this time, e.g. 10m"},
    {"--since", "since", "Decided, or else begun, at this time or later: 2026-01-31T08:00:00Z"},
    {"--until", "until", "Decided, or else begun, before this time"},
    {"--metadata", "metadata", "With this value in the metadata, or key=value"},
    {"--xid-prefix", "xid_prefix", "Only xids with this prefix"},
};
constexpr Filter flag_filters[] = {
    {"--in-doubt", "in_doubt", "Only those in which a participant may be in doubt"},
    {"--waiting", "waiting", "Only those that wait; with --participant, for that participant"},
    {"--needs-help", "needs_help", "Only sagas with a step or undo that is refused or in doubt"},
};
constexpr Filter page_options[] = {
    {"--order", "order", "newest (default) or xid"},
    {"--cursor", "cursor", "Where the previous page ended"},
    {"--limit", "limit", "Transactions on the page, 1 to 200"},
};

CLI::Option* add_value_filter(CLI::App& command, const Filter& filter,
                              const std::shared_ptr<ListParameters>& parameters) {
    return command.add_option_function<std::string>(
        filter.option,
        [parameters, name = filter.parameter](const std::string& value) {
            (*parameters)[name] = value;
        },
        filter.text);
}

CLI::Option* add_flag_filter(CLI::App& command, const Filter& filter,
                             const std::shared_ptr<ListParameters>& parameters) {
    return command.add_flag_callback(
        filter.option, [parameters, name = filter.parameter] { (*parameters)[name] = "true"; },
        filter.text);
}

} // namespace

ApiRequest list_request(const ListParameters& parameters) {
    std::string target = "/v1/transactions";
    for (const auto& [name, value] : parameters) {
        target += target.contains('?') ? '&' : '?';
        target += name + "=" + transport::percent_encode(value);
    }
    return {.target = target};
}

void add_list_filters(CLI::App& command, const std::shared_ptr<ListParameters>& parameters) {
    for (const Filter& filter : value_filters) {
        add_value_filter(command, filter, parameters);
    }
    for (const Filter& filter : page_options) {
        add_value_filter(command, filter, parameters);
    }
    for (const Filter& filter : flag_filters) {
        add_flag_filter(command, filter, parameters);
    }
}

void add_selection_filters(CLI::App& command, const std::shared_ptr<ListParameters>& parameters) {
    for (Filter filter : value_filters) {
        if (filter.in_selection != nullptr) {
            filter.option = filter.in_selection;
        }
        add_value_filter(command, filter, parameters)->check(not_empty)->group("Filters");
    }
    for (const Filter& filter : flag_filters) {
        add_flag_filter(command, filter, parameters)->group("Filters");
    }
    add_flag_filter(command, {"--all", "unfinished", "All that are unfinished"}, parameters)
        ->group("Filters");
}

} // namespace concordat::cli
