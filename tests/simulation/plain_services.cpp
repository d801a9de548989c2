#include "tests/simulation/plain_services.hpp"

#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/calls/plain/requests.hpp"

#include <array>
#include <memory>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr Milliseconds plain_remembers = 20'000;

PlainServices::Work work_of(const core::CallKey& call) {
    const core::StepRun run = core::step_run_of(call.branch);
    return {call.xid.value(), run.step, run.undo};
}

std::string words_for(const core::ParticipantCall& call) {
    return call.key.xid.value() + (call.plain->is_undo ? ", undo of " : ", ") + call.plain->step +
           " at " + call.participant.value();
}

bool runs_jobs(const std::string& service) {
    return service == "jobs" || service == "polls";
}

transport::Response response_of(int status, std::string body = "{}") {
    transport::Response response;
    response.status = status;
    response.body = std::move(body);
    return response;
}

} // namespace

core::ParticipantDefinition plain_definition(const std::string& name) {
    const std::string repeats = R"("repeats":"Key","remembers":"20s",)";
    const std::string ask = R"("ask":{"path":"/find?xid={/xid}&step={/step}","found":"/0"},)";
    const std::map<std::string, std::string> promises{
        {"keys", repeats},
        {"asks", ask},
        {"mute", ""},
        {"both", repeats + ask},
        {"jobs", repeats},
        {"polls",
         repeats +
             R"("poll":{"path":"/jobs/{/body/job}","at":"/state","done":["done"],"refused":["failed"],"wait":["running"]},)"},
        {"stores", repeats + R"("stores_refusals":true,)"},
        {sealing_service, repeats}};
    // "both" does not list its refusal, so after a lost answer only a question ends the step.
    const std::string listed = name == "both" ? R"("400":"refused")" : R"("402":"refused")";
    const std::string answers =
        R"("answers":{)" + listed + (runs_jobs(name) ? R"(,"202":"wait")" : "");
    const std::string common = promises.at(name) + R"("lingers":"2s",)" + answers;
    const std::string of_undo = name == "keys"            ? R"(,"404":"done"},)"
                                : name == sealing_service ? R"(},"seals":true,)"
                                                          : "},";
    return api::decode_participant(
               R"({"base_url":"http://)" + name +
               R"(","call_timeout":"1s","max_concurrent_calls":4,)" +
               R"("plain":{"hooks_url":"http://nodes","do":{)" + common + "}," +
               R"("path":"/do","body":{"amount":{"$":"/payload"},"results":{"$":"/results"}},"result":{"$":"/body/id"}},)" +
               R"("undo":{)" + common + of_undo + R"("path":"/undo/{/xid}"}}})")
        .value();
}

// ---------------------------------------------------------------- the way there and back

