// The tracker of 0.5.0, for a database that lacks migration 000027 or its rights.
//
// Ownership: the constructor's arguments outlive it.
#pragma once

#include "participant-sdk/src/inbox/postgres/database.hpp"
#include "participant-sdk/src/inbox/postgres/legacy/ledger.hpp"
#include "participant-sdk/src/inbox/postgres/legacy/loss_watch.hpp"
#include "participant-sdk/src/inbox/tracker.hpp"

#include <stdexcept>

namespace concordat::inbox {

class LegacyTracker final : public Tracker {
public:
    LegacyTracker(const Options& options, KafkaSource& source, Database& database, Ledger& ledger)
        : database_(database), ledger_(ledger), watch_(options, source) {}

    void assign(const Partition& partition) override { watch_.assign(partition); }
    void revoke(const Partition& partition) override { watch_.revoke(partition); }

    void check(const Seek& seek) override {
        if (const auto positions = ledger_.positions(database_.connection())) {
            for (const auto& [partition, offset] : watch_.check(*positions)) {
                seek(partition, offset, true);
            }
        }
    }

    std::vector<Verdict> enter(std::span<const Message> batch, const std::vector<Record>& records,
                               std::span<const Arrival> /*arrivals*/) override {
        auto entered = ledger_.enter(database_.transaction(), batch, records);
        before_ = std::move(entered.before);
        watch_.require_no_loss(batch, before_);
        std::vector<Verdict> verdicts;
        verdicts.reserve(batch.size());
        for (const bool is_new : entered.is_new) {
            verdicts.push_back(is_new ? Verdict::fresh : Verdict::repeat);
        }
        return verdicts;
    }

    void enter_dead_letter(const Message& message) override {
        enter({&message, 1}, {to_record(*message)}, {});
    }

    void park(const Message& /*message*/, const std::string& /*reason*/) override {
        throw std::runtime_error("parking a record needs migration 000027 and its rights");
    }

    void confirm(std::span<const Message> batch) override { watch_.store(batch, before_); }

private:
    Database& database_;
    Ledger& ledger_;
    LossWatch watch_;
    std::optional<Positions> before_; // as the latest transaction found them
};

} // namespace concordat::inbox
