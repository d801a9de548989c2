#include "coordinator/calls/participant_caller.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <condition_variable>
#include <functional>
#include <mutex>
#include <set>
#include <span>

namespace concordat::calls {
namespace {

using namespace std::chrono_literals;
using core::CallResult;

core::SharedDefinition registered_at(const std::string& base_url) {
    return std::make_shared<const core::ParticipantDefinition>(
        core::ParticipantDefinition{base_url, ""});
}

/// A participant on a real socket, and everything that was asked of it and answered to the core.
class ParticipantCallerTest : public ::testing::Test {
protected:
    void SetUp() override {
        threads_.start();
        server_ = std::make_unique<transport::Server>(
            threads_, transport::ServerOptions{},
            [this](transport::Request&& request, transport::Responder responder) {
                transport::Response response = answer_(request);
                {
                    const std::lock_guard lock(mutex_);
                    asked_.push_back(std::move(request));
                }
                responder(std::move(response));
            });
        ASSERT_TRUE(server_->start());
    }
    void TearDown() override {
        if (caller_) {
            caller_->stop();
        }
        server_->stop();
        caller_.reset();
        server_.reset();
        threads_.stop();
    }

    void make_caller(CallerOptions options) {
        caller_ = std::make_shared<ParticipantCaller>(threads_, std::move(options),
                                                      [this](std::vector<CallResult> results) {
                                                          const std::lock_guard lock(mutex_);
                                                          for (CallResult& result : results) {
                                                              results_.push_back(std::move(result));
                                                          }
                                                          arrived_.notify_all();
                                                      });
    }

    core::ParticipantCall call(const std::string& xid,
                               core::Operation operation = core::Operation::prepare) {
        core::ParticipantCall out;
        out.key = {core::Xid{xid}, core::BranchNumber{0}, operation, 1};
        out.participant = core::ParticipantName{"orders"};
        out.target = registered_at("http://127.0.0.1:" + std::to_string(server_->port()) + "/base");
        out.epoch = core::Epoch{7};
        out.payload = std::make_shared<const std::string>("{\"n\": 1}");
        out.traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        out.timeout = 5s;
        return out;
    }

    std::vector<CallResult> wait_for(std::size_t count) {
        std::unique_lock lock(mutex_);
        EXPECT_TRUE(arrived_.wait_for(lock, 10s, [&] { return results_.size() >= count; }));
        return std::exchange(results_, {});
    }

    /// Sends a call, a pair, a call and a pair. True if only the first pair was a batch. The pause
    /// is short, so a machine that stands still gets further attempts.
    bool travel_alone_after_a_batch(core::Operation operation) {
        for (int attempt = 0; attempt < 5; ++attempt) {
            make_caller({});
            for (const std::size_t count : {1U, 2U, 1U, 2U}) {
                caller_->call(std::vector(count, call("x-1", operation)));
                static_cast<void>(wait_for(count));
            }
            caller_->stop();
            if (caller_->figures().batched_operations == 2) {
                return true;
            }
        }
        return false;
    }

    static transport::Response yes(bool batches) {
        transport::Response response;
        response.body = R"({"status":200,"vote":"yes"})";
        if (batches) {
            response.headers.add("Concordat-Batch", "1");
        }
        return response;
    }