void PlainServices::call(const core::ParticipantCall& call, const Answer& answer) {
    Timeline& timeline = means_.timeline;
    const auto request = calls::plain::request_of(
        call, calls::plain::function_of(call.plain->function()), "simulation");
    if (!request) {
        throw Violation("E2: " + request.error() + ": " + words_for(call));
    }
    check(call, *request);
    Milliseconds& down_until = down_until_[call.participant.value()];
    if (misbehaves(15)) {
        down_until = timeline.now() +
                     (timeline.chance(100) ? plain_remembers : timeline.between(100, 4'000));
    }
    if (is_faulty_ && timeline.now() < down_until) {
        timeline.after(1, [answer, key = call.key] {
            answer({key, core::CallResult::Later{std::nullopt, "connection refused"}, false});
        });
        return;
    }
    // Whatever comes first, the answer or the end of patience.
    const auto is_open = std::make_shared<bool>(true);
    const Answer first = [is_open, answer](core::CallResult result) {
        if (std::exchange(*is_open, false)) {
            answer(std::move(result));
        }
    };
    const bool breaks = misbehaves(100); // a proxy gives up, and the request goes on
    timeline.after(breaks ? timeline.between(1, 50) : 1'000, [first, key = call.key] {
        first({key, core::CallResult::Unknown{"no answer"}});
    });
    if (misbehaves(50)) {
        return; // the request is lost
    }
    if (misbehaves(60)) {
        respond(call, page_of_gateway(), first);
    } else if (misbehaves(40) && (!keeps_answers_ || call.plain->follows_unanswered)) {
        // A gateway that speaks JSON is taken for the service, unless an earlier call is open.
        if (call.key.operation != core::Operation::learn && !call.plain->follows_unanswered) {
            means_.sagas.ended(call.key.xid.value(), call.key.branch, core::Outcome::aborted);
        }
        respond(call, response_of(403, R"({"message":"Forbidden"})"), first);
    } else {
        deliver(call, *request, first);
    }
}

void PlainServices::deliver(const core::ParticipantCall& call,
                            const transport::OutboundRequest& request, const Answer& answer) {
    Timeline& timeline = means_.timeline;
    const unsigned counts = call.key.operation == core::Operation::learn ? 0 : 1;
    ++under_way_;
    books_[work_of(call.key)].copies_under_way += counts;
    const Milliseconds way = timeline.between(1, misbehaves(250) ? plain_lingers : 10);
    timeline.after(way, [this, call, request, answer, counts] {
        --under_way_;
        books_[work_of(call.key)].copies_under_way -= counts;
        const transport::Response response = serve(call, request);
        means_.timeline.tell(call.key.xid.value(), call.participant.value(), request.target,
                             call.plain->step + " " + std::to_string(response.status));
        if (!misbehaves(120)) {
            respond(call, misbehaves(60) ? page_of_gateway() : response, answer);
        }
    });
}

void PlainServices::respond(const core::ParticipantCall& call, const transport::Response& response,
                            const Answer& answer) {
    const auto heard = calls::plain::answer_from(
        calls::plain::function_of(call.plain->function()), *call.plain, call.key.operation,
        response, transport::parse_base_url(call.target->base_url).value());
    means_.timeline.after(means_.timeline.between(1, 10),
                          [answer, key = call.key, heard] { answer({key, heard, true, true}); });
}

transport::Response PlainServices::page_of_gateway() {
    constexpr std::array statuses{403, 404, 502, 503};
    transport::Response page =
        response_of(statuses[means_.timeline.pick(statuses.size())], "<h1>Sorry</h1>");
    page.headers.add("Content-Type", "text/html");
    if (page.status == 503) {
        page.headers.add("Retry-After", "1");
    }
    return page;
}

// ---------------------------------------------------------------- the services

transport::Response PlainServices::serve(const core::ParticipantCall& call,
                                         const transport::OutboundRequest& request) {
    if (misbehaves(80)) {
        transport::Response busy = response_of(429);
        busy.headers.add("Retry-After", "1");
        return busy;
    }
    if (call.key.operation == core::Operation::learn) {
        return call.plain->poll_target ? tell_of_job(work_of(call.key)) : tell(work_of(call.key));
    }
    const auto name = request.headers.find("Key");
    Key* key = name ? &keys_[std::string(*name)] : nullptr;
    if (key != nullptr && key->answer &&
        !(forgets_keys_ && means_.timeline.now() > key->since + plain_remembers)) {
        return in_other_words(call, *key->answer);
    }
    const transport::Response response = work_on(call, key);
    const bool stores_refusals = keeps_answers_ || call.participant.value() == "stores";
    if (key != nullptr && (response.status < 300 || (response.status == 402 && stores_refusals))) {
        key->answer = response;
        key->since = means_.timeline.now();
    }
    if (response.status == 201 && key != nullptr && misbehaves(80)) {
        return response_of(425); // it has booked, and says "not finished"
    }
    return response.status == 201 && misbehaves(80) ? response_of(500) : response;
}

/// The answer to a key that the service knows.
transport::Response PlainServices::in_other_words(const core::ParticipantCall& call,
                                                  const transport::Response& first) {
    if (first.status != 201 || !books_[work_of(call.key)].result || keeps_answers_) {
        return first;
    }
    if (call.plain->is_undo && call.participant.value() == "keys") {
        return response_of(404); // as a second DELETE
    }
    return response_of(201, R"({"id":)" + std::to_string(++words_) + "}");
}

transport::Response PlainServices::work_on(const core::ParticipantCall& call, Key* key) {
    const std::string& xid = call.key.xid.value();
    const std::uint16_t step = core::step_run_of(call.key.branch).step;
    Book& of_step = books_[{xid, step, false}];
    if (!call.plain->is_undo && of_step.is_sealed) {
        return response_of(402);
    }
    // The manual asks a person to look at what a lost group has run again under another key.
    const bool may_refuse = !keeps_answers_ || key != nullptr;
    if (may_refuse && misbehaves(call.plain->is_undo ? 80 : 200)) {
        means_.sagas.ended(call.key.xid.value(), call.key.branch, core::Outcome::aborted);
        return response_of(402);
    }
    if (misbehaves(40)) {
        return response_of(500);
    }
    if (means_.sagas.has_sealing_undo(xid, step)) {
        of_step.is_sealed |= call.plain->is_undo;
        if (call.plain->is_undo && (!of_step.result || books_[work_of(call.key)].result)) {
            means_.sagas.sealed(xid, step);
            books_[work_of(call.key)].result = "0";
            return response_of(201);
        }
        if (!call.plain->is_undo &&
            of_step.result) { // its barrier knows the step, whatever the key
            return response_of(201, R"({"id":)" + *of_step.result + "}");
        }
        if (!call.plain->is_undo && !keeps_answers_ && misbehaves(100)) { // it fails half-way
            (void)take_effect(call);
            return response_of(402);
        }
    }
    if (!runs_jobs(call.participant.value())) {
        return response_of(201, R"({"id":)" + take_effect(call) + "}");
    }
    if (std::exchange(books_[work_of(call.key)].is_running, true)) {
        throw Violation("E4: a job is begun twice: " + words_for(call));
    }
    ++under_way_;
    means_.timeline.after(means_.timeline.pick(means_.timeline.chance(300) ? 5 : 3'000),
                          [this, call] { finish_job(call); });
    return response_of(202, R"({"job":1})");
}

transport::Response PlainServices::tell(const Work& work) const {
    const auto result = look_up(work);
    return response_of(200, result ? R"([{"id":)" + *result + "}]" : "[]");
}

transport::Response PlainServices::tell_of_job(const Work& work) {
    const Book& book = books_[work];
    if (book.result) {
        return response_of(200, R"({"state":"done","id":)" + *book.result + "}");
    }
    return response_of(200, book.is_running ? R"({"state":"running"})" : R"({"state":"failed"})");
}

std::string PlainServices::take_effect(const core::ParticipantCall& call) {
    Book& book = books_[work_of(call.key)];
    if (book.result) {
        throw Violation("E4: it takes effect twice: " + words_for(call));
    }
    means_.sagas.ended(call.key.xid.value(), call.key.branch, core::Outcome::committed);
    return book.result.emplace(std::to_string(++words_));
}

void PlainServices::finish_job(const core::ParticipantCall& call) {
    --under_way_;
    books_[work_of(call.key)].is_running = false;
    const bool fails = misbehaves(150);
    if (fails) {
        means_.sagas.ended(call.key.xid.value(), call.key.branch, core::Outcome::aborted);
    }
    const std::string body =
        fails ? R"({"done":false})" : R"({"done":true,"id":)" + take_effect(call) + "}";
    if (call.participant.value() == "jobs") {
        post({call.key.xid, call.key.branch, call.plain->secret, body}, 30);
    }
}

/// As senders of web hooks do: again until it is taken, and not for ever.
void PlainServices::post(const core::HookRequest& hook, unsigned tries_left) {
    const auto is_taken = std::make_shared<bool>(false);
    means_.post(hook, [is_taken](const core::Reply& reply) {
        *is_taken = std::holds_alternative<core::Acknowledged>(reply);
    });
    means_.timeline.after(500, [this, hook, tries_left, is_taken] {
        if (!*is_taken && tries_left > 0) {
            post(hook, tries_left - 1);
        }
    });
}

// ---------------------------------------------------------------- the books

void PlainServices::check(const core::ParticipantCall& call,
                          const transport::OutboundRequest& request) {
    if (call.key.operation == core::Operation::learn) {
        return;
    }
    ++calls_;
    Book& book = books_[work_of(call.key)];
    if (book.announcements-- == 0) {
        throw Violation("E1: a call that the log has not announced: " + words_for(call));
    }
    const auto name = request.headers.find("Key");
    if (!name && (book.result || book.copies_under_way > 0)) {
        throw Violation("E1: it is called again, and an earlier call may take effect: " +
                        words_for(call));
    }
    if (name) {
        const std::string bytes = request.method + ' ' + request.target + ' ' + request.body;
        std::string& first = keys_[std::string(*name)].request;
        if (!first.empty() && first != bytes) {
            throw Violation("E2: one key, and two requests: " + words_for(call) + ": " + first +
                            ", " + bytes);
        }
        first = bytes;
    }
}

void PlainServices::applied(const core::Command& command) {
    if (const auto* begun = std::get_if<core::StepBegun>(&command)) {
        Book& book = books_[{begun->xid.value(), begun->step, begun->undo}];
        book.announcements += begun->stage == core::CallStage::announced ? 1 : 0;
        book.was_accepted |= begun->stage == core::CallStage::accepted;
        means_.sagas.announced(*begun);
    }
}

std::optional<std::string> PlainServices::look_up(const Work& work) const {
    const auto book = books_.find(work);
    return book == books_.end() ? std::nullopt : book->second.result;
}

bool PlainServices::was_accepted(const Work& work) const {
    const auto book = books_.find(work);
    return book != books_.end() && book->second.was_accepted;
}

bool PlainServices::is_running(const Work& work) const {
    const auto book = books_.find(work);
    return book != books_.end() && (book->second.is_running || book->second.copies_under_way > 0);
}

} // namespace concordat::simulation
