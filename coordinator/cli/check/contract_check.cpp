#include "coordinator/cli/check/contract_check.hpp"

#include "coordinator/cli/check/contract_answers.hpp"
#include "coordinator/cli/check/contract_peers.hpp"
#include "coordinator/cli/check/contract_texts.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iterator>
#include <stdexcept>
#include <thread>
#include <utility>

namespace concordat::cli {
namespace {

using std::chrono::steady_clock;

constexpr std::string_view rule_of_3pc =
    R"(A service that cannot do three-phase commit must vote no to "protocol": "3pc")";
constexpr const char* capability = "4f2a";
constexpr std::chrono::seconds patience{20}; ///< with "later"
constexpr std::chrono::milliseconds pause_between_looks{100};
constexpr std::size_t longest_id = 64;

/// What a step says when its answer is wrong.
struct Wrong : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// The service lacks an optional feature.
struct Skipped : std::runtime_error {
    using std::runtime_error::runtime_error;
};

} // namespace

class ContractCheck::Impl {
public:
    Impl(ContractCheckOptions options, Settings settings)
        : options_(std::move(options)),
          name_(options_.participant.empty() ? "checked" : options_.participant),
          participant_(settings),
          unauthenticated_(without_token(std::move(settings))),
          peers_(options_.listen),
          vectors_(Json::parse(contract_vectors())),
          run_(fmt::format("{:x}{:x}",
                           std::chrono::system_clock::now().time_since_epoch().count() / 1'000'000 %
                               0xFFFFFFF,
                           ::getpid() % 0xFFF)) {}

    std::expected<std::vector<Finding>, std::string> run() {
        if (auto listening = peers_.start(); !listening) {
            return std::unexpected(options_.listen + ": " + listening.error());
        }
        if (auto why = why_it_cannot_be_checked(); !why.empty()) {
            return std::unexpected(std::move(why));
        }
        // Checks that wait for the participant's recovery run in parallel with the others.
        const auto in_doubt = wanted(Turn::beside);
        const bool take_turns = !in_doubt.empty() && !prepares_two_at_once();
        if (take_turns) {
            fmt::print(stderr, "concordat: two branches with the payload of --yes cannot be "
                               "prepared at once, so the checks run one after the other\n");
        }
        std::vector<Finding> late(in_doubt.size());
        std::vector<std::jthread> waiting;
        waiting.reserve(in_doubt.size());
        for (std::size_t i = 0; i < in_doubt.size(); ++i) {
            waiting.emplace_back([this, &late, &in_doubt, i] { late[i] = examine(*in_doubt[i]); });
            if (take_turns) {
                waiting.clear();
            }
        }
        std::vector<Finding> findings;
        for (const Json* check : wanted(Turn::first)) {
            findings.push_back(examine(*check));
        }
        waiting.clear();
        std::ranges::move(late, std::back_inserter(findings));
        // A restart would take the others' branches by surprise: it comes last.
        for (const Json* check : wanted(Turn::last)) {
            findings.push_back(examine(*check));
        }
        return findings;
    }

private:
    /// One check: its transaction, how often it has called, and what it was told.
    struct Case {
        std::string xid;
        std::atomic<unsigned> attempt = 0;
        std::string result = "null"; ///< raw JSON text
        std::string outcome{};       ///< in the last answer
    };
    enum class Turn : std::uint8_t { beside, first, last };

    static Turn turn_of(const Json& check) {
        return check.at("group") == "doubt"            ? Turn::beside
               : check.value("needs", "") == "restart" ? Turn::last
                                                       : Turn::first;
    }

    static Settings without_token(Settings settings) {
        settings.token_file.clear();
        return settings;
    }

    [[nodiscard]] std::vector<const Json*> wanted(Turn turn) const {
        std::vector<const Json*> found;
        for (const Json& check : vectors_.at("checks")) {
            if (turn_of(check) == turn && (check.at("group") == "steps") == options_.steps &&
                cell(check, "name").find(options_.only) != std::string::npos) {
                found.push_back(&check);
            }
        }
        return found;
    }

    std::string new_xid(bool is_long) {
        std::string xid = fmt::format("chk.{}-{:03}_", run_, ++cases_);
        xid.resize(is_long ? longest_id : xid.size(), 'Z');
        return xid;
    }

