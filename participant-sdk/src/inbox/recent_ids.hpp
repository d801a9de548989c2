// Notices when a skipped record differs from the one that was handled under its id.
//
// It keeps only hashes of the latest records in memory, so it finds most conflicts but not all.
// Threading: one thread.
#pragma once

#include "participant-sdk/src/inbox/record.hpp"

#include <deque>
#include <unordered_map>

namespace concordat::inbox {

class RecentIds {
public:
    void remember(const Arrival& arrival, const Record& record) {
        constexpr std::size_t capacity = 1024;
        if (arrival.id.empty()) {
            return;
        }
        const std::size_t id = hash_id(arrival);
        if (contents_.insert_or_assign(id, hash_content(record)).second) {
            order_.push_back(id);
        }
        if (order_.size() > capacity) {
            contents_.erase(order_.front());
            order_.pop_front();
        }
    }

    [[nodiscard]] bool conflicts(const Arrival& arrival, const Record& record) const {
        const auto known = contents_.find(hash_id(arrival));
        return known != contents_.end() && known->second != hash_content(record);
    }

private:
    using Part = std::optional<std::string_view>;

    static std::size_t hash(std::initializer_list<Part> parts) {
        constexpr std::size_t multiplier = 31;
        std::size_t sum = 0;
        for (const Part& part : parts) {
            sum = (sum * multiplier) + std::hash<Part>{}(part);
        }
        return sum;
    }
    static std::size_t hash_id(const Arrival& arrival) {
        return hash({arrival.partition.first, arrival.source, arrival.id});
    }
    static std::size_t hash_content(const Record& record) {
        return hash({record.key, record.payload});
    }

    std::unordered_map<std::size_t, std::size_t> contents_;
    std::deque<std::size_t> order_; // the oldest id is first
};

} // namespace concordat::inbox
