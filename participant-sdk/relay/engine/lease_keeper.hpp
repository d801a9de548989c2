// Who may publish which bucket.
//
// What: renews this instance's leases, takes free and expired ones up to its fair share, and gives
// the surplus back when another instance has joined. Every change of owner raises the bucket's
// epoch; the relay's DELETE names the epoch, so an instance that lost a bucket deletes nothing.
// Why leases and not SKIP LOCKED: rows of one key must be sent by one instance, in order.
// Clock: the database's decides who owns; this machine's steady clock only decides when to stop: a
// grant is good until the moment the renewing statement was sent, plus the duration, less the
// margin. A pause of the whole process beyond that can lead to duplicates, never to a lost row and
// never to a first delivery out of order, since the next owner sends everything that is not
// deleted.
//
// Hand-over: a bucket to be given back is `leaving`; the engine stops reading it, waits until
// nothing of it is in flight, says drained(); then it is released and the other side takes it at
// its next heartbeat.
//
// An instance that does not reach Kafka has no share while another one is counted. It hands all its
// buckets over, and stops its heartbeat, so that the others' shares cover them. The last instance
// stays, so leases rest while Kafka is down for all.
//
// Threading: grant(), drained() and set_reaches_kafka() from any thread; an own thread talks to the
// database. Errors: without the database the grant runs out by itself; `detail` says why. Source:
// Gray & Cheriton 1989, "Leases".
#pragma once

#include "participant-sdk/relay/engine/database.hpp"
#include "participant-sdk/relay/options.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace concordat::relay {

// How many buckets an instance should hold when `instances` are alive.
[[nodiscard]] constexpr std::size_t fair_share(std::size_t instances) noexcept {
    return instances == 0 ? bucket_count : (bucket_count + instances - 1) / instances;
}

class LeaseKeeper {
public:
    static constexpr const char* name_is_shared =
        "another relay has the same name, and one of the two publishes nothing: give each its own "
        "lease.instance, or none";
    struct Status {
        bool connected = false;
        std::size_t instances = 0;
        std::size_t owned = 0;
        std::string detail;
        bool name_is_shared = false; // with another relay on this database
        bool reaches_kafka = false;
    };

    // `changed` is called on the keeper's thread when the grant has changed other than by time; it
    // must not call back.
    LeaseKeeper(const Options& options, std::string instance, const Database& database,
                std::function<void()> changed);
    ~LeaseKeeper(); // stop()
    LeaseKeeper(const LeaseKeeper&) = delete;
    LeaseKeeper& operator=(const LeaseKeeper&) = delete;

    [[nodiscard]] const std::string& instance() const noexcept { return instance_; }
    [[nodiscard]] Grant grant() const;
    [[nodiscard]] Status status() const;
    // Nothing of these leaving buckets is in flight any more.
    void drained(const Buckets& buckets);
    void set_reaches_kafka(bool reaches);
    // Gives everything back and ends the thread. The caller has nothing in flight; if it has, the
    // next owner may send it again.
    void stop();

private:
    void run();
    [[nodiscard]] std::expected<void, std::string> beat();
    // Begins to count among the instances, if it may.
    [[nodiscard]] std::expected<void, std::string> join();
    [[nodiscard]] std::expected<void, std::string> leave();
    [[nodiscard]] std::expected<void, std::string> renew();
    [[nodiscard]] std::expected<void, std::string> balance();
    [[nodiscard]] std::expected<void, std::string> release(const Buckets& which);
    void give_everything_back();
    // Drops the connection.
    [[nodiscard]] std::unexpected<std::string> fail(const DatabaseError& error);
    void note_heartbeat(std::int64_t before, std::int64_t now);
    void set_status(bool connected, std::string detail);
    void tell_of_rights(const std::string& missing);
    [[nodiscard]] std::chrono::milliseconds granted() const noexcept;

    const Options& options_;
    const std::string instance_;
    const Database& database_;
    const std::function<void()> changed_;

    mutable std::mutex mutex_;
    std::condition_variable wake_;
    Grant grant_;
    Buckets drained_;
    Status status_;
    bool stopping_ = false;
    bool has_news_of_kafka_ = false;
    bool is_counted_ = false; // it writes a heartbeat; the thread's own
    std::chrono::steady_clock::time_point next_renewal_{};
    std::int64_t last_heartbeat_ = 0; // as this relay has written it; the thread's own
    std::string missing_rights_;      // told of; the thread's own
    std::string obstacle_;            // by the latest look at the tables; the thread's own
    std::chrono::steady_clock::time_point next_table_look_{};
    std::unique_ptr<LeaseTables> tables_; // the thread's own
    std::thread thread_;
};

} // namespace concordat::relay
