// `concordat completion bash|zsh`: a script made from the parser itself, so that it cannot lag
// behind the commands. For xids and names the script calls `concordat completion --list`.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <concordat/vocabulary.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <memory>

namespace concordat::cli {
namespace {

// Bash splits words at ":" and "=", so the script first joins them again. What a server returns is
// never expanded.
constexpr std::string_view script_frame = R"script(_concordat() {{
  local -a typed=() connection=()
  local word glue='' chain='' option='' words='' list='' current positionals=0
  for word in "${{COMP_WORDS[@]:1:COMP_CWORD}}"; do
    if [[ ${{#typed[@]}} -gt 0 && ( -n $glue || $word == [:=]* ) ]]; then
      typed[-1]+=$word
    else
      typed+=("$word")
    fi
    glue=''; [[ $word == [:=] ]] && glue=yes
  done
  current=${{typed[-1]}}
  for word in "${{typed[@]:0:${{#typed[@]}}-1}}"; do
    if [[ -n $option ]]; then
      case "$option" in {connection}) connection+=("$option" "${{word/#\~\//$HOME/}}") ;; esac
      option=''
    elif [[ $word == -*=* ]]; then
      case "${{word%%=*}}" in {connection}) connection+=("$word") ;; esac
    elif [[ $word == -* ]]; then
      case "$chain $word" in {with_value}) option=$word ;; esac
    else
      case "${{chain:+$chain }}$word" in
        {commands}) chain="${{chain:+$chain }}$word" ;;
        *) positionals=$((positionals + 1)) ;;
      esac
    fi
  done
  if [[ -z $option && $current == --*=* ]]; then
    option=${{current%%=*}} current=${{current#*=}}
  fi
  case "$chain $option" in
{cases}  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
  if [[ -n $list && $current != -* && ( -n $option || $positionals == 0 || $chain == 'txn retry' ) ]]; then
    COMPREPLY=()
    while IFS= read -r word; do
      COMPREPLY+=("$word")
    done < <("${{COMP_WORDS[0]}}" "${{connection[@]}}" completion --list "$list" --prefix "$current" 2>/dev/null)
  fi
}}
complete -o default -F _concordat concordat
)script";

/// The global options that say where the nodes are and who asks.
constexpr std::string_view connection_options = "-s|--server|--token-file|--ca|--certificate|--key";

struct ScriptParts {
    std::string commands;   ///< patterns of `case`
    std::string with_value; ///< patterns of `case`: "COMMAND OPTION"
    std::string cases;
};

template <class Word>
std::string spellings_of() {
    std::string words;
    for (const Word word : vocabulary::all<Word>) {
        words.append(name_of(word)).append(" ");
    }
    return words;
}

/// The assignment that offers the values of an option, or of the command's argument if `option` is
/// empty. Empty: they are not known.
std::string values_of(const std::string& command, const std::string& option) {
    const bool selects = command == "txn retry" || command == "txn abort";
    if (selects && !option.empty() && option != "--reason") {
        return values_of("txn list", option == "--decision-reason" ? "--reason" : option);
    }
    const std::string place = command + " " + option;
    if (place == "txn get " || place == "txn list --xid-prefix") {
        return "list=xids";
    }
    if (place == "txn watch " || place == "txn retry " || place == "txn abort " ||
        place == "txn settle " || place == "txn answer ") {
        return "list=unfinished";
    }
    if (place == "txn list --participant" || place == "participant set " ||
        place == "participant remove " || place == "participant secret " ||
        place == "participant pause " || place == "participant resume " ||
        place == "participant recheck " || place == "participant repaired " ||
        place == "restore-point --without" || place == "restore-point --unchecked") {
        return "list=participants";
    }
    if (place == "cluster transfer --to" || place == "member remove ") {
        return "list=nodes";
    }
    const std::string words =
        place == "txn list --state" ? "active precommitted committing aborting committed aborted"
        : place == "txn list --outcome"          ? spellings_of<Outcome>()
        : place == "txn list --reason"           ? spellings_of<vocabulary::DecisionReason>()
        : place == "txn list --order"            ? "newest xid"
        : place == "txn submit --protocol"       ? "2pc 3pc"
        : place == "access token --role"         ? spellings_of<vocabulary::Role>()
        : place == "completion "                 ? "bash zsh"
        : place == " -o" || place == " --output" ? "table json"
                                                 : "";
    return words.empty() ? "" : "words+=' " + words + "'";
}

