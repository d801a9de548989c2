#include "coordinator/core/transactions/records/forgotten_aborts.hpp"

#include "coordinator/core/replicated_state.hpp"

#include <utility>

namespace concordat::core {

void ForgottenAborts::remember(Record aborted) {
    if (most_ == 0) {
        return;
    }
    drop(aborted->begin.xid);
    const std::string_view xid = aborted->begin.xid.value();
    text_bytes_ += text_bytes(*aborted);
    xids_.insert(xid);
    records_.emplace(xid, aborted);
    order_.push_back(std::move(aborted));
    while (order_.size() > most_ || (order_.size() > 1 && text_bytes_ > most_text_bytes_)) {
        forget_oldest();
    }
}

void ForgottenAborts::forget_oldest() {
    const Record oldest = order_.front();
    order_.pop_front();
    let_go(*oldest);
}

void ForgottenAborts::drop(const Xid& xid) {
    const auto known = records_.find(xid.value());
    if (known != records_.end()) {
        const Record record = known->second;
        order_.erase(record);
        let_go(*record);
    }
}

void ForgottenAborts::let_go(const TransactionRecord& record) {
    text_bytes_ -= text_bytes(record);
    xids_.erase(record.begin.xid.value());
    records_.erase(record.begin.xid.value());
}

const TransactionRecord* ForgottenAborts::find(const Xid& xid) const {
    const auto known = records_.find(xid.value());
    return known == records_.end() ? nullptr : known->second.get();
}

void ForgottenAborts::restore(const Records& records) {
    xids_.clear();
    records_.clear();
    order_ = {};
    text_bytes_ = 0;
    records.for_each([this](const Record& record) { remember(record); });
}

} // namespace concordat::core