    /// Empty: it does the step that --yes names.
    std::string why_it_does_no_steps() {
        Case one{new_xid(false)};
        const ContractAnswer done = send(one, {{"send", "commit-one-phase"}});
        if (done.status == 0) {
            return options_.url + ": " + done.text;
        }
        if (lacks_secret(done) || lacks_metadata(done)) {
            return advice_on_options(done);
        }
        if (cell(done.body, "outcome") == "aborted" || done.status == 409) {
            return refusal_of_yes(done);
        }
        if (done.status != 200) {
            return fmt::format("{} does no steps: POST /v1/branches/XID/0/commit-one-phase was "
                               "answered {} {}",
                               options_.url, done.status, done.text);
        }
        return {};
    }

    [[nodiscard]] std::string advice_on_options(const ContractAnswer& answer) const {
        if (lacks_metadata(answer)) {
            return "the service declares metadata: give each key a value with --metadata KEY=VALUE";
        }
        return fmt::format(
            "{} {} (HTTP {}). The check needs the same secret file at both ends: run "
            "`openssl rand -hex 32 > secret`, start the service with that file as its "
            "secret file, and add `--secret-file secret` to this command",
            options_.url, answer.status == 401 ? "wants a secret, or another one" : "has no secret",
            answer.status);
    }

    /// Empty: it is a participant, and does the work that --yes names.
    std::string why_it_cannot_be_checked() {
        if (options_.steps) {
            return why_it_does_no_steps();
        }
        const Case asked{new_xid(false)};
        const ContractAnswer state = ask_state(asked, capability);
        if (state.status == 0) {
            return options_.url + ": " + state.text;
        }
        if (state.status != 401 && !state.body.contains("state")) {
            return fmt::format("{} is no participant: GET /v1/branches/XID/0 was answered {} {}",
                               options_.url, state.status, state.text);
        }
        Case one{new_xid(false)};
        const ContractAnswer vote = send(one, {{"send", "prepare"}});
        if (vote.status == 0) {
            return options_.url + " does not answer a PREPARE: " + vote.text;
        }
        if (lacks_secret(vote) || lacks_metadata(vote)) {
            return advice_on_options(vote);
        }
        send(one, {{"send", "abort"}});
        if (vote.status == 200 && cell(vote.body, "vote") == "no") {
            return refusal_of_yes(vote);
        }
        Case other{new_xid(false)};
        const Json three{{"send", "prepare"}, {"with", {{"protocol", "3pc"}, {"quorum", 2}}}};
        const ContractAnswer answer = send(other, three);
        speaks_3pc_ = is_right(answer, vectors_.at("answers").at("yes"));
        refuses_3pc_ = is_right(answer, vectors_.at("answers").at("refused"));
        send(other, {{"send", "abort"}});
        return {};
    }

    /// False if the work locks the same row each time, for example one fixed account.
    bool prepares_two_at_once() {
        Case first{new_xid(false)};
        Case second{new_xid(false)};
        send(first, {{"send", "prepare"}});
        const ContractAnswer vote = send(second, {{"send", "prepare"}});
        send(first, {{"send", "abort"}});
        send(second, {{"send", "abort"}});
        return is_right(vote, vectors_.at("answers").at("yes"));
    }

    [[nodiscard]] std::string what_is_missing(const std::string& need) const {
        if (need == "3pc" && !speaks_3pc_) {
            return "it takes no part in three-phase commit";
        }
        if (need == "secret" && participant_.settings().token_file.empty()) {
            return "needs --secret-file";
        }
        if (need == "restart" && options_.restart.empty()) {
            return "needs --restart";
        }
        return {};
    }

    Finding examine(const Json& check) {
        Finding finding;
        finding.name = cell(check, "name");
        finding.sentence = cell(check, "sentence");
        finding.why = what_is_missing(check.at("group") == "3pc" ? "3pc" : cell(check, "needs"));
        if (check.at("group") == "3pc" && !speaks_3pc_ && !refuses_3pc_) {
            finding.verdict = Finding::Verdict::wrong;
            finding.why =
                fmt::format("a prepare of three-phase commit got no vote. {}", rule_of_3pc);
            return finding;
        }
        if (!finding.why.empty()) {
            finding.verdict = Finding::Verdict::skipped;
            return finding;
        }
        for (int time = check.value("times", 1); time > 0 && finding.why.empty(); --time) {
            Case one{new_xid(check.value("long_xid", false))};
            try {
                for (const Json& step : check.at("steps")) {
                    carry_out(one, step);
                }
            } catch (const Skipped& skipped) {
                finding.verdict = Finding::Verdict::skipped;
                finding.why = skipped.what();
                send(one, {{"send", "abort"}});
            } catch (const std::exception& wrong) {
                finding.verdict = Finding::Verdict::wrong;
                finding.why = wrong.what();
                if (check.at("group") == "3pc") {
                    finding.why += fmt::format(". {}", rule_of_3pc);
                }
                if (state_of(one) == "prepared") { // its locks would make later checks fail
                    send(one, {{"send", "abort"}});
                }
            }
        }
        return finding;
    }

