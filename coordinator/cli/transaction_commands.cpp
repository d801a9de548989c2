#include "coordinator/cli/transaction_commands.hpp"

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/wait_commands.hpp"
#include "participant-sdk/base/command_line/command_line.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace concordat::cli {
namespace {

std::string random_key() {
    std::random_device device;
    return fmt::format("cli-{:08x}{:08x}{:08x}{:08x}", device(), device(), device(), device());
}

struct Submit {
    std::string file;
    std::string xid;
    std::string key;
    std::vector<std::string> branches;
    std::vector<std::string> metadata;
    std::string protocol;
    std::string timeout;
    std::optional<unsigned> wait;
    bool async = false;
    bool completion = false;
};

std::optional<std::string> body_of(const Submit& arguments) {
    if (!arguments.file.empty()) {
        return read_all(arguments.file);
    }
    SubmissionArguments submission;
    submission.protocol = arguments.protocol;
    submission.timeout = arguments.timeout;
    submission.to_completion = arguments.completion;
    for (const std::string& text : arguments.branches) {
        BranchArgument& branch = submission.branches.emplace_back();
        if (!split_pair(text, "--branch", branch.participant, branch.payload)) {
            return std::nullopt;
        }
    }
    for (const std::string& text : arguments.metadata) {
        std::string name;
        std::string value;
        if (!split_pair(text, "--metadata", name, value)) {
            return std::nullopt;
        }
        submission.metadata.insert_or_assign(name, value);
    }
    return submission_body(submission);
}

/// Lost output must not change the exit code: a script would submit the transaction again.
void print_submitted(const std::string& body, bool json) {
    bool is_printed = true;
    try {
        print_transaction(body, json);
    } catch (const std::system_error&) {
        is_printed = false;
    }
    if (std::fflush(stdout) != 0 || !is_printed) {
        std::clearerr(stdout);
        fmt::print(stderr, "concordat: the output cannot be written. The transaction is {}\n",
                   transaction_facts(body).value_or(TransactionFacts{}).xid);
    }
}

ExitCode submit(Session& session, const Submit& arguments) {
    if (arguments.file.empty() && arguments.branches.empty()) {
        fmt::print(stderr, "concordat: a FILE or at least one --branch is needed\n");
        return ExitCode::usage;
    }
    auto body = body_of(arguments);
    if (!body) {
        return ExitCode::usage;
    }
    ApiRequest request;
    request.method = arguments.xid.empty() ? "POST" : "PUT";
    request.target = arguments.xid.empty()
                         ? "/v1/transactions"
                         : "/v1/transactions/" + transport::percent_encode(arguments.xid);
    request.body = std::move(*body);
    const std::string key = arguments.key.empty() ? random_key() : arguments.key;
    if (arguments.xid.empty()) {
        // So that the next server can be asked when an answer is lost.
        request.headers.emplace_back("Idempotency-Key", key);
    }
    if (arguments.async) {
        request.headers.emplace_back("Prefer", "respond-async");
    } else if (arguments.wait) {
        request.headers.emplace_back("Prefer", fmt::format("wait={}", *arguments.wait));
    }
    const auto answer = session.send(request);
    if (!answer) {
        if (answer.error() == ExitCode::outcome_unknown) {
            fmt::print(
                stderr,
                "concordat: it may have begun; the same command with {} {} tells, and begins "
                "it only if it has not\n",
                arguments.xid.empty() ? "--idempotency-key" : "--xid",
                arguments.xid.empty() ? key : arguments.xid);
        }
        return answer.error();
    }
    print_submitted(answer->body, session.settings().json);
    return report_outcome(answer->body, !arguments.async && answer->status != 201);
}

void add_submit(CommandLine& line, CLI::App& group) {
    auto arguments = std::make_shared<Submit>();
    CLI::App& command = *group.add_subcommand("submit", "Begin a transaction and wait for it");
    command.footer("Example:\n  concordat txn submit --xid order-17 --branch inventory='{\"sku\": "
                   "\"lamp\", \"quantity\": 1}'");
    command.add_option("FILE", arguments->file, "Request body as JSON; - is standard input");
    auto* branch = command.add_option("--branch", arguments->branches,
                                      "PARTICIPANT=PAYLOAD, the payload as JSON; repeat");
    branch->take_all()->allow_extra_args(false)->excludes("FILE");
    command.add_option("--metadata", arguments->metadata, "NAME=VALUE; repeat")
        ->take_all()
        ->allow_extra_args(false)
        ->excludes("FILE");
    command
        .add_option("--protocol", arguments->protocol, "2pc or 3pc; a saga needs a FILE with steps")
        ->check(CLI::IsMember({"2pc", "3pc"}))
        ->excludes("FILE");
    command
        .add_option("--txn-timeout", arguments->timeout,
                    "Abort if still undecided after this time, e.g. 30s")
        ->excludes("FILE");
    command
        .add_option("--xid", arguments->xid,
                    "Transaction id; by default the coordinator generates one")
        ->check(not_empty);
    command
        .add_option("--idempotency-key", arguments->key,
                    "Key that makes a retry safe; random by default")
        ->check(not_empty);
    command.add_option("--wait", arguments->wait, "Seconds to wait for the decision")
        ->transform(as_seconds);
    command.add_flag("--async", arguments->async, "Return when the transaction is durable");
    command.add_flag("--completion", arguments->completion, "Wait for all acknowledgements")
        ->excludes("FILE");
    line.on(command, [arguments](Session& session) { return submit(session, *arguments); });
}

void add_get(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string xid;
        bool stale = false;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand("get", "Show a transaction and its timeline");
    command.footer("Example:\n  concordat txn get order-17");
    command.add_option("XID", arguments->xid)->required();
    command.add_flag("--stale", arguments->stale,
                     "Read the node's own state, which may lag behind");
    line.on(command, [arguments](Session& session) {
        return show(session,
                    {.target = transaction_path(arguments->xid,
                                                arguments->stale ? "?consistency=stale" : "")},
                    print_transaction);
    });
}

/// Force sends no seal. A service whose `confirm` fails, for example, repeats it by itself.
void warn_if_answering(Session& session, const ApiAnswer& settled, const std::string& step) {
    const auto listed = session.ask(settled.server, {.target = "/v1/participants?health=true"});
    if (const auto name =
            participant_that_answers(settled.body, step, listed ? listed->body : "")) {
        fmt::print(stderr,
                   "concordat: warning: {} still answers, and was not told. It may yet carry out "
                   "the step, such as a failed confirm. Check its data when it works again\n",
                   *name);
    }
}

void add_settle(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string xid;
        std::string step;
        std::string reason;
        bool force = false;
        unsigned wait = usual_wait;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand(
        "settle", "Record that you have handled a saga step, or its undo, by hand");
    command.add_option("XID", arguments->xid)->required();
    command.add_option("--step", arguments->step, "The step's name")->required();
    command.add_option("--reason", arguments->reason, "What was done, for the audit trail")
        ->required();
    command.add_flag("--force", arguments->force, "Its participant will never answer again");
    command.add_option("--wait", arguments->wait, "Seconds to wait for the saga; default 10")
        ->transform(as_seconds);
    line.on(command, [arguments](Session& session) {
        const auto answer = session.send(
            {.method = "POST",
             .target = transaction_path(arguments->xid, "/settle"),
             .body = settlement_body(arguments->step, arguments->reason, arguments->force),
             .headers = {prefer_wait(arguments->wait)}});
        if (!answer) {
            return answer.error();
        }
        print_transaction(answer->body, session.settings().json);
        if (arguments->force) {
            warn_if_answering(session, *answer, arguments->step);
        }
        const auto facts = transaction_facts(answer->body);
        return facts ? report_undecided(*facts) : ExitCode::ok;
    });
}

void add_answer(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string xid;
        AnswerArguments answer;
        bool is_not_done = false;
    };
    auto arguments = std::make_shared<Arguments>();
    AnswerArguments& answer = arguments->answer;
    CLI::App& command = *group.add_subcommand(
        "answer", "Record whether a call to an external HTTP API took effect");
    command.add_option("XID", arguments->xid)->required();
    command.add_option("--step", answer.step, "The step's name")->required();
    command.add_flag("--undo", answer.undo, "Answer for the step's undo");
    command.add_option("--call", answer.call, "The call in doubt, as `txn get` names it");
    auto* done = command.add_flag("--done", answer.is_done, "The call took effect");
    command.add_option("--result", answer.result, "With --done: the step's result, as JSON")
        ->needs(done);
    command
        .add_flag("--not-done", arguments->is_not_done,
                  "The call had no effect; it is retried if still needed")
        ->excludes(done);
    command.add_option("--reason", answer.reason, "How you know, for the audit trail")->required();
    line.on(command, [arguments](Session& session) {
        if (!arguments->answer.is_done && !arguments->is_not_done) {
            fmt::print(stderr, "concordat: --done or --not-done is needed\n");
            return ExitCode::usage;
        }
        if (!arguments->answer.result.empty() && !is_json(arguments->answer.result, "--result")) {
            return ExitCode::usage;
        }
        return show(session,
                    {.method = "POST",
                     .target = transaction_path(arguments->xid, "/answer"),
                     .body = answer_body(arguments->answer),
                     .repeatable = arguments->answer.is_done},
                    print_transaction);
    });
}

} // namespace

