#pragma once

// The order of the work of one flow, both in the waiting room and in a participant's queue of
// calls. docs/internals/places.md defines flows, and numbers the rules.
//
// Under overload, a queue that serves the oldest first starts everything just before its deadline,
// and so commits nothing. This one skips the work that is unlikely to finish.

#include "coordinator/core/ids.hpp"
#include "coordinator/core/transactions/calls/linked_list.hpp"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>

namespace concordat::core {

/// What a flow has learnt from its transactions. `took` runs from the first call to the decision.
class Pace {
public:
    void note_commit(Duration took, Duration timeout) noexcept {
        usual_ += (took - usual_) / 8;
        window_ = std::min(1.0, window_ + (took < timeout / 4 ? 0.02 : 0.001));
    }
    /// A commit would have taken even longer. A leader that begins under overload has no other way
    /// to learn that.
    void note_missed_deadline(Duration took, Duration timeout, Instant now) noexcept {
        late_until_ = now + timeout;
        usual_ += std::max(took - usual_, Duration::zero()) / 8;
        if (took > timeout / 2) {
            window_ = std::max(0.125, window_ * 0.9);
        }
    }

    /// Rule 2: the time that a transaction should have left when it starts. A flow that keeps its
    /// deadlines skips nothing, so a burst that can drain in time commits whole.
    [[nodiscard]] Duration time_needed(Instant now) const noexcept {
        return now < late_until_ ? 2 * usual_ : Duration::zero();
    }
    /// Rule 5: whether the flow has lost some of a participant's places, and uses all the others.
    [[nodiscard]] bool fills_window(std::size_t used, std::size_t places) const noexcept {
        return window_ < 1 && static_cast<double>(used) >= window_ * static_cast<double>(places);
    }

private:
    Duration usual_{};
    Instant late_until_{};
    double window_ = 1;
};

template <class Item>
class FlowQueue {
    using ByDeadline = std::multimap<Instant, Item*>;

public:
    /// The base class of an item, which must not move while it is queued.
    class Entry : public LinkedList<Item>::Link {
        friend FlowQueue;
        typename ByDeadline::iterator place_{};
    };

    /// Work with a deadline may be skipped. Work without one goes first, in the order of arrival.
    void push(Item& item, std::optional<Instant> deadline) {
        if (deadline) {
            item.place_ = skippable_.emplace_hint(skippable_.end(), *deadline, &item);
        } else {
            begun_.push_back(item);
        }
        ++size_;
    }
    /// Goes before all that push() has added.
    void push_urgent(Item& item) noexcept {
        urgent_.push_back(item);
        ++size_;
    }
    void erase(Item& item) noexcept {
        if (item.is_linked()) {
            item.unlink();
        } else {
            skippable_.erase(item.place_);
        }
        --size_;
    }

    /// Rule 2: the oldest that can still finish, or else the youngest. Work that its deadline has
    /// not ended must run, so it is not skipped. The queue must not be empty.
    [[nodiscard]] Item& next(Instant now, const Pace& pace) const noexcept {
        if (!urgent_.empty()) {
            return *urgent_.first();
        }
        if (!begun_.empty()) {
            return *begun_.first();
        }
        const Instant earliest = now + pace.time_needed(now);
        const auto& [deadline, oldest] = *skippable_.begin();
        if (deadline >= earliest || deadline < now) {
            return *oldest;
        }
        const auto found = skippable_.lower_bound(earliest);
        return *(found != skippable_.end() ? found->second : skippable_.rbegin()->second);
    }

    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }

private:
    LinkedList<Item> urgent_;
    LinkedList<Item> begun_;
    ByDeadline skippable_;
    std::size_t size_ = 0;
};

} // namespace concordat::core