    void carry_out(Case& one, const Json& step) {
        if (step.contains("together")) {
            together(one, step);
        } else if (step.contains("send") || step.contains("ballot")) {
            const ContractAnswer answer = send(one, step);
            if (step.contains("expect")) {
                require(answer, step.at("expect"), contract::words_of(step));
            }
            one.outcome = cell(answer.body, "outcome");
            if (step.contains("result")) {
                check_result(one, step, answer);
            }
        } else if (step.contains("state")) {
            check_state(one, step);
        } else if (step.contains("effects")) {
            const Json& right = step.at("effects");
            check_effects(one, right.is_number() ? right.get<int>()
                                                 : static_cast<int>(one.outcome == "committed"));
        } else if (step.contains("coordinator") || step.contains("peer")) {
            const bool as_peer = step.contains("peer");
            Json answer = step.at(as_peer ? "peer" : "coordinator");
            answer["xid"] = one.xid;
            peers_.tell(one.xid + step.value("path", ""), as_peer, std::move(answer));
        } else if (step.contains("proposes")) {
            wait_for_ballot(one, step);
        } else if (step.contains("until") || step.contains("stays")) {
            watch(one, step);
        } else if (step.contains("asked")) {
            check_question(one, step);
        } else if (step.contains("restart")) {
            restart(one);
        }
    }

    void require(const ContractAnswer& answer, const std::string& right, const std::string& sent) {
        if (!is_right(answer, vectors_.at("answers").at(right))) {
            throw Wrong(fmt::format("{} was answered {} {}; right is \"{}\"", sent, answer.status,
                                    answer.text, right));
        }
        if (!answer.breach.empty()) {
            throw Wrong(fmt::format("{} was answered {} {}; {}", sent, answer.status, answer.text,
                                    answer.breach));
        }
    }

    void check_result(Case& one, const Json& step, const ContractAnswer& answer) const {
        const std::string returned = answer.result.empty() ? "null" : answer.result;
        const bool is_first = step.at("result") == "first";
        if (step.value("with", Json::object()).contains("wants_result") && answer.result.empty()) {
            if (is_first) {
                throw Skipped("it returns no result with its vote");
            }
            throw Wrong(contract::words_of(step) + " told no result, although it was told before");
        }
        if (is_first) {
            one.result = returned;
        } else if (options_.steps ? Json::parse(returned) != Json::parse(one.result)
                                  : returned != one.result) {
            throw Wrong(fmt::format("{} told the result {}; right is {}, as before",
                                    contract::words_of(step), returned, one.result));
        }
    }

    void together(Case& one, const Json& step) {
        const Json& calls = step.at("together");
        std::vector<ContractAnswer> answers(calls.size());
        std::vector<std::jthread> callers;
        callers.reserve(calls.size());
        for (std::size_t i = 0; i < calls.size(); ++i) {
            callers.emplace_back(
                [this, &one, &answers, &calls, i] { answers[i] = send(one, calls[i]); });
        }
        callers.clear();
        if (step.contains("each")) {
            for (const ContractAnswer& answer : answers) {
                require(answer, step.at("each"), "one of two calls at the same time");
            }
        }
        if (step.contains("one_of_them") &&
            std::ranges::none_of(answers, [&](const ContractAnswer& answer) {
                return is_right(answer, vectors_.at("answers").at(cell(step, "one_of_them")));
            })) {
            require(answers.front(), step.at("one_of_them"), "each of two calls at the same time");
        }
    }

    void check_state(Case& one, const Json& step) {
        const ContractAnswer answer = wait_for_state(one, step.value("capability", capability));
        const std::string wanted = step.at("state");
        if (wanted == "forbidden") {
            require(answer, wanted,
                    "a question with the capability " + step.at("capability").dump());
        } else if (cell(answer.body, "state") != wanted) {
            throw Wrong(fmt::format("the branch is {}; right is \"{}\"", answer.text, wanted));
        }
    }