/// "--server" and "-s"; none for an argument.
std::vector<std::string> spellings_of(const CLI::Option& option) {
    std::vector<std::string> names;
    for (const std::string& name : option.get_lnames()) {
        names.push_back("--" + name);
    }
    for (const std::string& name : option.get_snames()) {
        names.push_back("-" + name);
    }
    return names;
}

void add_to_script(ScriptParts& parts, const CLI::App& command, const std::string& path) {
    std::string words;
    for (const CLI::App* child : command.get_subcommands({})) {
        const std::string name = path.empty() ? child->get_name() : path + " " + child->get_name();
        words += child->get_name() + " ";
        parts.commands += fmt::format("{}'{}'", parts.commands.empty() ? "" : "|", name);
        add_to_script(parts, *child, name);
    }
    for (const CLI::Option* option : command.get_options()) {
        for (const std::string& name : spellings_of(*option)) {
            words += name.starts_with("--") && !option->get_group().empty() ? name + " " : "";
            if (option->get_expected_max() == 0) {
                continue;
            }
            // Global options may stand behind any command.
            const auto pattern = fmt::format("{}'{} {}'", path.empty() ? "*" : "", path, name);
            parts.with_value += (parts.with_value.empty() ? "" : "|") + pattern;
            if (const std::string values = values_of(path, name); !values.empty()) {
                parts.cases += fmt::format("    {}) {} ;;\n", pattern, values);
            }
        }
    }
    parts.cases += fmt::format("    '{} ') words='{}'; {} ;;\n", path, words, values_of(path, ""));
}

std::string script_for(const CLI::App& root, const std::string& shell) {
    ScriptParts parts;
    add_to_script(parts, root, "");
    return (shell == "zsh" ? "autoload -U +X bashcompinit && bashcompinit\n" : "") +
           fmt::format(fmt::runtime(script_frame), fmt::arg("connection", connection_options),
                       fmt::arg("with_value", parts.with_value),
                       fmt::arg("commands", parts.commands), fmt::arg("cases", parts.cases));
}

/// One name a line. A shell waits for them, so the time limit is short.
ExitCode print_names(const Session& session, const std::string& kind, const std::string& prefix) {
    const bool are_xids = kind == "xids" || kind == "unfinished";
    std::string target = kind == "nodes" ? "/v1/cluster" : "/v1/participants";
    if (are_xids) {
        target =
            fmt::format("/v1/transactions?order=newest&consistency=stale{}{}{}",
                        kind == "unfinished" ? "&unfinished=true" : "",
                        prefix.empty() ? "" : "&xid_prefix=", transport::percent_encode(prefix));
    }
    Settings brief = session.settings();
    brief.timeout_seconds = 2;
    Session hurried(std::move(brief));
    const auto answer = ask_any(hurried, {.target = target});
    const auto document = answer ? parse(answer->body) : std::nullopt;
    if (!document) {
        return ExitCode::unreachable;
    }
    for (const Json& item : items(*document, are_xids ? "transactions" : kind.c_str())) {
        const std::string name = cell(item, are_xids ? "xid" : kind == "nodes" ? "id" : "name");
        const bool is_plain = std::ranges::all_of(name, [](unsigned char letter) {
            return std::isalnum(letter) != 0 || letter == '.' || letter == '_' || letter == '-';
        });
        if (is_plain && name.starts_with(prefix)) { // the shell inserts it without quotes
            fmt::print("{}\n", name);
        }
    }
    return ExitCode::ok;
}

} // namespace

void add_completion_command(CommandLine& line) {
    struct Arguments {
        std::string shell;
        std::string list;
        std::string prefix;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *line.parser.add_subcommand("completion", "Print a completion script");
    command.add_option("SHELL", arguments->shell, "bash or zsh")
        ->check(CLI::IsMember({"bash", "zsh"}));
    // For the script; without a group they are left out of the help.
    command.add_option("--list", arguments->list)
        ->check(CLI::IsMember({"xids", "unfinished", "participants", "nodes"}))
        ->group("");
    command.add_option("--prefix", arguments->prefix)->group("");
    line.on(command, [&line, arguments](Session& session) {
        if (!arguments->list.empty()) {
            return print_names(session, arguments->list, arguments->prefix);
        }
        if (arguments->shell.empty()) {
            fmt::print(stderr, "concordat: SHELL is required: bash or zsh\n");
            return ExitCode::usage;
        }
        fmt::print("{}", script_for(line.parser, arguments->shell));
        return ExitCode::ok;
    });
}

} // namespace concordat::cli
