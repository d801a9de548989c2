#include "coordinator/calls/plain/function.hpp"

#include "coordinator/calls/fields.hpp"
#include "coordinator/calls/header_fields.hpp"
#include "coordinator/calls/plain/paths.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/calls/plain/text_templates.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <unordered_map>

namespace concordat::calls::plain {
namespace {

using wire::JsonReader;
using Roots = std::span<const std::string_view>;

constexpr std::size_t largest_function = 8UL << 10;
constexpr std::size_t most_pointers = 64;
/// The limit of each thread's cache, in which a replaced registration leaves its functions behind.
constexpr std::size_t most_cached_functions = 256;
constexpr core::Duration shortest_lingers = std::chrono::milliseconds{100};
constexpr core::Duration longest_lingers = std::chrono::hours{24};

// Where the pointers of a request lead, and those of an answer.
constexpr std::array<std::string_view, 7> roots_of_do{"xid",      "step",    "key",    "hook",
                                                      "metadata", "payload", "results"};
constexpr std::array<std::string_view, 7> roots_of_undo{"xid",      "step",    "key",   "hook",
                                                        "metadata", "payload", "result"};
constexpr std::array<std::string_view, 3> roots_of_answer{"status", "headers", "body"};
constexpr std::array<std::string_view, 5> roots_of_poll{"xid", "step", "key", "headers", "body"};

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
        const bool names_header = std::ranges::count(pointer, '/') == 2 && !pointer.ends_with('/');
        return root != "headers" || names_header
                   ? ""
                   : R"(must name one header, such as "/headers/location")";
    }
    std::string choice;
    for (const std::string_view each : roots) {
        choice.append(choice.empty() ? "/" : each == roots.back() ? " or /" : ", /").append(each);
    }
    return "has the pointer \"" + wire::plain_text(pointer, max_metadata_key_length) +
           "\", which finds nothing: write a JSON pointer into " + choice + ", such as \"/" +
           std::string(roots.back()) + "/id\"";
}

class FunctionReader {
public:
    /// No `roots`: it was checked when it was registered.
    FunctionReader(JsonReader& reader, Roots roots) : reader_(reader), roots_(roots) {}

    Function read() {
        if (reader_.object({"body", "result"},
                           [this](std::string_view key) { read_member(key); })) {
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
            function_.path = read_path(roots_);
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
        } else if (key == "content_type") {
            function_.content_type = reader_.string().value_or("application/json");
            complain_if(objection_to_media_type(function_.content_type));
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
        } else if (key == "stores_refusals") {
            function_.stores_refusals = reader_.boolean().value_or(false);
        } else if (key == "lingers") {
            read_duration(reader_, time);
            function_.lingers = time.value_or(function_.lingers);
            if (function_.lingers < shortest_lingers || function_.lingers > longest_lingers) {
                reader_.complain("must be between 100ms and 24h");
            }
        } else if (key == "ask") {
            read_question();
        } else if (key == "seals") {
            function_.seals = reader_.boolean().value_or(false);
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
            function_.reads_headers |= root_of(function_.reason) == "headers";
        } else if (key == "answers") {
            function_.answers = read_answers(reader_);
        } else if (key == "hook") {
            read_hook();
        } else if (key == "poll") {
            read_poll();
        } else {
            return false;
        }
        return true;
    }

    void complain_if(std::string validation_error) {
        if (!validation_error.empty()) {
            reader_.complain(std::move(validation_error));
        }
    }

    void take_pointers(const std::vector<std::string>& pointers, Roots roots) {
        for (const std::string& pointer : pointers) {
            complain_if(objection_to_pointer(pointer, roots));
            pointers_.push_back(pointer);
            function_.reads_headers |= root_of(pointer) == "headers";
        }
    }

    std::string read_template(Roots roots) {
        std::string text(reader_.raw().value_or("null"));
        take_pointers(pointers_in_json(text), roots);
        return text;
    }