    void check_effects(const Case& one, int wanted) {
        if (options_.count.empty()) {
            return;
        }
        const auto printed = contract::output_of(options_.count, one.xid);
        int found = -1;
        if (printed) {
            std::from_chars(printed->data(), printed->data() + printed->size(), found);
        }
        if (found != wanted) {
            throw Wrong(fmt::format("{} has {} effects; right are {}", one.xid, found, wanted));
        }
    }

    void watch(Case& one, const Json& step) {
        const bool must_change = step.contains("until");
        const std::string wanted = step.at(must_change ? "until" : "stays");
        const auto end = steady_clock::now() + std::chrono::seconds(step.at("seconds").get<int>());
        std::string state;
        do {
            std::this_thread::sleep_for(pause_between_looks);
            state = state_of(one);
        } while (steady_clock::now() < end && (state == wanted) != must_change);
        if (state != wanted) {
            throw Wrong(fmt::format("the branch is {} after {} s; right is {}", state,
                                    step.at("seconds").dump(), wanted));
        }
    }

    void wait_for_ballot(const Case& one, const Json& step) {
        const std::string phase = step.at("proposes");
        const auto end = steady_clock::now() + std::chrono::seconds(step.at("seconds").get<int>());
        std::vector<Json> requests;
        std::string state;
        do {
            std::this_thread::sleep_for(pause_between_looks);
            state = state_of(one); // first: a ballot comes before the decision
            requests = peers_.ballots(one.xid, phase);
        } while (requests.empty() && state != "committed" && state != "aborted" &&
                 steady_clock::now() < end);
        if (requests.empty()) {
            throw Wrong(fmt::format(
                "the branch is {}, and no peer was sent ballots/{}. A service that votes yes in "
                "three-phase commit must start ballots: upgrade its library and run `concordat "
                "schema apply --database URL`, or follow \"Branches in doubt\" in "
                "docs/reference/contract.md, or "
                "vote no to \"protocol\": \"3pc\"",
                state, phase));
        }
        for (const Json& request : requests) {
            if (cell(request, "capability") != capability ||
                request.value("value", Json()) != step.value("value", Json())) {
                throw Wrong(fmt::format("it sent ballots/{} with {}; right is the capability "
                                        "\"{}\" and the value {}",
                                        phase, request.dump(), capability,
                                        step.value("value", Json()).dump()));
            }
        }
    }

    void check_question(const Case& one, const Json& step) {
        const std::string header = step.at("asked");
        const std::string wanted =
            options_.participant.empty()
                ? step.at("value").get<std::string>()
                : contract::replaced(step.at("value").get<std::string>(), "checked-name", name_);
        const auto values = peers_.asked(one.xid, header);
        if (std::ranges::find(values, wanted) == values.end()) {
            throw Wrong(fmt::format("it asked with {}: \"{}\"; right is \"{}\"", header,
                                    values.empty() ? "" : values.front(), wanted));
        }
    }

    void restart(Case& one) {
        if (const auto done = contract::output_of(options_.restart, one.xid); !done) {
            throw Wrong(done.error());
        }
        const auto end = steady_clock::now() + patience;
        const auto serves = [this](int status) {
            // A service that does steps alone need not tell states.
            return options_.steps ? status != 0 && status < 500 : status == 200;
        };
        while (!serves(ask_state(one, capability).status)) {
            if (steady_clock::now() > end) {
                throw Wrong("it does not answer after the restart");
            }
            std::this_thread::sleep_for(pause_between_looks);
        }
    }

    std::string state_of(const Case& one) {
        return cell(wait_for_state(one, capability).body, "state");
    }

    /// A service may answer "later" while another call, or its recovery, is at work on the branch.
    ContractAnswer wait_for_state(const Case& one, const std::string& shown) {
        return repeat_while_later([&] { return ask_state(one, shown); });
    }

    ContractAnswer ask_state(const Case& one, const std::string& shown) {
        ApiRequest request{.target = fmt::format("/v1/branches/{}/0", one.xid)};
        if (!shown.empty()) {
            request.headers.emplace_back("Concordat-Capability", shown);
        }
        return exchange(participant_, request);
    }

