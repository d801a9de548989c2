#pragma once

// HTTP services that know nothing of sagas, and their books. They get the bytes that a node makes,
// and they lose, delay, forget and change their words as far as their registrations allow. A
// gateway in front of them answers in their place, before and after it has passed a request on. The
// books throw a Violation as soon as one of the invariants E1 to E4 is broken
// (docs/internals/simulator.md).

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/transactions/saga/plan.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "tests/simulation/saga_ledger.hpp"
#include "tests/simulation/timeline.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace concordat::simulation {

inline constexpr const char* plain_names[] = {"keys", "asks",  "mute",   "both",
                                              "jobs", "polls", "stores", sealing_service};
/// No request takes longer to arrive.
inline constexpr Milliseconds plain_lingers = 2'000;

[[nodiscard]] core::ParticipantDefinition plain_definition(const std::string& name);

class PlainServices {
public:
    struct Means {
        Timeline& timeline;
        SagaLedger& sagas;
        /// To some node; `hear` is not called when request or answer is lost.
        std::function<void(core::HookRequest, std::function<void(const core::Reply&)> hear)> post;
    };
    using Answer = std::function<void(core::CallResult)>;
    /// One function for one step: xid, step, undo.
    using Work = std::tuple<std::string, std::uint16_t, bool>;

    explicit PlainServices(Means means) : means_(std::move(means)) {}

    /// They and the way to them misbehave.
    void set_faulty(bool is_faulty) noexcept { is_faulty_ = is_faulty; }
    /// With a clock that jumps, or a group that is lost, they keep to what the manual asks for
    /// then.
    void keep_keys() noexcept { forgets_keys_ = false; }
    void keep_answers() noexcept { keeps_answers_ = true; }

    /// Exactly one answer follows.
    void call(const core::ParticipantCall& call, const Answer& answer);

    /// What the log says, when it is applied the first time.
    void applied(const core::Command& command);
    void restored() noexcept { was_restored_ = true; }

    /// What a person finds in the books: the result of work that is done. Nothing: it is not.
    [[nodiscard]] std::optional<std::string> look_up(const Work& work) const;
    /// A request for it is on its way, or its job runs.
    [[nodiscard]] bool is_running(const Work& work) const;
    /// The log has said at some time that the service has accepted it.
    [[nodiscard]] bool was_accepted(const Work& work) const;
    /// No request is on its way, and no job runs.
    [[nodiscard]] bool is_quiet() const noexcept { return under_way_ == 0; }
    [[nodiscard]] bool was_restored() const noexcept { return was_restored_; }
    [[nodiscard]] std::size_t calls() const noexcept { return calls_; }

private:
    struct Book {
        std::optional<std::string> result; ///< it is done
        bool is_running = false;
        bool was_accepted = false;
        bool is_sealed = false;     ///< its undo has come, and it takes no effect any more
        unsigned announcements = 0; ///< that no call has used
        unsigned copies_under_way = 0;
    };
    struct Key {
        std::string request;
        std::optional<transport::Response> answer;
        Milliseconds since = 0;
    };

    void check(const core::ParticipantCall& call, const transport::OutboundRequest& request);
    void deliver(const core::ParticipantCall& call, const transport::OutboundRequest& request,
                 const Answer& answer);
    void respond(const core::ParticipantCall& call, const transport::Response& response,
                 const Answer& answer);
    [[nodiscard]] transport::Response page_of_gateway();
    [[nodiscard]] transport::Response in_other_words(const core::ParticipantCall& call,
                                                     const transport::Response& first);
    [[nodiscard]] transport::Response serve(const core::ParticipantCall& call,
                                            const transport::OutboundRequest& request);
    [[nodiscard]] transport::Response work_on(const core::ParticipantCall& call, Key* key);
    [[nodiscard]] transport::Response tell(const Work& work) const;
    [[nodiscard]] transport::Response tell_of_job(const Work& work);
    [[nodiscard]] std::string take_effect(const core::ParticipantCall& call);
    void finish_job(const core::ParticipantCall& call);
    void post(const core::HookRequest& hook, unsigned tries_left);
    [[nodiscard]] bool misbehaves(unsigned permille) {
        return is_faulty_ && means_.timeline.chance(permille);
    }

    Means means_;
    std::map<Work, Book> books_;
    std::map<std::string, Key> keys_;
    std::map<std::string, Milliseconds> down_until_; ///< by name
    std::size_t under_way_ = 0;
    std::size_t calls_ = 0;
    std::uint64_t words_ = 0; ///< no two answers are the same
    bool is_faulty_ = false;
    bool forgets_keys_ = true;
    bool keeps_answers_ = false;
    bool was_restored_ = false;
};

} // namespace concordat::simulation
