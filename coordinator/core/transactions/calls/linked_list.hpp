#pragma once

// A list that is linked through its items, so it allocates nothing and removes any item in O(1).
// An item is in at most one list. Neither may move meanwhile, and neither owns the other.

namespace concordat::core {

template <class Item>
class LinkedList {
public:
    /// The base class of an item.
    class Link {
    public:
        [[nodiscard]] bool is_linked() const noexcept { return list_ != nullptr; }
        [[nodiscard]] bool is_in(const LinkedList& list) const noexcept { return list_ == &list; }
        /// Null for the last item of a list.
        [[nodiscard]] Item* successor() const noexcept { return static_cast<Item*>(next_); }
        /// Does nothing if the item is in no list.
        void unlink() noexcept {
            if (list_ != nullptr) {
                (previous_ == nullptr ? list_->first_ : previous_->next_) = next_;
                (next_ == nullptr ? list_->last_ : next_->previous_) = previous_;
                list_ = nullptr;
            }
        }

    private:
        friend LinkedList;
        LinkedList* list_ = nullptr;
        Link* previous_ = nullptr;
        Link* next_ = nullptr;
    };

    [[nodiscard]] bool empty() const noexcept { return first_ == nullptr; }
    /// Null if the list is empty.
    [[nodiscard]] Item* first() const noexcept { return static_cast<Item*>(first_); }
    /// Moves the item here from any list, also from this one.
    void push_back(Link& item) noexcept {
        item.unlink();
        item.list_ = this;
        item.previous_ = last_;
        item.next_ = nullptr;
        (last_ == nullptr ? first_ : last_->next_) = &item;
        last_ = &item;
    }
    void take_all(LinkedList& other) noexcept {
        while (other.first_ != nullptr) {
            push_back(*other.first_);
        }
    }

private:
    Link* first_ = nullptr;
    Link* last_ = nullptr;
};

} // namespace concordat::core
