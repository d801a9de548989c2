#pragma once

// Rule 1 of docs/internals/places.md: callers take turns, and within a caller's turn its flows do.
// So a caller gains nothing by having many flows. All operations take O(1), and allocate nothing.

#include "coordinator/core/transactions/calls/linked_list.hpp"

namespace concordat::core {

/// An item stands for one flow. The caller's list that a function gets must be the item's own.
template <class Item>
class Turns {
public:
    /// The items of one caller. It is linked while it has any.
    struct OfCaller : LinkedList<OfCaller>::Link {
        LinkedList<Item> items;
    };

    /// An item that is there already keeps its turn.
    void add(OfCaller& caller, Item& item) noexcept {
        if (!caller.is_linked()) {
            callers_.push_back(caller);
        }
        if (!item.is_in(caller.items)) {
            caller.items.push_back(item);
        }
    }
    /// Does nothing if the item is not there.
    static void remove(OfCaller& caller, Item& item) noexcept {
        if (item.is_in(caller.items)) {
            item.unlink();
        }
        if (caller.items.empty()) {
            caller.unlink();
        }
    }
    /// Returns the item whose turn has come, and moves it and its caller behind the others.
    /// There must be one.
    [[nodiscard]] Item& next() noexcept {
        OfCaller& caller = *callers_.first();
        Item& item = *caller.items.first();
        callers_.push_back(caller);
        caller.items.push_back(item);
        return item;
    }

    [[nodiscard]] bool empty() const noexcept { return callers_.empty(); }

private:
    LinkedList<OfCaller> callers_;
};

} // namespace concordat::core