    /// A call of the coordinator or a peer; repeated while the answer is "later".
    ContractAnswer send(Case& one, const Json& step) {
        const bool is_ballot = step.contains("ballot");
        const std::string operation = step.at(is_ballot ? "ballot" : "send");
        ApiRequest request{.method = "POST",
                           .target = fmt::format("/v1/branches/{}/{}/{}{}", one.xid,
                                                 step.value("branch", 0),
                                                 is_ballot ? "ballots/" : "", operation)};
        const Json& headers =
            vectors_.at("headers").value(options_.steps ? "steps" : "", Json::object());
        for (const auto& header : headers.items()) {
            request.headers.emplace_back(header.key(), header.value().get<std::string>());
        }
        const std::string secret = step.value("secret", "");
        if (secret == "wrong") {
            request.headers.emplace_back("Authorization", "Bearer not-the-secret-of-anybody");
        }
        if (operation == "prepare") {
            request.headers.emplace_back(wire::work_header,
                                         wire::digest_of_value(payload_of(one, step)));
        }
        return repeat_while_later([&] {
            request.body =
                is_ballot ? contract::ballot_of(step, capability) : body_of(one, step, operation);
            return exchange(secret.empty() ? participant_ : unauthenticated_, request);
        });
    }

    static ContractAnswer repeat_while_later(const std::function<ContractAnswer()>& call) {
        const auto end = steady_clock::now() + patience;
        while (true) {
            const ContractAnswer answer = call();
            const bool is_later =
                answer.status == 425 || answer.status == 429 || answer.status == 503;
            if (!is_later || lacks_metadata(answer) || steady_clock::now() > end) {
                return answer;
            }
            std::this_thread::sleep_for(pause_between_looks);
        }
    }

    std::string body_of(Case& one, const Json& step, const std::string& operation) {
        if (step.contains("raw")) {
            return step.at("raw");
        }
        Json body{{"operation", operation},
                  {"epoch", step.value("epoch", 10)},
                  {"attempt", ++one.attempt},
                  {"protocol", "2pc"},
                  {"participant", name_}};
        const bool has_work = operation == "prepare" || operation == "commit-one-phase";
        if (has_work) {
            body.update(Json{{"capability", capability},
                             {"participants", Json::array()},
                             {"coordinators", Json::array()}});
        }
        if (!options_.metadata.empty()) {
            body["metadata"] = options_.metadata;
        }
        if (step.contains("with")) {
            body.update(
                Json::parse(contract::replaced(step.at("with").dump(), "$here", peers_.url())));
        }
        if (!options_.participant.empty()) { // the service refuses other names
            body["participant"] = name_;
        }
        for (const Json& name : step.value("without", Json::array())) {
            if (name != "participant" || options_.participant.empty()) { // else it chooses the work
                body.erase(name.get<std::string>());
            }
        }
        std::string text = body.dump();
        if (has_work) { // as it stands: the order of its members is part of a check
            text.insert(text.size() - 1, ",\"payload\":" + payload_of(one, step));
        }
        return text;
    }

    std::string payload_of(const Case& one, const Json& step) const {
        const Json wanted = step.value("payload", Json("yes"));
        if (wanted.is_object()) {
            return wanted.at("json").dump();
        }
        const bool undoes = wanted == "undo" && !options_.undo.empty();
        const std::string text = contract::replaced(undoes           ? options_.undo
                                                    : wanted == "no" ? options_.no
                                                                     : options_.yes,
                                                    "$id", one.xid);
        if (wanted == "undo") {
            return fmt::format(R"({{"compensates":"checked","branch":0,"payload":{},"result":{}}})",
                               text, one.result);
        }
        return wanted == "reordered" ? contract::reordered(text) : text;
    }

    ContractAnswer exchange(Session& session, const ApiRequest& request) const {
        const auto got = session.ask(options_.url, request);
        if (!got) {
            return {.text = "no answer: " + got.error()};
        }
        Json body = Json::parse(got->body, nullptr, false);
        constexpr std::size_t enough = 300;
        return {.status = got->status,
                .body = body.is_object() ? std::move(body) : Json::object(),
                .text = got->body.substr(0, enough),
                .result = wire::decode_answer(200, got->body).value_or(wire::BranchAnswer{}).result,
                .breach =
                    options_.steps ? contract::breach_in(got->status, got->body) : std::string()};
    }

    const ContractCheckOptions options_;
    const std::string name_;
    Session participant_;
    Session unauthenticated_; ///< shows no secret
    ContractPeers peers_;
    const Json vectors_;
    const std::string run_;
    std::atomic<unsigned> cases_ = 0;
    bool speaks_3pc_ = false;
    bool refuses_3pc_ = false;
};

ContractCheck::ContractCheck(ContractCheckOptions options, Settings settings)
    : impl_(std::make_unique<Impl>(std::move(options), std::move(settings))) {}

ContractCheck::~ContractCheck() = default;

std::expected<std::vector<Finding>, std::string> ContractCheck::run() {
    return impl_->run();
}

} // namespace concordat::cli
