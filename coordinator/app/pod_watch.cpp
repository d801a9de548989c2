#include "coordinator/app/pod_watch.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <algorithm>
#include <future>
#include <thread>
#include <utility>

namespace concordat::app {
namespace {

constexpr std::chrono::seconds while_somebody_waits{1};
constexpr std::chrono::seconds while_all_is_well{10};
constexpr std::chrono::milliseconds first_pause{250};
constexpr std::chrono::milliseconds longest_pause{1000};
/// A new pod of a running cluster must not report a loss before it has met the others.
constexpr std::chrono::seconds time_to_meet{3};

std::chrono::seconds pace(const log::Status& status, bool is_former_member) {
    const bool leads = status.role == log::Role::leader;
    const bool is_urgent = !status.leader || status.is_founding || is_former_member ||
                           (leads && !status.newcomers.empty());
    return is_urgent ? while_somebody_waits : while_all_is_well;
}

std::vector<core::NodeId> nodes_of(const kubernetes::StatefulSet& set) {
    std::vector<core::NodeId> nodes;
    for (const std::uint64_t ordinal : kubernetes::ordinals_of(set)) {
        nodes.emplace_back(ordinal);
    }
    return nodes;
}

} // namespace

void PodWatch::look(const log::Status& status, bool is_former_member,
                    std::optional<core::GroupId> served, Clock::time_point now) {
    const bool has_other_role = std::exchange(leads_, status.role == log::Role::leader) != leads_;
    if (std::exchange(served_, served) != served || has_other_role) {
        asked_at_.reset();
    }
    if ((asked_at_ && now < *asked_at_ + pace(status, is_former_member)) ||
        is_asking_.exchange(true)) {
        return;
    }
    asked_at_ = now;
    const Asker asker{status.is_founding, is_former_member, served};
    client_->ask([this, asker](const Answer& answer) { take(answer, asker); });
}

void PodWatch::take(const Answer& answer, const Asker& asker) {
    if (is_stopped_) {
        return;
    }
    remember(answer);
    if (!answer) {
        is_asking_ = false;
        return;
    }
    if (asker.is_founding && !answer->record.empty()) {
        return bootstrap_unless_recorded(*answer);
    }
    std::vector<core::NodeId> nodes = nodes_of(*answer);
    if (asker.is_former_member && std::ranges::contains(nodes, self_)) {
        listener_.begin_anew();
    }
    listener_.expect(std::move(nodes));
    if (asker.served && !answer->record.empty()) {
        return record(answer->record, core::to_text(*asker.served));
    }
    is_asking_ = false;
}

void PodWatch::bootstrap_unless_recorded(const kubernetes::StatefulSet& set) {
    client_->read_record(set.record, [this, set](const Text& recorded) {
        if (is_stopped_) {
            return;
        }
        if (Clock::now() >= started_at_ + time_to_meet) {
            const std::lock_guard lock(known_mutex_);
            known_.record = {recorded.value_or(""), recorded ? "" : recorded.error().sentence};
        }
        const bool is_first = recorded && recorded->empty();
        listener_.expect(is_first ? nodes_of(set) : std::vector<core::NodeId>{});
        is_asking_ = false;
    });
}

void PodWatch::record(const std::string& name, const std::string& cluster_id) {
    client_->read_record(name, [this, name, cluster_id](const Text& recorded) {
        if (is_stopped_ || !recorded || *recorded == cluster_id) {
            return end_recording(recorded);
        }
        client_->write_record(name, cluster_id,
                              [this](const Text& written) { end_recording(written); });
    });
}

/// Logs each trouble once.
void PodWatch::end_recording(const Text& result) {
    const std::string trouble = result || is_stopped_ ? "" : result.error().sentence;
    if (std::exchange(recording_trouble_, trouble) != trouble && !trouble.empty()) {
        daemon::log_event(
            daemon::Severity::warning, "cluster_not_recorded",
            {{"message", "the leader cannot record its cluster in Kubernetes. An "
                         "upgrade of the release restores the ConfigMap and the Role"},
             {"reason", trouble}});
    }
    is_asking_ = false;
}

/// Logs each trouble once.
void PodWatch::remember(const Answer& answer) {
    const std::string trouble = answer ? "" : answer.error().sentence;
    const std::lock_guard lock(known_mutex_);
    known_.set = answer ? std::optional{*answer} : std::nullopt;
    if (std::exchange(known_.trouble, trouble) != trouble && !trouble.empty()) {
        daemon::log_event(daemon::Severity::warning, "pods_unknown",
                          {{"message", "the API server of Kubernetes does not say how many nodes "
                                       "there shall be"},
                           {"reason", trouble}});
    }
}

PodWatch::Known PodWatch::known() const {
    const std::lock_guard lock(known_mutex_);
    return known_;
}

void PodWatch::stop() {
    is_stopped_ = true;
    client_->stop();
}

std::optional<bool> PodWatch::stops_for_good(Clock::time_point deadline,
                                             const std::function<void()>& waits) {
    for (auto pause = first_pause;; pause = std::min(2 * pause, longest_pause)) {
        std::promise<Answer> promise;
        std::future<Answer> future = promise.get_future();
        client_->ask([&promise](Answer answer) { promise.set_value(std::move(answer)); });
        const Answer answer = future.get();
        remember(answer);
        if (answer) {
            return kubernetes::stops_for_good(*answer, self_.value());
        }
        if (!answer.error().passes || Clock::now() + pause >= deadline) {
            return std::nullopt;
        }
        waits();
        std::this_thread::sleep_for(pause);
    }
}

} // namespace concordat::app
