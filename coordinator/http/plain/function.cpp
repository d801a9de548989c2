#include "coordinator/http/plain/function.hpp"

#include "coordinator/http/body_reading.hpp"
#include "coordinator/http/calls/header_fields.hpp"
#include "coordinator/http/plain/templates.hpp"
#include "coordinator/http/query_reading.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <array>
#include <span>

namespace concordat::http::plain {
namespace {

using wire::JsonReader;
using Roots = std::span<const std::string_view>;

constexpr std::size_t largest_function = 8UL << 10;
constexpr std::size_t most_pointers = 64;
constexpr core::Duration shortest_lingers = std::chrono::milliseconds{100};
constexpr core::Duration longest_lingers = std::chrono::hours{24};

// Where the pointers of a request lead, and those of an answer.
constexpr std::array<std::string_view, 7> roots_of_do{"xid",      "step",    "key",    "hook",
                                                      "metadata", "payload", "results"};
constexpr std::array<std::string_view, 7> roots_of_undo{"xid",      "step",    "key",   "hook",
                                                        "metadata", "payload", "result"};
constexpr std::array<std::string_view, 2> roots_of_answer{"status", "body"};

/// The end of a sentence; empty: it is right.
std::string objection_to_pointer(const std::string& pointer, Roots roots) {
    const std::string_view root = root_of(pointer);
    const bool is_single =
        root == "xid" || root == "step" || root == "key" || root == "hook" || root == "status";
    if (roots.empty()) {
        return {};
    }
    if (is_pointer(pointer) && std::ranges::find(roots, root) != roots.end() &&
        (!is_single || pointer.size() == 1 + root.size())) {
        return {};
    }
    std::string choice;
    for (const std::string_view each : roots) {
        choice.append(choice.empty() ? "/" : each == roots.back() ? " or /" : ", /").append(each);
    }
    return "has the pointer \"" + wire::plain_text(pointer, max_metadata_key_length) +
           "\", which finds nothing: write a JSON pointer into " + choice + ", such as \"/" +
           std::string(roots.back()) + "/id\"";
}

/// Of a path in which each pointer is filled in.
std::string objection_to_path(std::string_view path) {
    constexpr std::string_view allowed = "-._~!$&'()*+,;=:@/?%[]";
    const auto is_allowed = [allowed](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               allowed.contains(c);
    };
    if (!path.starts_with('/') || path.starts_with("//")) {
        return R"(must begin with one '/', such as "/v1/charges": the address stands in base_url)";
    }
    auto decoded = transport::percent_decode(path.substr(0, path.find('?')));
    if (!std::ranges::all_of(path, is_allowed) || !decoded || !transport::percent_decode(path)) {
        return "has a character that no path has: write it percent-encoded, and a value as "
               "{/payload/id}";
    }
    std::ranges::replace(*decoded, '\\', '/');
    *decoded += '/';
    if (decoded->contains("/../") || decoded->contains("/./") || decoded->contains("/..;")) {
        return R"(leaves base_url by "." or "..": write the path itself)";
    }
    return {};
}

class FunctionReader {
public:
    /// No `roots`: it was checked when it was registered.
    FunctionReader(JsonReader& reader, Roots roots) : reader_(reader), roots_(roots) {}

    Function read() {
        if (reader_.object([this](std::string_view key) { read_member(key); })) {
            check();
        }
        return std::move(function_);
    }

    /// Its request has a pointer into this.
    [[nodiscard]] bool uses(std::string_view root) const {
        return std::ranges::any_of(
            pointers_, [root](const std::string& pointer) { return root_of(pointer) == root; });
    }

private:
    void read_member(std::string_view key) {
        if (!read_request(key) && !read_promise(key) && !read_answer(key)) {
            reader_.unknown_member();
        }
    }

    bool read_request(std::string_view key) {
        if (key == "path") {
            function_.path = read_path();
        } else if (key == "method") {
            constexpr std::array<std::string_view, 5> methods{"POST", "PUT", "PATCH", "DELETE",
                                                              "GET"};
            function_.method = reader_.string().value_or("POST");
            if (std::ranges::find(methods, function_.method) == methods.end()) {
                reader_.complain("must be POST, PUT, PATCH, DELETE or GET");
            }
        } else if (key == "body") {
            function_.body = read_template(roots_);
        } else if (key == "form") {
            function_.is_form = reader_.boolean().value_or(false);
        } else if (key == "headers") {
            reader_.object([this](std::string_view name) { read_header(std::string(name)); });
        } else {
            return false;
        }
        return true;
    }