    transport::IoThreads threads_{1, "test"};
    std::function<transport::Response(const transport::Request&)> answer_;
    std::unique_ptr<transport::Server> server_;
    std::shared_ptr<ParticipantCaller> caller_;
    std::mutex mutex_;
    std::condition_variable arrived_;
    std::vector<transport::Request> asked_;
    std::vector<CallResult> results_;
};

// One call: path, body and trace are what the contract says, the vote comes back under its key.
TEST_F(ParticipantCallerTest, sends_a_call_and_reads_the_vote) {
    answer_ = [](const transport::Request&) { return yes(false); };
    make_caller({});
    caller_->call({call("x-1")});
    const auto results = wait_for(1);
    ASSERT_EQ(results.size(), 1U);
    EXPECT_EQ(results[0].key.xid.value(), "x-1");
    EXPECT_TRUE(std::holds_alternative<CallResult::Voted>(results[0].answer));
    ASSERT_EQ(asked_.size(), 1U);
    EXPECT_EQ(asked_[0].target, "/base/v1/branches/x-1/0/prepare");
    EXPECT_NE(asked_[0].body.find(R"("payload":{"n": 1})"), std::string::npos) << asked_[0].body;
    EXPECT_TRUE(asked_[0].headers.find("traceparent"));
}

// Such an answer leaves its own call unknown, and says nothing against the calls of other sagas.
TEST_F(ParticipantCallerTest, keeps_calling_a_plain_service_that_still_works_on_a_call) {
    answer_ = [](const transport::Request& request) {
        transport::Response response;
        response.status = request.body == "1" ? 425 : 503;
        if (request.body == "2") {
            response.headers.add("Retry-After", "1");
        }
        return response;
    };
    CallerOptions options;
    options.breaker_failures = 1;
    options.breaker_open = 1h;
    make_caller(std::move(options));
    core::PlainService service;
    service.action.text = R"({"path":"/do","repeats":true})";
    core::PlainInput input;
    input.service = std::make_shared<const core::PlainService>(service);
    input.not_after = core::Instant::max();
    std::vector<bool> held_back;
    for (const char* payload : {"1", "2", "3", "4"}) {
        core::ParticipantCall one = call("x-1", core::Operation::commit_one_phase);
        one.payload = std::make_shared<const std::string>(payload);
        one.plain = std::make_shared<const core::PlainInput>(input);
        caller_->call({one});
        held_back.push_back(wait_for(1).at(0).was_held_back);
    }
    EXPECT_EQ(held_back, (std::vector{false, false, false, true}));
}

// Replicas that cannot make the SDK's digest of a payload are told it.
TEST_F(ParticipantCallerTest, tells_the_digest_of_the_payload_with_a_prepare) {
    answer_ = [](const transport::Request&) { return yes(false); };
    make_caller({});
    caller_->call({call("x-1")});
    static_cast<void>(wait_for(1));
    caller_->call({call("x-1", core::Operation::commit)});
    static_cast<void>(wait_for(1));
    ASSERT_EQ(asked_.size(), 2U);
    EXPECT_EQ(asked_[0].headers.find("Concordat-Work"), wire::digest_of_value(R"({"n":1.0})"));
    EXPECT_FALSE(asked_[1].headers.find("Concordat-Work"));
}

// Each participant sees its own secret, also where two of them share an address, and the one of
// now.
TEST_F(ParticipantCallerTest, shows_each_participant_its_secret) {
    answer_ = [](const transport::Request&) { return yes(true); };
    CallerOptions options;
    options.group_secret = "a secret of the group";
    make_caller(options);
    const auto shown = [this] {
        std::set<std::string> secrets;
        for (const transport::Request& request : std::exchange(asked_, {})) {
            secrets.emplace(request.headers.find("Authorization").value_or("none"));
        }
        return secrets;
    };
    core::ParticipantCall other = call("x-1");
    other.participant = core::ParticipantName{"stock"};
    other.tracestate = "vendor=1";
    for (int round = 0; round < 2; ++round) { // the second one could travel as a batch
        caller_->call({call("x-1"), other});
        static_cast<void>(wait_for(2));
        EXPECT_EQ(asked_.size(), 2U);
        EXPECT_EQ(shown(), (std::set<std::string>{
                               "Bearer " + transport::secret_for("orders", options.group_secret),
                               "Bearer " + transport::secret_for("stock", options.group_secret)}));
    }
    caller_->replace_secret("");
    caller_->call({other});
    static_cast<void>(wait_for(1));
    EXPECT_EQ(asked_.at(0).headers.find("tracestate"), "vendor=1");
    EXPECT_EQ(shown(), std::set<std::string>{"none"});
}

// A call that is not let in has had no effect.
TEST_F(ParticipantCallerTest, takes_a_refused_secret_for_no_effect) {
    answer_ = [](const transport::Request&) {
        transport::Response response;
        response.status = 401;
        response.body = R"({"title":"unauthenticated","status":401})";
        return response;
    };
    make_caller({});
    caller_->call({call("x-1", core::Operation::commit_one_phase)});
    const auto results = wait_for(1);
    const auto* later = std::get_if<CallResult::Later>(&results.at(0).answer);
    ASSERT_NE(later, nullptr);
    EXPECT_TRUE(later->detail.starts_with(
        "the service rejected the coordinator's credentials (HTTP 401). Its secret file"));
}

// Calls of one turn travel together once the participant has said that it takes batches.
TEST_F(ParticipantCallerTest, batches_after_the_participant_offered_it) {
    answer_ = [](const transport::Request& request) {
        transport::Response response = yes(true);
        if (request.target.ends_with(":batch")) {
            response.body = R"({"answers":[{"status":200,"vote":"no"},{"status":409}]})";
        }
        return response;
    };
    make_caller({});
    caller_->call({call("x-1"), call("x-2")});
    static_cast<void>(wait_for(2));
    EXPECT_EQ(asked_.size(), 2U) << "nothing was offered yet";
    core::ParticipantCall untraced = call("x-4");
    untraced.traceparent.clear();
    caller_->call({call("x-3"), untraced});
    const auto results = wait_for(2);
    ASSERT_EQ(asked_.size(), 3U);
    EXPECT_EQ(asked_[2].headers.find("Concordat-Traces"), call("x-3").traceparent + ",-");
    EXPECT_EQ(asked_[2].target, "/base/v1/branches:batch");
    ASSERT_EQ(results.size(), 2U);
    EXPECT_EQ(results[0].key.xid.value(), "x-3");
    EXPECT_TRUE(std::holds_alternative<CallResult::Voted>(results[0].answer));
    EXPECT_TRUE(std::holds_alternative<CallResult::Refused>(results[1].answer));
    EXPECT_EQ(caller_->figures().batched_operations, 2U);

    caller_->call({call("x-5"), call("x-6", core::Operation::commit)});
    static_cast<void>(wait_for(2));
    EXPECT_EQ(caller_->figures().batched_operations, 2U) << "a commit's answer waits for no work";
}

// Steps of many sagas may end together, each with the longest result.
TEST_F(ParticipantCallerTest, reads_a_full_batch_of_the_longest_answers) {
    const std::string result = '"' + std::string(wire::max_result_bytes - 2, 'x') + '"';
    answer_ = [&result](const transport::Request& request) {
        transport::Response response = yes(true);
        if (request.target.ends_with(":batch")) {
            response.body = R"({"answers":[)";
            for (std::size_t i = 0; i < CallerOptions{}.max_batch; ++i) {
                response.body += i == 0 ? "" : ",";
                response.body += R"({"status":200,"outcome":"committed","result":)" + result + "}";
            }
            response.body += "]}";
        }
        return response;
    };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    std::vector<core::ParticipantCall> steps;
    for (std::size_t i = 0; i < CallerOptions{}.max_batch; ++i) {
        steps.push_back(call("x-" + std::to_string(i), core::Operation::commit_one_phase));
    }
    caller_->call(std::move(steps));
    for (const CallResult& each : wait_for(CallerOptions{}.max_batch)) {
        const auto* done = std::get_if<CallResult::Decided>(&each.answer);
        ASSERT_NE(done, nullptr);
        EXPECT_EQ((*done->result)->size(), wire::max_result_bytes);
    }
}

// The header that asks for results says that the work is a step of a saga: what is none travels
// apart.
TEST_F(ParticipantCallerTest, mixes_no_steps_with_other_branches) {
    answer_ = [](const transport::Request&) { return yes(true); };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    std::vector<core::ParticipantCall> calls;
    for (int i = 0; i < 6; ++i) {
        calls.push_back(call("x-" + std::to_string(i), core::Operation::commit_one_phase));
        calls.back().protocol = i % 2 == 0 ? core::Protocol::saga : core::Protocol::two_phase;
    }
    caller_->call(std::move(calls));
    static_cast<void>(wait_for(6));
    ASSERT_EQ(asked_.size(), 3U);
    for (const transport::Request& batch : std::span(asked_).subspan(1)) {
        const bool is_about_steps = batch.headers.find("Concordat-Results") == "1";
        for (int i = 0; i < 6; ++i) {
            const bool is_in =
                batch.body.find("\"x-" + std::to_string(i) + '"') != std::string::npos;
            EXPECT_EQ(is_in, is_about_steps == (i % 2 == 0)) << batch.body;
        }
    }
}

// Prepares of a batch wait for one another's locks, so they travel alone once that has happened.
TEST_F(ParticipantCallerTest, sends_prepares_alone_after_one_of_a_batch_had_to_wait) {
    answer_ = [](const transport::Request& request) {
        transport::Response response = yes(true);
        if (request.target.ends_with(":batch")) {
            response.body =
                request.body.find("prepare") != std::string::npos
                    ? R"({"answers":[{"status":200,"vote":"yes"},{"status":503,"retry_after_ms":0}]})"
                    : R"({"answers":[{"status":200},{"status":200}]})";
        }
        return response;
    };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    caller_->call({call("x-1"), call("x-2")});
    static_cast<void>(wait_for(2));
    asked_.clear();
    caller_->call({call("x-1", core::Operation::commit), call("x-2"),
                   call("x-3", core::Operation::commit), call("x-4")});
    static_cast<void>(wait_for(4));
    std::multiset<std::string> targets;
    for (const transport::Request& request : asked_) {
        targets.insert(request.target);
    }
    EXPECT_EQ(targets, (std::multiset<std::string>{"/base/v1/branches/x-2/0/prepare",
                                                   "/base/v1/branches/x-4/0/prepare",
                                                   "/base/v1/branches:batch"}));
}

// The libraries get each call as it would arrive alone, with the payload byte for byte.
TEST_F(ParticipantCallerTest, sends_whole_requests_in_a_batch_if_that_form_is_offered) {
    answer_ = [](const transport::Request& request) {
        transport::Response response = yes(false);
        response.headers.add("Concordat-Batch", "requests");
        if (request.target.ends_with("/batch")) {
            response.body =
                R"({"answers":[{"status":200,"outcome":"aborted"},{"status":503,"retry_after_ms":0}]})";
        }
        return response;
    };
    make_caller({});
    core::ParticipantCall step = call("x-1", core::Operation::commit_one_phase);
    step.protocol = core::Protocol::saga;
    step.payload = std::make_shared<const std::string>(R"([1.10,  "\"\\ é"])");
    caller_->call({step});
    static_cast<void>(wait_for(1));
    core::ParticipantCall other = step;
    other.key.xid = core::Xid{"x-2"};
    caller_->call({step, other});
    const auto results = wait_for(2);
    ASSERT_EQ(asked_.size(), 2U);
    EXPECT_EQ(asked_[1].target, "/base/v1/branches/batch");
    const nlohmann::json requests = nlohmann::json::parse(asked_[1].body).at("requests");
    const nlohmann::json alone{
        {"path", "/v1/branches/x-1/0/commit-one-phase"},
        {"headers", {{"traceparent", step.traceparent}, {"concordat-results", "1"}}},
        {"body", asked_[0].body}};
    EXPECT_EQ(requests.at(0), alone);
    EXPECT_EQ(requests.at(1).at("path"), "/v1/branches/x-2/0/commit-one-phase");
    EXPECT_TRUE(std::holds_alternative<CallResult::Decided>(results.at(0).answer));
    EXPECT_TRUE(std::holds_alternative<CallResult::Later>(results.at(1).answer));
}

// A prepare that outlasts its batch holds its locks without a vote. Its repetition would need one
// of the library's places, and other prepares take them all while they wait for these locks.
TEST_F(ParticipantCallerTest, puts_no_prepare_into_a_batch_of_requests) {
    answer_ = [](const transport::Request&) {
        transport::Response response = yes(false);
        response.headers.add("Concordat-Batch", "requests");
        return response;
    };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    caller_->call({call("x-1"), call("x-2"), call("x-3", core::Operation::commit),
                   call("x-4", core::Operation::commit)});
    static_cast<void>(wait_for(4));
    EXPECT_EQ(caller_->figures().batched_operations, 2U);
    EXPECT_EQ(asked_.size(), 4U);
}

// Nothing else happens after the last calls, so only the timer can release them.
TEST_F(ParticipantCallerTest, gathers_the_work_for_a_busy_library) {
    answer_ = [](const transport::Request& request) {
        transport::Response response = yes(false);
        response.headers.add("Concordat-Batch", "requests");
        response.headers.add("Concordat-Batch-Prepares", "1");
        if (request.target.ends_with("/batch")) {
            const std::size_t count = nlohmann::json::parse(request.body).at("requests").size();
            const std::vector answers(count, nlohmann::json::parse(response.body));
            response.body = nlohmann::json{{"answers", answers}}.dump();
        }
        return response;
    };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    threads_.post([this] { // so the thread sends all of them before it reads an answer
        caller_->call(std::vector(Gathering::busy_calls, call("x-1")));
        caller_->call({call("x-2")});
        caller_->call({call("x-3")});
    });
    static_cast<void>(wait_for(Gathering::busy_calls + 2));
    EXPECT_EQ(caller_->figures().requests, 3U);
}

// The answer to a commit would wait for work that is still queued at the participant.
TEST_F(ParticipantCallerTest, keeps_decisions_apart_from_work_in_batches_of_requests) {
    answer_ = [](const transport::Request&) {
        transport::Response response = yes(false);
        response.headers.add("Concordat-Batch", "requests");
        return response;
    };
    make_caller({});
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    caller_->call(
        {call("x-1", core::Operation::commit_one_phase), call("x-2", core::Operation::commit),
         call("x-3", core::Operation::commit_one_phase), call("x-4", core::Operation::abort)});
    static_cast<void>(wait_for(4));
    std::set<std::set<std::string>> batches;
    for (const transport::Request& batch : std::span(asked_).subspan(1)) {
        std::set<std::string> paths;
        const nlohmann::json body = nlohmann::json::parse(batch.body);
        for (const nlohmann::json& request : body.at("requests")) {
            paths.insert(request.at("path").get<std::string>());
        }
        batches.insert(paths);
    }
    const std::set<std::string> work{"/v1/branches/x-1/0/commit-one-phase",
                                     "/v1/branches/x-3/0/commit-one-phase"};
    const std::set<std::string> decisions{"/v1/branches/x-2/0/commit", "/v1/branches/x-4/0/abort"};
    EXPECT_EQ(batches, (std::set{work, decisions}));
}

// A gateway may block the path of batches, while each single answer offers them again.
TEST_F(ParticipantCallerTest, sends_calls_alone_for_a_while_after_a_rejected_batch) {
    for (const int status : {200, 302, 403, 502, 503}) {
        answer_ = [status](const transport::Request& request) {
            transport::Response page;
            page.status = status;
            page.body = "<html>";
            return request.target.ends_with(":batch") ? page : yes(true);
        };
        EXPECT_TRUE(travel_alone_after_a_batch(core::Operation::commit)) << status;
    }
}

// A slow step would hold up each batch, and would be repeated each time.
TEST_F(ParticipantCallerTest, sends_steps_alone_after_one_of_a_batch_was_still_running) {
    answer_ = [](const transport::Request& request) {
        transport::Response response = yes(true);
        response.body = request.target.ends_with(":batch")
                            ? R"({"answers":[{"status":200,"outcome":"committed"},{"status":500}]})"
                            : R"({"status":200,"outcome":"committed"})";
        return response;
    };
    EXPECT_TRUE(travel_alone_after_a_batch(core::Operation::commit_one_phase));
}

TEST_F(ParticipantCallerTest, gives_a_batch_a_quarter_of_the_participants_room) {
    answer_ = [](const transport::Request&) { return yes(true); };
    CallerOptions options;
    options.has_waiting_room = true;
    make_caller(options);
    caller_->call({call("x-0")});
    static_cast<void>(wait_for(1));
    caller_->call(std::vector(17, call("x-1")));
    static_cast<void>(wait_for(17));
    EXPECT_EQ(caller_->figures().batched_operations, 16U);
}

// A batch never outgrows what participants take as a body.
TEST_F(ParticipantCallerTest, splits_batches_by_payload) {
    answer_ = [](const transport::Request&) { return yes(true); };
    CallerOptions options;
    options.max_batch_payload_bytes = 10; // one payload has 8
    make_caller(options);
    caller_->call({call("x-1")});
    static_cast<void>(wait_for(1));
    caller_->call({call("x-2"), call("x-3")});
    static_cast<void>(wait_for(2));
    EXPECT_EQ(caller_->figures().batched_operations, 0U);
}

// A participant that only fails is left alone for a while.
TEST_F(ParticipantCallerTest, holds_calls_back_after_failures) {
    answer_ = [](const transport::Request&) {
        transport::Response response;
        response.status = 500;
        return response;
    };
    CallerOptions options;
    options.breaker_failures = 2;
    options.breaker_open = 1h;
    make_caller(options);
    for (const char* xid : {"x-1", "x-2", "x-3"}) {
        caller_->call({call(xid)});
        const auto results = wait_for(1);
        ASSERT_EQ(results.size(), 1U);
        EXPECT_TRUE(std::holds_alternative<CallResult::Unknown>(results[0].answer));
    }
    EXPECT_EQ(asked_.size(), 2U);
    EXPECT_EQ(caller_->figures().breaker_rejections, 1U);
}

// An address outside the allowed networks is never connected to.
TEST_F(ParticipantCallerTest, calls_only_allowed_networks) {
    answer_ = [](const transport::Request&) { return yes(false); };
    for (const char* networks : {"10.0.0.0/8", "nonsense"}) {
        CallerOptions options;
        options.allowed_networks = {networks};
        make_caller(options);
        caller_->call({call("x-1")});
        const auto results = wait_for(1);
        ASSERT_EQ(results.size(), 1U);
        EXPECT_TRUE(std::holds_alternative<CallResult::Unknown>(results[0].answer));
        EXPECT_TRUE(asked_.empty());
        caller_->stop();
    }
}

// Every call gets its result, also when the registered URL cannot be used.
TEST_F(ParticipantCallerTest, answers_for_unusable_urls) {
    make_caller({});
    auto bad = call("x-1");
    bad.target = registered_at("nonsense");
    caller_->call({bad});
    EXPECT_EQ(wait_for(1).size(), 1U);
}

// A one-phase commit that was never sent is not unknown: its transaction can still be aborted.
TEST_F(ParticipantCallerTest, tells_unsent_one_phase_commits_from_unknown_ones) {
    make_caller({});
    auto unsent = call("x-1", core::Operation::commit_one_phase);
    unsent.target = registered_at("http://127.0.0.1:1");
    caller_->call({unsent});
    const auto results = wait_for(1);
    ASSERT_EQ(results.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<CallResult::Later>(results[0].answer));
}

// After stop() nothing reaches the core any more.
TEST_F(ParticipantCallerTest, is_silent_after_stop) {
    answer_ = [](const transport::Request&) { return yes(false); };
    make_caller({});
    caller_->stop();
    caller_->call({call("x-1")});
    caller_.reset();
    EXPECT_TRUE(results_.empty());
}

} // namespace
} // namespace concordat::calls
