#include "tests/simulation/locker.hpp"

#include <iterator>
#include <memory>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr const char* lock_names[] = {"stock", "prices", "night"};

} // namespace

void Locker::start() {
    if (!std::exchange(is_at_work_, true)) {
        open();
    }
}

void Locker::repeat(core::ClientRequest request, Take take) {
    const auto is_open = std::make_shared<bool>(true);
    const auto again = std::make_shared<std::function<void()>>();
    *again = [this, life = life_, is_open, request = std::move(request), take = std::move(take),
              weak = std::weak_ptr(again)] {
        const auto self = weak.lock();
        if (!*is_open || life != life_) {
            return;
        }
        means_.ask(request, [this, life, is_open, take,
                             sent = means_.timeline.now()](const core::Reply& reply) {
            if (*is_open && life == life_) {
                *is_open = !take(reply, sent);
            }
        });
        means_.timeline.after(means_.timeline.between(300, 1'500), [self] { (*self)(); });
    };
    (*again)();
}

bool Locker::has_ended(const core::Reply& reply) const {
    const auto* no = std::get_if<core::Rejected>(&reply);
    return no != nullptr && no->code == core::RejectCode::session_ended;
}

void Locker::end() {
    ++life_;
    session_ = {};
    if (means_.goes_on()) {
        means_.timeline.after(means_.timeline.between(10, 3'000), [this] { open(); });
    } else {
        is_at_work_ = false;
    }
}

// ---------------------------------------------------------------- the session

void Locker::open() {
    ttl_ = means_.timeline.between(1'000, 4'000);
    const std::string key = name_ + "-" + std::to_string(++life_);
    const core::Duration delay = std::chrono::milliseconds{means_.timeline.pick(500)};
    const core::OpenSessionRequest opens{key, name_, std::chrono::milliseconds{ttl_}, delay, {}};
    core::ClientRequest request = opens;
    if (means_.timeline.chance(500)) { // the first claim opens the session, and ends with it
        request = core::ClaimRequest{
            {}, opens, key, "", {{"election"}}, true, std::chrono::milliseconds{200}};
    }
    repeat(std::move(request), [this](const core::Reply& reply, Milliseconds sent) {
        if (means_.timeline.chance(300)) {
            return false; // it came just too late: the client asks again
        }
        const auto* opened = std::get_if<core::SessionReply>(&reply);
        const auto* claimed = std::get_if<core::ClaimReply>(&reply);
        if (opened != nullptr || claimed != nullptr) {
            session_ = opened != nullptr ? opened->session.id : claimed->session;
            renewed(sent);
            renew();
            claim();
            return true;
        }
        if (has_ended(reply)) {
            end(); // it took too long to hear of it
        }
        return false;
    });
}

/// By a clock that runs slower than the coordinators', as far as those differ that are corrected.
void Locker::renewed(Milliseconds sent) {
    means_.ledger.believes_until(session_, sent + ttl_ + ttl_ / 6);
}

void Locker::renew() {
    means_.timeline.after(ttl_ / 3, [this, life = life_] {
        if (life != life_) {
            return;
        }
        if (!means_.goes_on()) {
            end(); // and the locks are free when the lease is over
            return;
        }
        means_.ask(core::RenewSessionRequest{session_},
                   [this, life, sent = means_.timeline.now()](const core::Reply& reply) {
                       if (life == life_ && std::holds_alternative<core::SessionReply>(reply)) {
                           renewed(sent);
                       } else if (life == life_ && has_ended(reply)) {
                           end();
                       }
                   });
        if (means_.timeline.chance(100)) {
            const std::string place = std::to_string(means_.timeline.pick(3));
            means_.ask(core::DescribeSessionRequest{session_, {{"place", place}}}, [](auto&) {});
        }
        renew();
    });
}

// ---------------------------------------------------------------- locks

void Locker::claim() {
    Timeline& timeline = means_.timeline;
    core::ClaimRequest request;
    request.session = session_;
    request.claim = name_ + "-claim-" + std::to_string(++last_claim_);
    request.wait_limit = std::chrono::seconds{2};
    request.may_wait = timeline.chance(800);
    const std::size_t first = timeline.pick(std::size(lock_names));
    const std::size_t count = 1 + timeline.pick(2);
    for (std::size_t i = 0; i < count; ++i) {
        const bool has_slots = timeline.chance(300);
        const auto slots = static_cast<std::uint32_t>(has_slots ? timeline.between(2, 3) : 0);
        request.locks.push_back({lock_names[(first + i) % std::size(lock_names)],
                                 has_slots || timeline.chance(400), 0, slots});
    }
    repeat(request, [this, request](const core::Reply& reply, Milliseconds) {
        if (const auto* answer = std::get_if<core::ClaimReply>(&reply)) {
            if (answer->claim.is_held) {
                work(*answer);
            }
            return answer->claim.is_held;
        }
        const auto* no = std::get_if<core::Rejected>(&reply);
        if (has_ended(reply)) {
            end();
        } else if (no != nullptr && no->code == core::RejectCode::lock_taken) {
            means_.timeline.after(100, [this, life = life_] {
                if (life == life_) {
                    claim();
                }
            });
            return true;
        }
        return false;
    });
    if (timeline.chance(200)) { // a late copy
        timeline.inject(Fault::late_claim, name_);
        timeline.after(timeline.pick(5'000),
                       [this, request] { means_.ask(request, [](auto&) {}); });
    }
}

void Locker::work(const core::ClaimReply& held) {
    Timeline& timeline = means_.timeline;
    for (const core::LockGrant& lock : held.claim.locks) {
        const bool is_late = timeline.chance(300);
        if (is_late) {
            timeline.inject(Fault::late_write, name_);
        }
        timeline.after(timeline.pick(is_late ? 10'000 : 200), [this, held, lock] {
            means_.ledger.write(held.session, held.claim.id, lock);
        });
    }
    if (timeline.chance(80)) {
        timeline.inject(Fault::holder_gone, name_);
        end();
        return;
    }
    timeline.after(timeline.between(10, 1'500), [this, held, life = life_] {
        if (life == life_) {
            give_back(held);
        }
    });
}

void Locker::give_back(const core::ClaimReply& held) {
    means_.ledger.gives_back(held.session, held.claim.id);
    repeat(core::ReleaseRequest{held.session, held.claim.id},
           [this](const core::Reply& reply, Milliseconds) {
               if (std::holds_alternative<core::Acknowledged>(reply)) {
                   claim();
                   return true;
               }
               if (has_ended(reply)) {
                   end();
               }
               return false;
           });
}

} // namespace concordat::simulation