    std::string read_path(Roots roots) {
        const std::string path = reader_.string().value_or("/");
        const std::vector<std::string> pointers = pointers_in_path(path);
        take_pointers(pointers, roots);
        std::string filled = path;
        for (const std::string& pointer : pointers) {
            filled.replace(filled.find('{' + pointer + '}'), pointer.size() + 2, "x");
        }
        // Only the service names addresses. A client's payload never does.
        if (begins_with_address(path) && !pointers.empty()) {
            const std::string_view root = root_of(pointers.front());
            if (root == "result" || root == "headers" || root == "body") {
                if (filled.size() > 1 && filled[1] != '/' && filled[1] != '?') {
                    reader_.complain("must go on with '/' or '?' after its address");
                }
                filled.insert(0, "/");
            }
        }
        complain_if(objection_to_path(filled));
        return path.empty() ? "/" : path;
    }

    void read_header(const std::string& name) {
        const std::string value = read_template(roots_);
        complain_if(transport::equals_ignoring_case(name, "Content-Type")
                        ? R"(has a member of its own: write "content_type" next to "path")"
                        : objection_to_header(name, HeaderSource::registration));
        const bool is_value =
            find_value(value, "/$").has_value() && pointers_in_json(value).size() == 1;
        if (!value.starts_with('"') && !is_value && !text_template_of(value)) {
            reader_.complain(R"(must be a text, or a value such as {"$": "/metadata/tenant"})");
        }
        function_.headers[name] = value;
    }