    bool read_promise(std::string_view key) {
        std::optional<core::Duration> time;
        if (key == "repeats" && reader_.next() == '"') {
            function_.repeats = true;
            function_.key_header = reader_.string().value_or("");
            complain_if(objection_to_header(function_.key_header, HeaderSource::registration));
        } else if (key == "repeats") {
            function_.repeats = reader_.boolean().value_or(false);
        } else if (key == "remembers") {
            read_duration(reader_, time);
            function_.remembers = time.value_or(function_.remembers);
            has_remembers_ = true;
        } else if (key == "lingers") {
            read_duration(reader_, time);
            function_.lingers = time.value_or(function_.lingers);
            if (function_.lingers < shortest_lingers || function_.lingers > longest_lingers) {
                reader_.complain("must be between 100ms and 24h");
            }
        } else if (key == "ask") {
            read_question();
        } else {
            return false;
        }
        return true;
    }

    bool read_answer(std::string_view key) {
        if (key == "result") {
            function_.result = read_template(roots_of_answer);
        } else if (key == "reason") {
            function_.reason = reader_.string().value_or("/body");
            complain_if(objection_to_pointer(function_.reason, roots_of_answer));
        } else if (key == "answers") {
            reader_.object([this](std::string_view status) {
                read_meaning(parse_number<int>(status).value_or(0));
            });
        } else if (key == "hook") {
            read_hook();
        } else {
            return false;
        }
        return true;
    }

    void complain_if(std::string objection) {
        if (!objection.empty()) {
            reader_.complain(std::move(objection));
        }
    }

    void take_pointers(const std::vector<std::string>& pointers, Roots roots) {
        for (const std::string& pointer : pointers) {
            complain_if(objection_to_pointer(pointer, roots));
            pointers_.push_back(pointer);
        }
    }

    std::string read_template(Roots roots) {
        std::string text(reader_.raw().value_or("null"));
        take_pointers(pointers_in_json(text), roots);
        return text;
    }

    std::string read_path() {
        const std::string path = reader_.string().value_or("/");
        const std::vector<std::string> pointers = pointers_in_path(path);
        take_pointers(pointers, roots_);
        std::string filled = path;
        for (const std::string& pointer : pointers) {
            filled.replace(filled.find('{' + pointer + '}'), pointer.size() + 2, "x");
        }
        complain_if(objection_to_path(filled));
        return path.empty() ? "/" : path;
    }

    std::string read_pointer() {
        std::string pointer = reader_.string().value_or("");
        if (!is_pointer(pointer)) {
            reader_.complain(R"(must be a JSON pointer into the body, such as "/items/0")");
        }
        return pointer;
    }

    void read_header(const std::string& name) {
        const std::string value = read_template(roots_);
        complain_if(objection_to_header(name, HeaderSource::registration));
        const bool is_value =
            find_value(value, "/$").has_value() && pointers_in_json(value).size() == 1;
        if (!value.starts_with('"') && !is_value) {
            reader_.complain(R"(must be a text, or a value such as {"$": "/metadata/tenant"})");
        }
        function_.headers[name] = value;
    }

    void read_question() {
        Question& question = function_.ask.emplace();
        const bool is_object = reader_.object([&](std::string_view key) {
            if (key == "path") {
                question.path = read_path();
            } else if (key == "found") {
                question.found = read_pointer();
            } else {
                reader_.unknown_member();
            }
        });
        if (is_object && pointers_in_path(question.path).empty()) {
            reader_.complain_about(
                "path",
                R"(must name the call that it asks about, such as "/bookings?reference={/xid}")");
        }
    }

    void read_meaning(int status) {
        constexpr std::array<std::string_view, 5> words{"done", "refused", "later", "unknown",
                                                        "wait"};
        const auto* const word = std::ranges::find(words, reader_.string().value_or("done"));
        if (status < 200 || status > 599) {
            reader_.complain(R"(is no status: write a number from "200" to "599")");
        } else if (word == words.end()) {
            reader_.complain("must be done, refused, later, unknown or wait");
        } else {
            function_.answers[status] = static_cast<Meaning>(word - words.begin());
        }
    }

