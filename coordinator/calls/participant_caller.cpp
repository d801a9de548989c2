#include "coordinator/calls/participant_caller.hpp"

#include "coordinator/calls/allowed_networks.hpp"
#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/call_requests.hpp"
#include "coordinator/calls/call_troubles.hpp"
#include "coordinator/calls/http_requests.hpp"
#include "coordinator/calls/plain/answer_body.hpp"
#include "coordinator/calls/plain/answers.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "coordinator/core/transactions/histories/resolutions.hpp"
#include "participant-sdk/base/failpoint/operation_kinds.hpp"
#include "participant-sdk/base/transport/secrets.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <ranges>
#include <utility>

namespace concordat::calls {
namespace {

/// Targets that are remembered; a participant that moves leaves its old one behind.
constexpr std::size_t max_known_targets = 4096;
/// Each is a dozen lines of metrics; the others are counted together.
constexpr std::size_t max_counted_participants = 256;
constexpr const char* batch_header = "Concordat-Batch";
constexpr const char* prepares_header = "Concordat-Batch-Prepares";

std::size_t body_limit(const CallerOptions& options) {
    // Every answer of a batch may carry a reason of full length, each character as two escapes, or
    // the result of a step.
    constexpr std::size_t longest_character = 12;
    constexpr std::size_t longest_answer =
        std::max(wire::max_reason_characters * longest_character, wire::max_result_bytes) + 256;
    return options.max_answer_bytes + options.max_batch * longest_answer;
}

// A batch is answered as a whole. If it could fill a participant's room, all transactions would
// take each step together, and only one service would work at a time.
std::size_t batch_limit(const CallerOptions& options, const core::ParticipantDefinition& target) {
    const std::size_t quarter_of_room = target.max_concurrent_calls / 4;
    return options.has_waiting_room ? std::min(options.max_batch, quarter_of_room)
                                    : options.max_batch;
}

transport::ClientOptions client_options(const CallerOptions& options, bool keeps_connections) {
    transport::ClientOptions out;
    out.keeps_connections = keeps_connections;
    // The scheduler limits the calls of each participant. A limit for each origin would make
    // decisions, and other participants behind the same gateway, wait for slow calls.
    out.max_connections_per_origin = std::numeric_limits<std::size_t>::max();
    out.max_queued_per_origin = options.max_queued_per_participant;
    out.connect_timeout = options.connect_timeout;
    out.tls = options.tls;
    out.response_header_limit_bytes = 32UL << 10; // plain services send cookies and policies
    out.response_body_limit_bytes = body_limit(options);
    // Networks that cannot be read allow nothing: the configuration check has told about them.
    auto networks =
        AllowedNetworks::parse(options.allowed_networks).value_or(AllowedNetworks::none());
    out.allow_address = [allowed = std::move(networks)](const std::string& ip) {
        return allowed.allows(ip);
    };
    return out;
}

/// These calls are not repeated, and silence decides: a probe would give the name to another
/// database, and a resolution would miss an outcome.
bool passes_breaker(const core::ParticipantCall* call) {
    const std::uint32_t attempt = call->key.attempt;
    return attempt >= core::first_resolution_attempt && attempt <= core::database_probe_attempt;
}

void mask_secrets_in(CallAnswer& answer, const plain::SecretWatch& secrets,
                     const std::string& participant) {
    auto* refused = std::get_if<core::CallResult::Refused>(&answer);
    auto* unknown = std::get_if<core::CallResult::Unknown>(&answer);
    if (refused == nullptr && unknown == nullptr) {
        return;
    }
    if (const auto secret = secrets.of(participant)) {
        plain::mask_secrets(refused != nullptr ? refused->reason : unknown->detail, *secret);
    }
}

/// "prepare order".
tracing::Span begin_span(core::ParticipantCall& call) {
    TraceContext trace{std::move(call.traceparent), std::move(call.tracestate)};
    if (!tracing::is_on()) {
        return {{}, tracing::Kind::client, std::move(trace)};
    }
    tracing::Span span(std::string(name_of(call.key.operation)) + " " + call.participant.value(),
                       tracing::Kind::client, std::move(trace));
    span.set("concordat.xid", call.key.xid.value());
    span.set("concordat.branch", call.key.branch.value());
    span.set("concordat.attempt", call.key.attempt);
    return span;
}

void end_span(tracing::Span& span, const core::CallResult& result) {
    if (const auto* refused = std::get_if<core::CallResult::Refused>(&result.answer)) {
        span.fail(std::string(vocabulary::without_details(refused->reason)));
    } else if (const auto* unknown = std::get_if<core::CallResult::Unknown>(&result.answer)) {
        span.fail(unknown->detail);
    } else if (const auto* later = std::get_if<core::CallResult::Later>(&result.answer)) {
        span.fail(later->detail);
    }
    span = {};
}

/// Participants at one address have targets of their own, so that one's failures hold no other
/// back.
std::string place_of(const core::ParticipantName& name,
                     const core::ParticipantDefinition& participant) {
    return name.value() + " " + participant.base_url + " " + participant.tls_name +
           (participant.plain ? " plain" : "");
}

} // namespace

ParticipantCaller::ParticipantCaller(transport::IoThreads& threads, CallerOptions options,
                                     ResultSink sink, TroubleSink troubles,
                                     plain::SecretWatch::Report file_problems)
    : threads_(threads),
      options_(std::move(options)),
      sink_(std::move(sink)),
      troubles_(std::move(troubles)),
      coordinators_(std::make_shared<const std::vector<std::string>>(options_.coordinators)),
      group_secret_(options_.group_secret),
      secret_headers_(options_.secret_headers, std::move(file_problems)),
      client_(threads, client_options(options_, true)),
      single_use_client_(threads, client_options(options_, false)) {}

void ParticipantCaller::name_coordinators(std::vector<std::string> urls) {
    const std::lock_guard lock(mutex_);
    if (urls != *coordinators_) {
        coordinators_ = std::make_shared<const std::vector<std::string>>(std::move(urls));
    }
}

std::shared_ptr<const std::vector<std::string>> ParticipantCaller::coordinators() {
    const std::lock_guard lock(mutex_);
    return coordinators_;
}

void ParticipantCaller::replace_secret(std::string group_secret) {
    const std::lock_guard lock(mutex_);
    group_secret_ = std::move(group_secret);
    authorizations_.clear();
}

void ParticipantCaller::replace_secret_headers(const plain::SecretDirectory& secrets) {
    secret_headers_.replace(secrets);
}

std::string ParticipantCaller::add_secret_headers(const core::ParticipantCall& call,
                                                  const transport::Origin& origin,
                                                  transport::Headers& headers) {
    const auto secret = secret_headers_.of(call.participant.value());
    if (!secret) {
        return "not sent: " + secret.error();
    }
    if (secret->headers.empty()) {
        return {};
    }
    const transport::Origin& bound = secret->origin;
    // With another name for its certificate, somebody else could answer at that address.
    if (bound.tls != origin.tls || bound.host != origin.host || bound.port != origin.port ||
        !(origin.certificate_name.empty() || origin.certificate_name == bound.host)) {
        return "not sent: its file in participants.headers_directory is for another origin than "
               "its base_url and tls_name";
    }
    for (const auto& [name, value] : secret->headers) {
        headers.set(name, value);
    }
    return {};
}

std::string ParticipantCaller::authorization_for(const std::string& participant) {
    const std::lock_guard lock(mutex_);
    if (group_secret_.empty()) {
        return {};
    }
    std::string& header = authorizations_[participant];
    if (header.empty()) {
        header = "Bearer " + transport::secret_for(participant, group_secret_);
    }
    return header;
}

void ParticipantCaller::call(std::vector<core::ParticipantCall> calls) {
    // The core thread only hands over. An io thread sorts the calls, sends the first group, and
    // shares the other groups with the other threads.
    threads_.post([weak = weak_from_this(), all = std::move(calls)]() mutable {
        const auto self = weak.lock();
        if (!self) {
            return;
        }
        std::vector<CallGroup> groups = by_participant(std::move(all));
        for (CallGroup& group : groups | std::views::drop(1)) {
            self->threads_.post([weak, waiting = std::move(group)]() mutable {
                if (const auto caller = weak.lock()) {
                    caller->send_group(std::move(waiting));
                }
            });
        }
        if (!groups.empty()) {
            self->send_group(std::move(groups.front()));
        }
    });
}

ParticipantCaller::TargetPtr
ParticipantCaller::target_of(const core::ParticipantName& name,
                             const core::ParticipantDefinition& participant) {
    const std::lock_guard lock(mutex_);
    const std::string place = place_of(name, participant);
    if (const auto found = targets_.find(place); found != targets_.end()) {
        return found->second;
    }
    auto url = transport::parse_base_url(participant.base_url);
    if (!url) {
        return nullptr;
    }
    url->origin.certificate_name = participant.tls_name;
    url->origin.may_be_public = participant.plain != nullptr;
    if (targets_.size() >= max_known_targets) {
        std::erase_if(targets_, [](const auto& known) { return known.second.use_count() == 1; });
    }
    auto target = std::make_shared<Target>(options_, std::move(*url));
    targets_.emplace(place, target);
    return target;
}

void ParticipantCaller::gather(const TargetPtr& target, CallGroup& group, BatchForm form) {
    if (const auto wait = target->gathering.hold(group.calls, form, Gathering::Clock::now())) {
        transport::IoThreads::run_after(*wait, [weak = weak_from_this(), target] {
            if (const auto self = weak.lock()) {
                self->send_gathered(*target);
            }
        });
    }
}

void ParticipantCaller::send_gathered(Target& target) {
    for (CallGroup& held : by_participant(target.gathering.release())) {
        send_group(std::move(held), false);
    }
}

void ParticipantCaller::send_group(CallGroup group, bool may_gather) {
    const TargetPtr target =
        target_of(group.calls.front()->participant, *group.calls.front()->target);
    if (!target) {
        fail(group.calls, "the participant's base_url cannot be used", false);
        return;
    }
    const std::size_t most = batch_limit(options_, *group.calls.front()->target);
    const BatchForm form = target->batch_form.load(std::memory_order_relaxed);
    const auto now = BatchPause::Clock::now();
    if (may_gather && (form == BatchForm::requests || form == BatchForm::requests_with_prepares) &&
        !target->prepares_alone.is_on(now) && !target->all_alone.is_on(now)) {
        gather(target, group, form);
    }
    const CallSpan calls = group.calls;
    const std::size_t alone =
        form == BatchForm::none || target->all_alone.is_on(now)
            ? calls.size()
            : sort_for_batches(group, form, target->prepares_alone.is_on(now));
    std::size_t sent = 0;
    while (sent < calls.size()) {
        const std::size_t count = sent < alone ? 1
                                               : batch_size(calls.subspan(sent), form, most,
                                                            options_.max_batch_payload_bytes);
        const CallSpan part = calls.subspan(sent, count);
        sent += count;
        if (std::ranges::none_of(part, passes_breaker) &&
            !target->breaker.allow(CircuitBreaker::Clock::now())) {
            breaker_rejections_.fetch_add(part.size(), std::memory_order_relaxed);
            fail(part,
                 "held back, because calls failed again and again; the last one: " +
                     target->troubles.latest(),
                 true);
        } else if (part.front()->plain) {
            send_plain(target, *part.front());
        } else if (part.size() == 1) {
            send_one(target, *part.front());
        } else {
            send_batch(target, part, form);
        }
    }
}

/// Replicas with a secret file check the first header, and those without one the second.
void ParticipantCaller::add_secrets(const core::ParticipantName& name,
                                    const core::ParticipantDefinition& participant,
                                    transport::Headers& headers) {
    if (const std::string secret = authorization_for(name.value()); !secret.empty()) {
        headers.add("Authorization", secret);
    }
    if (!participant.secret.empty()) {
        headers.add(wire::secret_header, participant.secret);
    }
}

void ParticipantCaller::send_one(const TargetPtr& target, core::ParticipantCall& call) {
    const wire::BranchRequest body = branch_request(call, *coordinators());
    Asked asked{.participant = call.participant.value(), .keys = {}, .spans = {}};
    asked.spans.push_back(begin_span(call));
    transport::OutboundRequest request =
        call.ballot ? ballot_request(call)
                    : single_request(call, body, asked.spans.front().context());
    asked.database = call.database;
    add_secrets(call.participant, *call.target, request.headers);
    asked.is_ballot = call.ballot.has_value();
    request.target.insert(0, target->url.base_path);
    asked.keys.push_back(std::move(call.key));
    CONCORDAT_FAILPOINT("leader.send.*.before", name_of(body.operation));
    send(target, std::move(request), std::move(asked));
    CONCORDAT_FAILPOINT("leader.send.*.after", name_of(body.operation));
}

void ParticipantCaller::send_plain(const TargetPtr& target, core::ParticipantCall& call) {
    auto function =
        std::make_unique<const plain::Function>(plain::function_of(call.plain->function()));
    auto request = plain::request_of(call, *function, options_.cluster_name);
    if (!request) {
        deliver({{call.key, core::CallResult::Refused{std::move(request.error())}, false}});
        return;
    }
    std::string why_not = add_secret_headers(call, target->url.origin, request->headers);
    if (std::chrono::steady_clock::now().time_since_epoch() >
        call.plain->not_after.time_since_epoch()) {
        why_not = "not sent: this node has stood still since it announced the call";
    }
    if (!why_not.empty()) {
        fail(std::array{&call}, why_not, false);
        return;
    }
    request->target.insert(0, target->url.base_path);
    request->headers.add("Accept-Encoding", plain::accepted_codings);
    Asked asked{.participant = call.participant.value(),
                .keys = {call.key},
                .spans = {},
                .function = std::move(function),
                .plain = call.plain};
    asked.spans.push_back(begin_span(call));
    add_trace_headers(asked.spans.front().context(), request->headers);
    send_as_it_is(target, std::move(*request), std::move(asked));
}

void ParticipantCaller::send_batch(const TargetPtr& target, CallSpan calls, BatchForm form) {
    batched_operations_.fetch_add(calls.size(), std::memory_order_relaxed);
    Asked asked{
        .participant = calls.front()->participant.value(), .keys = {}, .spans = {}, .batch = true};
    asked.database = calls.front()->database;
    std::vector<wire::BranchRequest> bodies;
    std::vector<TraceContext> traces;
    bodies.reserve(calls.size());
    traces.reserve(calls.size());
    asked.keys.reserve(calls.size());
    asked.spans.reserve(calls.size());
    const auto urls = coordinators();
    for (core::ParticipantCall* call : calls) {
        bodies.push_back(branch_request(*call, *urls));
        asked.spans.push_back(begin_span(*call));
        asked.keys.push_back(std::move(call->key));
        traces.push_back(asked.spans.back().context());
    }
    transport::OutboundRequest request = form == BatchForm::operations
                                             ? batch_of_operations(calls, bodies, traces)
                                             : batch_of_requests(calls, bodies, traces);
    add_secrets(calls.back()->participant, *calls.back()->target, request.headers);
    request.target.insert(0, target->url.base_path);
    CONCORDAT_FAILPOINT("leader.send.*.before", failpoint::kinds_of(bodies));
    send(target, std::move(request), std::move(asked));
    CONCORDAT_FAILPOINT("leader.send.*.after", failpoint::kinds_of(bodies));
}

void ParticipantCaller::send(const TargetPtr& target, transport::OutboundRequest request,
                             Asked asked) {
    if (asked.database != core::DatabaseId{}) {
        request.headers.add(wire::database_header, core::to_text(asked.database));
    }
    // Resent after its first copy took effect, it could be answered "later", as if nothing were
    // done.
    request.idempotent =
        std::none_of(asked.keys.begin(), asked.keys.end(), [](const core::CallKey& key) {
            return key.operation == core::Operation::commit_one_phase;
        });
    send_as_it_is(target, std::move(request), std::move(asked));
}

void ParticipantCaller::send_as_it_is(const TargetPtr& target, transport::OutboundRequest request,
                                      Asked asked) {
    requests_.fetch_add(1, std::memory_order_relaxed);
    const bool is_sent_once = asked.function && !asked.function->repeats && !request.idempotent;
    asked.work = static_cast<std::size_t>(std::ranges::count_if(asked.keys, may_wait));
    if (asked.work > 0) {
        target->gathering.note_sent(asked.work);
    }
    transport::Client& client = is_sent_once ? single_use_client_ : client_;
    client.send(target->url.origin, std::move(request),
                [weak = weak_from_this(), target,
                 asked = std::move(asked)](transport::Client::Result result) mutable {
                    if (const auto self = weak.lock()) {
                        self->finish(target, std::move(asked), std::move(result));
                    }
                });
}

std::vector<core::CallResult>
ParticipantCaller::read_results(const Target& target, Asked& asked,
                                transport::Client::Result& result) const {
    std::vector<core::CallKey>& keys = asked.keys;
    std::vector<core::CallResult> results;
    results.reserve(keys.size());
    const std::string unreadable =
        asked.function ? plain::unpack_body(result, body_limit(options_)) : std::string();
    if (!result) {
        for (core::CallKey& key : keys) {
            CallAnswer answer = result.error().effect == Effect::none
                                    ? not_sent(key.operation, result.error().detail)
                                    : CallAnswer{core::CallResult::Unknown{result.error().detail}};
            results.push_back(
                {std::move(key), std::move(answer), result.error().effect != Effect::none});
        }
    } else if (asked.is_ballot && result->status != 421) {
        results.push_back(
            {std::move(keys.front()), answer_to_ballot(result->status, result->body)});
    } else if (asked.batch) {
        Operations operations;
        operations.reserve(keys.size());
        for (const core::CallKey& key : keys) {
            operations.push_back(key.operation);
        }
        std::vector<std::optional<core::FirstUse>> uses(keys.size());
        auto answers = answers_from_batch(operations, *result, uses);
        for (std::size_t i = 0; i < keys.size(); ++i) {
            results.push_back(
                {.key = std::move(keys[i]), .answer = std::move(answers[i]), .first_use = uses[i]});
        }
    } else {
        const core::Operation operation = keys.front().operation;
        std::optional<core::FirstUse> use;
        CallAnswer answer = asked.function ? plain::answer_from(*asked.function, *asked.plain,
                                                                operation, *result, target.url)
                                           : answer_from(operation, *result, &use);
        plain::name_cause(answer, unreadable);
        if (asked.function) {
            mask_secrets_in(answer, secret_headers_, asked.participant);
        }
        results.push_back(
            {.key = std::move(keys.front()), .answer = std::move(answer), .first_use = use});
    }
    return results;
}

void ParticipantCaller::finish(const TargetPtr& target, Asked asked,
                               transport::Client::Result result) {
    std::vector<core::CallResult> results = read_results(*target, asked, result);
    for (std::size_t i = 0; i < results.size(); ++i) {
        results[i].has_response = result.has_value();
        end_span(asked.spans[i], results[i]);
    }
    // Calls for the database that does answer there must not be held back.
    const bool is_stranger = core::is_from_stranger(results.front());
    if (asked.batch && !is_stranger) {
        note_waiting(*target, results);
    }
    if (asked.work > 0 &&
        target->gathering.note_answered(asked.work, CircuitBreaker::Clock::now() - asked.called)) {
        send_gathered(*target);
    }
    if (asked.database == core::impossible_database) { // its refusal is no trouble
        deliver(std::move(results));
        return;
    }
    tell_troubles(*target, asked, results, result);
    const auto is_unknown = [](const core::CallResult& one) {
        return std::holds_alternative<core::CallResult::Unknown>(one.answer);
    };
    const auto unknown = std::count_if(results.begin(), results.end(), is_unknown);
    unknown_results_.fetch_add(static_cast<std::uint64_t>(unknown), std::memory_order_relaxed);
    const bool is_answered = result && static_cast<std::size_t>(unknown) < results.size();
    if (result && !asked.function && !is_stranger) {
        note_batch_support(*target, *result, asked.batch, is_answered);
    }
    count(asked, is_answered);
    if (!is_answered && !is_stranger &&
        !(asked.function && result && plain::shows_service_is_up(*result))) {
        target->breaker.failed(asked.called, CircuitBreaker::Clock::now());
    } else {
        target->breaker.succeeded(CircuitBreaker::Clock::now());
    }
    if (asked.function && result && result->status == 401) { // the next call needs the new token
        secret_headers_.read_again(
            [this, rejected = std::move(results)]() mutable { deliver(std::move(rejected)); });
    } else {
        deliver(std::move(results));
    }
}

void ParticipantCaller::count(const Asked& asked, bool is_answered) {
    const std::lock_guard lock(figures_mutex_);
    auto found = participants_.find(asked.participant);
    if (found == participants_.end()) {
        const bool has_room = participants_.size() < max_counted_participants;
        found = participants_.try_emplace(has_room ? asked.participant : "other").first;
    }
    found->second.times.add(CircuitBreaker::Clock::now() - asked.called);
    found->second.without_answer += is_answered ? 0U : 1U;
}

void ParticipantCaller::tell_troubles(Target& target, const Asked& asked,
                                      const std::vector<core::CallResult>& results,
                                      const transport::Client::Result& answer) {
    for (const core::CallResult& one : results) {
        auto trouble = trouble_of(one, answer, asked.function.get());
        if (trouble && target.troubles.add(*trouble, TroubleRecord::Clock::now()) && troubles_) {
            trouble->participant = asked.participant;
            trouble->address = target.url.origin.host_header() + target.url.base_path;
            troubles_(*trouble);
        }
    }
}

void ParticipantCaller::note_batch_support(Target& target, const transport::Response& response,
                                           bool batch, bool is_answered) {
    const auto offer = response.headers.find(batch_header);
    const bool is_taken = offer ? response.status == 200 || response.status == 503
                                : response.status == 200 && is_answered;
    if (batch && !is_taken) {
        // A replica takes no batches, the batch was too large, or a gateway does not pass it on.
        target.batch_form.store(BatchForm::none, std::memory_order_relaxed);
        target.all_alone.begin(BatchPause::Clock::now());
    } else if (response.status < 400 && (offer == "1" || offer == "requests")) {
        const BatchForm of_library = response.headers.find(prepares_header) == "1"
                                         ? BatchForm::requests_with_prepares
                                         : BatchForm::requests;
        target.batch_form.store(offer == "1" ? BatchForm::operations : of_library,
                                std::memory_order_relaxed);
    }
}

void ParticipantCaller::note_waiting(Target& target, const std::vector<core::CallResult>& results) {
    const bool had_to_wait = std::ranges::any_of(results, [](const core::CallResult& result) {
        // A commit in one phase that still runs has an unknown effect.
        return may_wait(result.key) &&
               (std::holds_alternative<core::CallResult::Later>(result.answer) ||
                (result.has_response &&
                 std::holds_alternative<core::CallResult::Unknown>(result.answer)));
    });
    if (had_to_wait) {
        target.prepares_alone.begin(BatchPause::Clock::now());
        target.gathering.note_waiting(Gathering::Clock::now());
    }
}

void ParticipantCaller::fail(CallSpan calls, const std::string& detail, bool is_held_back) {
    std::vector<core::CallResult> results;
    results.reserve(calls.size());
    for (const core::ParticipantCall* call : calls) {
        results.push_back(
            {call->key, not_sent(call->key.operation, detail), false, false, is_held_back});
    }
    deliver(std::move(results));
}

void ParticipantCaller::deliver(std::vector<core::CallResult> results) {
    const std::lock_guard lock(delivery_mutex_);
    if (!stopped_) {
        sink_(std::move(results));
    }
}

void ParticipantCaller::stop() {
    {
        const std::lock_guard lock(delivery_mutex_);
        stopped_ = true;
    }
    client_.stop();
    single_use_client_.stop();
    secret_headers_.stop();
}

CallerFigures ParticipantCaller::figures() const {
    CallerFigures out;
    {
        const std::lock_guard lock(figures_mutex_);
        out.participants = participants_;
    }
    out.requests = requests_.load(std::memory_order_relaxed);
    out.batched_operations = batched_operations_.load(std::memory_order_relaxed);
    out.unknown_results = unknown_results_.load(std::memory_order_relaxed);
    out.breaker_rejections = breaker_rejections_.load(std::memory_order_relaxed);
    return out;
}

} // namespace concordat::calls