    void read_question() {
        Question& question = function_.ask.emplace();
        const bool is_object = reader_.object([&](std::string_view key) {
            if (key == "path") {
                question.path = read_path(roots_);
            } else if (key == "found") {
                question.found = read_body_pointer(reader_);
            } else if (key == "absent" && reader_.next() == '[') {
                reader_.array([&](std::size_t) { question.absent.push_back(read_absent()); });
            } else if (key == "absent") {
                question.absent.push_back(read_absent());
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

    int read_absent() {
        const int status = static_cast<int>(reader_.integer(200, 599).value_or(404));
        if (status != 204 && (status / 100 != 4 || is_about_delivery(status))) {
            reader_.complain("cannot say that a call did not happen: write a status such as 404");
        }
        return status;
    }

    void require_done(const Verdict& verdict) {
        if (verdict.done.empty()) {
            reader_.complain_about(
                "done",
                R"(is missing: list the values at "at" that mean success, such as ["succeeded"])");
        }
    }

    void read_hook() {
        Verdict& hook = function_.hook.emplace();
        const bool is_object = reader_.object([&](std::string_view key) {
            if (!read_verdict_member(reader_, key, hook)) {
                reader_.unknown_member();
            }
        });
        if (is_object) {
            require_done(hook);
        }
        if (!hook.wait.empty()) { // 0.4.0 took a value that was both done and refused
            check_lists_differ(reader_, hook);
        }
    }

    void read_poll() {
        has_poll_ = true;
        Verdict verdict;
        bool has_verdict = false;
        reader_.object([&](std::string_view key) {
            if (key == "path") {
                function_.poll.path = read_path(roots_of_poll);
                if (pointers_in_path(function_.poll.path).empty()) {
                    reader_.complain(R"(must name the job, such as "/jobs/{/body/id}" or )"
                                     R"("{/headers/location}")");
                }
            } else if (read_verdict_member(reader_, key, verdict)) {
                has_verdict = true;
            } else {
                reader_.unknown_member();
            }
        });
        if (has_verdict) {
            require_done(verdict);
            check_lists_differ(reader_, verdict);
            function_.poll.verdict = std::move(verdict);
        }
    }

    void check_waiting() {
        if (!function_.waits() && (function_.hook || has_poll_ || uses("hook"))) {
            reader_.complain_about("answers", "must name the status after which a hook or a poll "
                                              R"(tells the outcome: {"202": "wait"})");
        } else if (has_poll_ && !function_.can_be_polled()) {
            reader_.complain_about("poll", R"(needs a "path", or the function needs an "ask")");
        } else if (has_poll_ && !function_.poll.verdict && !function_.hook) {
            reader_.complain_about(
                "poll", R"(must say how to read the answer: add "at", "done" and "refused")");
        }
    }

    void check_sealing() {
        if (roots_.data() == roots_of_do.data()) {
            reader_.complain_about("seals", R"(is a promise of the undo: move it to "undo")");
        } else if (!function_.repeats) {
            reader_.complain_about("seals", R"(needs "repeats": the undo may be called again)");
        } else if (uses("result")) {
            reader_.complain_about("seals", "cannot go with /result, because the undo may come "
                                            "without its step: name the step by /xid and /step");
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
        if (function_.stores_refusals && !function_.repeats) {
            reader_.complain_about("stores_refusals",
                                   R"(is a promise about keys: add "repeats", or leave it out)");
        }
        check_waiting();
        if (function_.seals) {
            check_sealing();
        }
        if (roots_.data() == roots_of_undo.data() && function_.result.value_or("null") != "null") {
            reader_.complain_about("result",
                                   "is of no use, because an undo has no result: leave it out");
        }
        if (!function_.content_type.empty() && !function_.sends_body()) {
            reader_.complain_about("content_type", R"(needs a "body" with this method)");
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
    bool has_poll_ = false;
};

/// The text that is stored and shown. One without absent members stays as it was written.
std::string without_nulls(std::string_view json) {
    std::string out;
    wire::ObjectWriter writer(out);
    JsonReader reader(json);
    const bool is_object = reader.object({"body", "result"}, [&](std::string_view key) {
        writer.key(key);
        const std::string_view value = reader.raw().value_or("null");
        out += key == "body" || key == "result" ? std::string(value) : without_nulls(value);
    });
    writer.end();
    const bool differs = is_object && wire::canonical_value(out) != wire::canonical_value(json);
    return differs ? out : std::string(json);
}

core::PlainFunction for_the_core(const Function& function, std::string_view text) {
    return {.text = std::string(text),
            .digest = wire::digest_of_value(text),
            .remembers = function.repeats ? function.remembers : core::Duration::zero(),
            .lingers = function.lingers,
            .can_be_asked = function.ask.has_value(),
            .has_result = function.result.has_value(),
            .can_be_polled = function.can_be_polled(),
            .seals = function.seals};
}

} // namespace

std::shared_ptr<const core::PlainService> read_service(JsonReader& reader, std::string_view text) {
    core::PlainService service;
    bool needs_hooks = false;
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
            const std::string stored = without_nulls(own);
            if (function.body == "null" && stored != own) {
                reader.complain_about("body", "is null among other nulls: leave it out for the "
                                              "default, or leave the others out to send null");
            }
            (is_undo ? service.undo.emplace() : service.action) = for_the_core(function, stored);
            needs_hooks |=
                function.waits() && (functions.uses("hook") || !function.can_be_polled());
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
    if (is_object && find_value(text, "/do").value_or("null") == "null") {
        reader.complain_about("do", "is missing");
    } else if (needs_result && !service.action.has_result) {
        reader.complain_about(
            "do",
            R"(needs a "result", because "undo" uses it: pick what the undo needs, such as {"id": {"$": "/body/id"}})");
    }
    if (needs_hooks && service.hooks_url.empty()) {
        reader.complain_about(
            "hooks_url",
            "is missing: write the address at which the service reaches the coordinators, "
            R"(or give the function a "poll")");
    }
    return std::make_shared<const core::PlainService>(std::move(service));
}

Function function_of(const core::PlainFunction& registered) {
    // Every submission and every call needs the parsed form. The key is the whole text, so no entry
    // can be stale, and each thread has its own cache, so none needs a lock.
    thread_local std::unordered_map<std::string, Function> cache;
    if (const auto found = cache.find(registered.text); found != cache.end()) {
        return found->second;
    }
    if (cache.size() >= most_cached_functions) {
        cache.clear();
    }
    JsonReader reader(registered.text);
    return cache.emplace(registered.text, FunctionReader(reader, {}).read()).first->second;
}

} // namespace concordat::calls::plain