std::string transaction_path(const std::string& xid, std::string_view rest) {
    return "/v1/transactions/" + transport::percent_encode(xid) + std::string(rest);
}

std::pair<std::string, std::string> prefer_wait(unsigned seconds) {
    return {"Prefer", fmt::format("wait={}", seconds)};
}

ExitCode report_undecided(const TransactionFacts& facts) {
    if (!facts.outcome.empty()) {
        return ExitCode::ok;
    }
    fmt::print(stderr, "concordat: {} is not decided yet, and can still commit{}\n", facts.xid,
               facts.waits_for.empty() ? "" : "; it waits for");
    for (const std::string& one : facts.waits_for) {
        fmt::print(stderr, "  {}\n", one);
    }
    if (facts.is_saga) {
        fmt::print(stderr,
                   "A participant that never answers again: concordat txn settle {} --step NAME "
                   "--force --reason TEXT\n",
                   facts.xid);
    }
    return ExitCode::outcome_unknown;
}

ExitCode report_outcome(const std::string& body, bool asked_to_wait) {
    const auto facts = transaction_facts(body);
    if (!facts) {
        fmt::print(stderr, "concordat: the answer is not a transaction. Check --server\n");
        return ExitCode::outcome_unknown;
    }
    if (facts->outcome == name_of(Outcome::committed)) {
        return ExitCode::ok;
    }
    if (facts->outcome == name_of(Outcome::aborted)) {
        fmt::print(stderr, "concordat: {} is aborted{}{}\n", facts->xid,
                   facts->detail.empty() ? "" : ": ", facts->detail);
        return ExitCode::refused;
    }
    if (!asked_to_wait) {
        return ExitCode::ok;
    }
    fmt::print(stderr, "concordat: {} is undecided; see concordat txn watch {}\n", facts->xid,
               facts->xid);
    return ExitCode::outcome_unknown;
}

void add_transaction_commands(CommandLine& line) {
    CLI::App& group = *line.parser.add_subcommand("txn", "Transactions");
    group.require_subcommand(1);
    add_submit(line, group);
    add_get(line, group);
    add_transaction_list(line, group);
    add_transaction_watch(line, group);
    add_transaction_retry(line, group);
    add_settle(line, group);
    add_answer(line, group);
    add_transaction_abort(line, group);
    add_wait_commands(line, group);
}

} // namespace concordat::cli