    void read_hook() {
        has_hook_ = true;
        Hook& hook = function_.hook = {.at = {}, .done = {}, .refused = {}};
        const bool is_object = reader_.object([&](std::string_view key) {
            if (key == "at") {
                hook.at = read_pointer();
            } else if (key == "done" || key == "refused") {
                std::vector<std::string>& values = key == "done" ? hook.done : hook.refused;
                reader_.array(
                    [&](std::size_t) { values.emplace_back(reader_.raw().value_or("null")); });
            } else {
                reader_.unknown_member();
            }
        });
        if (is_object && hook.done.empty()) {
            reader_.complain_about(
                "done",
                R"(is missing: list the values at "at" that mean success, such as ["succeeded"])");
        }
    }

    void check() {
        if (function_.path.empty()) {
            reader_.complain_about("path", "is missing");
        }
        if (has_remembers_ && !function_.repeats) {
            reader_.complain_about(
                "remembers", R"(says how long keys are kept: add "repeats", or leave it out)");
        } else if (function_.repeats && function_.remembers <= 2 * function_.lingers) {
            reader_.complain_about(
                "remembers",
                R"(must be more than twice "lingers": no call could be repeated in time)");
        }
        if (!function_.waits() && (has_hook_ || uses("hook"))) {
            reader_.complain_about(
                "answers", R"(must name the status after which the hook answers: {"202": "wait"})");
        }
        if (roots_.data() == roots_of_undo.data() && function_.result) {
            reader_.complain_about("result",
                                   "is of no use, because an undo has no result: leave it out");
        }
        if (pointers_.size() > most_pointers) {
            reader_.complain("has more than 64 pointers");
        }
    }

    JsonReader& reader_;
    const Roots roots_;

    Function function_;
    std::vector<std::string> pointers_;
    bool has_remembers_ = false;
    bool has_hook_ = false;
};

core::PlainFunction for_the_core(const Function& function, std::string_view text) {
    return {.text = std::string(text),
            .digest = wire::digest_of_value(text),
            .remembers = function.repeats ? function.remembers : core::Duration::zero(),
            .lingers = function.lingers,
            .can_be_asked = function.ask.has_value(),
            .has_result = function.result.has_value()};
}

} // namespace

bool Function::waits() const {
    return std::ranges::any_of(answers,
                               [](const auto& answer) { return answer.second == Meaning::wait; });
}

std::shared_ptr<const core::PlainService> read_service(JsonReader& reader, std::string_view text) {
    core::PlainService service;
    bool waits = false;
    bool needs_result = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "do" || key == "undo") {
            const bool is_undo = key == "undo";
            const std::string_view own =
                find_value(text, is_undo ? "/undo" : "/do").value_or("null");
            if (own.size() > largest_function) {
                reader.raw();
                reader.complain("has at most 8 KiB");
                return;
            }
            FunctionReader functions(reader, is_undo ? roots_of_undo : roots_of_do);
            const Function function = functions.read();
            (is_undo ? service.undo.emplace() : service.action) = for_the_core(function, own);
            waits |= function.waits();
            needs_result |= is_undo && functions.uses("result");
        } else if (key == "hooks_url") {
            read_text(reader, service.hooks_url, transport::max_url_bytes);
            if (const auto url = transport::parse_base_url(service.hooks_url); !url) {
                reader.complain(url.error());
            }
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !find_value(text, "/do")) {
        reader.complain_about("do", "is missing");
    } else if (needs_result && !service.action.has_result) {
        reader.complain_about(
            "do",
            R"(needs a "result", because "undo" uses it: pick what the undo needs, such as {"id": {"$": "/body/id"}})");
    }
    if (waits && service.hooks_url.empty()) {
        reader.complain_about(
            "hooks_url",
            "is missing: write the address at which the service reaches the coordinators");
    }
    return std::make_shared<const core::PlainService>(std::move(service));
}

Function function_of(const core::PlainFunction& registered) {
    JsonReader reader(registered.text);
    return FunctionReader(reader, {}).read();
}

} // namespace concordat::http::plain
