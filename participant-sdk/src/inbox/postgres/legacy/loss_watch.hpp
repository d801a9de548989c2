// Detects that a consumer's database has lost commits, as after a restore or a failover.
//
// What: keeps the checkpoint of each assigned partition, and stores it with the group's offset.
// Each transaction calls require_no_loss(), so a position never moves past a gap. check() finds
// the gap, also in an idle partition. A database without positions is not watched.
//
// Threading: one thread. Ownership: the constructor's arguments outlive it. Errors: reported
// through Options::on_event; the next check() tries again.
#pragma once

#include "participant-sdk/src/inbox/checkpoint.hpp"
#include "participant-sdk/src/inbox/kafka_source.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>

namespace concordat::inbox {

class LossWatch {
public:
    LossWatch(const Options& options, KafkaSource& source) noexcept
        : options_(options), source_(source) {}

    void assign(const Partition& partition);
    void revoke(const Partition& partition);

    // Takes all positions of the consumer. Returns the offsets that the caller must seek to.
    [[nodiscard]] std::map<Partition, std::int64_t> check(const Positions& positions);
    // Throws std::runtime_error if the batch must wait for check(). `before` are the positions that
    // its transaction found.
    void require_no_loss(std::span<const Message> batch,
                         const std::optional<Positions>& before) const;
    // Stores the offsets of a batch whose transaction has committed.
    void store(std::span<const Message> batch, const std::optional<Positions>& before);

private:
    void load(const Positions& positions);
    void adopt(const Partition& partition, std::int64_t offset, const Progress& position);
    [[nodiscard]] std::optional<std::int64_t> rewind(const Partition& partition,
                                                     std::int64_t offset,
                                                     const std::optional<Progress>& position);
    void store_checkpoint(const Partition& partition);

    const Options& options_;
    KafkaSource& source_;
    std::set<Partition> unloaded_; // assigned partitions whose group offset is not read yet
    std::map<Partition, Checkpoint> checkpoints_;
};

} // namespace concordat::inbox
