// The rule for names, in a simulation of replicas that start, stop and renew around a real core.

#include "tests/unit/core/one_node.hpp"

#include <array>
#include <cstdlib>
#include <random>
#include <set>
#include <utility>

namespace concordat::core {
namespace {

constexpr DatabaseId production{1};
constexpr DatabaseId staging{2};

struct Replica {
    std::string url;
    DatabaseId database;
    bool is_up = false;
    bool is_reachable = true;
    bool is_registered = false;
    bool drops_ids = false; ///< A proxy removes them from its refusals.
};

class ParticipantNames : public OneNode {
protected:
    void ask(ClientRequest request) {
        core.request(next_token(), std::move(request));
        turn();
    }
    void announce(Replica& replica) {
        senders[last_token + 1] = &replica;
        ask(PutParticipantRequest{.name = name,
                                  .definition = {replica.url, ""},
                                  .who = "stock",
                                  .omitted = {true, true, true, true},
                                  .is_renewal = replica.is_registered,
                                  .databases = {replica.database}});
    }
    void start(Replica& replica) {
        replica.is_up = true;
        replica.is_registered = false;
        announce(replica);
    }
    [[nodiscard]] const Replica* answering(const std::string& url) const {
        for (const Replica& replica : replicas) {
            if (replica.url == url && replica.is_up && replica.is_reachable) {
                return &replica;
            }
        }
        return nullptr;
    }
    void answer_probes() {
        for (const ParticipantCall& call : std::exchange(calls, {})) {
            CallResult::Answer answer = CallResult::Unknown{"no answer"};
            if (const Replica* replica = answering(call.target->base_url); replica == nullptr) {
                found_silent.insert(call.target->base_url);
            } else if (call.database == replica->database) {
                answer = CallResult::Done{};
            } else {
                answer = CallResult::Unknown{
                    "421", {}, std::vector(replica->drops_ids ? 0 : 1, replica->database)};
            }
            core.call_result({call.key, answer});
        }
        turn();
        for (const auto& [token, reply] : std::exchange(replies, {})) {
            if (const auto sender = senders.extract(token.value())) {
                sender.mapped()->is_registered |= !std::holds_alternative<Rejected>(reply);
            }
        }
    }
    void settle() {
        do {
            answer_probes();
        } while (!calls.empty());
    }
    void renew_all() {
        settle();
        for (Replica& replica : replicas) {
            if (replica.is_up) {
                announce(replica);
            }
        }
        settle();
    }
    void elect() {
        core.lost_leadership(std::nullopt);
        calls.clear();
        core.became_leader({});
        turn();
    }
    [[nodiscard]] ParticipantDefinition holder() const {
        return *core.state().find_participant(name);
    }

    const ParticipantName name{"stock"};
    std::array<Replica, 5> replicas{
        {{"http://blue", production},
         {"http://green", production},
         {.url = "http://proxied", .database = production, .drops_ids = true},
         {"http://mistyped", staging},
         {"http://staging", staging}}};
    Replica& blue = replicas[0];
    Replica& green = replicas[1];
    std::map<std::uint64_t, Replica*> senders;
    std::set<std::string> found_silent;
};

TEST_F(ParticipantNames, end_at_a_live_replica_after_any_deployments) {
    const char* const chosen = std::getenv("CONCORDAT_SEED");
    const std::string seed = chosen != nullptr ? chosen : "1";
    SCOPED_TRACE("CONCORDAT_SEED=" + seed);
    std::mt19937_64 random(std::stoull(seed));
    start(blue);
    for (int round = 0; round < 500; ++round) {
        found_silent.clear();
        for (int step = 0; step < 12; ++step) {
            const ParticipantDefinition before = holder();
            Replica& replica = replicas.at(random() % replicas.size());
            const auto event = random() % 12;
            if (event < 2) {
                start(replica);
            } else if (event < 5) {
                replica.is_up = false;
            } else if (event < 8 && replica.is_up) {
                announce(replica);
            } else if (event == 8) {
                elect();
            } else {
                answer_probes();
            }
            if (holder().base_url != before.base_url) {
                ASSERT_TRUE(found_silent.contains(before.base_url)) << "a live holder has lost";
            }
            ASSERT_EQ(holder().database, production);
        }
        renew_all();
        ASSERT_TRUE(senders.empty()) << "a registration has no answer";
        for (const Replica& replica : replicas) {
            if (replica.is_up && replica.database == production) {
                ASSERT_NE(answering(holder().base_url), nullptr);
                ASSERT_EQ(answering(holder().base_url)->database, holder().database);
            }
        }
        renew_all();
        renew_all();
        const std::uint64_t at_rest = index;
        renew_all();
        ASSERT_EQ(index, at_rest) << "renewals keep writing to the log";
    }
}

TEST_F(ParticipantNames, stay_with_the_first_database_and_a_live_address) {
    start(blue);
    start(green);
    renew_all();
    EXPECT_EQ(holder().base_url, blue.url);
    EXPECT_TRUE(holder().pinned);
}

TEST_F(ParticipantNames, do_not_move_between_replicas_that_the_leader_cannot_reach) {
    start(blue);
    start(green);
    renew_all();
    blue.is_reachable = green.is_reachable = false;
    const std::uint64_t before = index;
    renew_all();
    EXPECT_EQ(index, before);
}

TEST_F(ParticipantNames, do_not_fill_the_audit_trail_with_equal_registrations) {
    start(blue);
    const std::size_t before = core.state().registry().audit().size();
    start(blue);
    EXPECT_EQ(core.state().registry().audit().size(), before);
}

TEST_F(ParticipantNames, keep_what_an_operator_has_set) {
    start(blue);
    ask(PutParticipantRequest{name, {"http://gateway", "stock.example", 25s, 8}, "operator"});
    renew_all();
    EXPECT_EQ(holder().base_url, "http://gateway");
    start(blue);
    settle();
    const ParticipantDefinition kept = holder();
    EXPECT_EQ(kept.base_url, blue.url);
    EXPECT_EQ(kept.tls_name, "stock.example");
    EXPECT_EQ(kept.call_timeout, 25s);
    EXPECT_EQ(kept.max_concurrent_calls, 8U);
}

} // namespace
} // namespace concordat::core
