#include "tests/simulation/ticket_services.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr core::Duration poll_wait = std::chrono::seconds{2};

Milliseconds milliseconds_of(core::Duration duration) {
    return static_cast<Milliseconds>(
        std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

} // namespace

core::StepRequest joined_step(const std::string& xid, const std::string& service,
                              const std::string& name, std::int64_t amount) {
    core::Step step;
    step.digest = step.name = name;
    step.hold = true;
    step.joined = std::make_shared<const core::JoinedRequest>();
    return {core::Xid{xid},
            {core::ParticipantName{service},
             std::make_shared<const std::string>(std::to_string(amount)), std::nullopt,
             std::make_shared<const core::Step>(std::move(step))},
            poll_wait};
}

core::StepRequest TicketServices::step_of(const Part& part) {
    return joined_step(part.first.xid, part.first.service, part.id, part.first.amount);
}

// -------------------------------------------------------------------------------------- requests

void TicketServices::serve(std::size_t replica, const JoinedCall& call, const Respond& respond) {
    at(call.service, replica, replicas_[call.service][replica].life, [=, this] {
        if (call.ticket && !call.ticket->is_signed && means_.bug != Bug::signature_ignored) {
            respond(std::nullopt);
        } else if (!call.ticket || call.ticket->owner == replica) {
            admit(replica, call, respond);
        } else if (!call.ticket->is_signed) {
            throw Violation("T1: " + call.xid + " is forwarded to an address that nobody signed");
        } else {
            means_.timeline.after(
                1, [=, this, owner = call.ticket->owner] { serve(owner, call, respond); });
        }
    });
}

void TicketServices::admit(std::size_t replica, const JoinedCall& call, const Respond& respond) {
    Part* part = call.ticket ? resume(*call.ticket) : begin(replica, call);
    if (part == nullptr) {
        respond(std::nullopt);
        return;
    }
    ++part->count;
    part->is_busy = true;
    Timeline& timeline = means_.timeline;
    timeline.after(timeline.between(1, 20), [=, this, life = part->life] {
        at(call.service, replica, life, [=, this] { end_request(*part, call, respond); });
    });
}

/// The database's lock keeps a second part out.
TicketServices::Part* TicketServices::begin(std::size_t replica, const JoinedCall& call) {
    for (const auto& [id, other] : parts_) {
        if (other.first.xid == call.xid && other.first.service == call.service &&
            other.state != Part::State::rolled_back) {
            return nullptr;
        }
    }
    const std::string id = "p" + std::to_string(parts_.size());
    return &(parts_[id] = {call, id, replica, replicas_[call.service][replica].life});
}

TicketServices::Part* TicketServices::resume(const Ticket& ticket) {
    Part& part = parts_.at(ticket.id);
    if (part.state == Part::State::rolled_back && means_.bug == Bug::lost_part_begun_anew) {
        part = {part.first, part.id, part.owner, replicas_[part.first.service][part.owner].life};
        part.count = ticket.count;
        poll(part);
    }
    const bool has_turn = part.count == ticket.count || means_.bug == Bug::turn_not_checked;
    return part.state == Part::State::open && !part.is_busy && has_turn ? &part : nullptr;
}

void TicketServices::end_request(Part& part, const JoinedCall& call, const Respond& respond) {
    part.is_busy = false;
    if (part.state != Part::State::open) {
        respond(std::nullopt);
        return;
    }
    part.rows.push_back(call.number);
    if (call.fails && call.ticket && means_.bug == Bug::failed_request_forgotten) {
        --part.count;
        respond(std::nullopt);
    } else if (call.fails && call.ticket) {
        fail(part, "a request has failed");
        respond(std::nullopt);
    } else if (call.fails) {
        part.state = Part::State::rolled_back;
        respond(std::nullopt);
    } else if (call.ticket) {
        respond(JoinedAnswer{{part.id, part.count, part.owner}, part.rows});
    } else {
        add_step(part, respond, 5);
    }
}

// ---------------------------------------------------------------------- the owner and the leader

void TicketServices::add_step(Part& part, const Respond& respond, int tries) {
    core::StepRequest request = step_of(part);
    request.wait_limit = core::Duration::zero();
    request.stays_open = request.carries_vote = true;
    ask(part, std::move(request), [=, this, &part](const auto* reply, bool is_final) {
        if (!is_final && tries > 1) {
            add_step(part, respond, tries - 1);
        } else if (reply == nullptr || !reply->part) {
            part.state = Part::State::rolled_back;
            respond(std::nullopt);
        } else {
            if (means_.bug != Bug::no_idle_timeout) { // the database ends the session
                means_.timeline.after(milliseconds_of(reply->part->remaining), [&part] {
                    part.state =
                        part.state == Part::State::open ? Part::State::rolled_back : part.state;
                });
            }
            respond(JoinedAnswer{{part.id, part.count, part.owner}, part.rows});
            poll(part);
        }
    });
}

void TicketServices::poll(Part& part) {
    core::StepRequest request = step_of(part);
    request.stays_open = request.carries_vote = true;
    ask(part, std::move(request), [this, &part](const auto* reply, bool is_final) {
        if (part.state != Part::State::open) {
            return;
        }
        if (is_final && (reply == nullptr || !reply->part)) {
            part.state = Part::State::rolled_back;
        } else if (is_final && reply->part->count != 0) {
            close(part, *reply);
        } else {
            poll(part);
        }
    });
}

void TicketServices::close(Part& part, const core::TransactionReply& reply) {
    const std::uint32_t seen = reply.part.value_or(core::PartReply{}).count;
    if (part.is_busy || (part.count != seen && means_.bug != Bug::count_not_compared)) {
        fail(part, "the caller has not seen all requests");
        return;
    }
    part.state = Part::State::prepared;
    if (part.first.xid == dies_before_vote_) {
        kill(part.first.service, part.owner);
    } else if (!reply.prepare) {
        report_vote(part, std::nullopt);
    } else {
        const core::CarriedVote yes{reply.prepare->epoch, reply.prepare->key.branch};
        means_.vote(*reply.prepare, [this, &part, yes](bool is_yes) {
            at(part.first.service, part.owner, part.life, [this, &part, yes, is_yes] {
                report_vote(part, is_yes ? std::optional{yes} : std::nullopt);
            });
        });
    }
}

void TicketServices::report_vote(Part& part, std::optional<core::CarriedVote> vote) {
    core::StepRequest request = step_of(part);
    request.vote = vote;
    ask(part, std::move(request), [this, &part, vote](const auto* reply, bool is_final) {
        if (!is_final || (reply != nullptr && reply->pending)) {
            report_vote(part, vote);
        }
    });
}

void TicketServices::fail(Part& part, const char* why) {
    part.state = Part::State::rolled_back;
    core::StepRequest request = step_of(part);
    request.failure = why;
    ask(part, std::move(request), [](const auto*, bool) {});
}

void TicketServices::ask(Part& part, core::StepRequest request,
                         std::function<void(const core::TransactionReply*, bool)> hear) {
    means_.ask(std::move(request),
               [this, &part, life = part.life, hear = std::move(hear)](const core::Reply* reply) {
                   const auto* no = std::get_if<core::Rejected>(reply);
                   const auto* yes = std::get_if<core::TransactionReply>(reply);
                   const bool is_final =
                       yes != nullptr ||
                       (no != nullptr && (no->code == core::RejectCode::registration_closed ||
                                          no->code == core::RejectCode::transaction_not_found));
                   const auto kept = yes == nullptr ? std::nullopt : std::optional{*yes};
                   means_.timeline.after(is_final ? 0 : 100, [=, this, &part] {
                       at(part.first.service, part.owner, life,
                          [=] { hear(kept ? &*kept : nullptr, is_final); });
                   });
               });
}

// ------------------------------------------------------------------------------------- processes

void TicketServices::at(const std::string& service, std::size_t replica, unsigned life,
                        std::function<void()> action) {
    const Replica& process = replicas_[service][replica];
    if (process.life != life) {
        return;
    }
    if (process.frozen_until <= means_.timeline.now()) {
        action();
        return;
    }
    means_.timeline.after(
        process.frozen_until - means_.timeline.now(),
        [=, this, action = std::move(action)] { at(service, replica, life, action); });
}

void TicketServices::kill(const std::string& service, std::size_t replica) {
    means_.timeline.inject(Fault::replica_crash, service);
    Replica& process = replicas_[service][replica];
    process = {process.life + 1};
    for (auto& [id, part] : parts_) {
        if (part.first.service == service && part.owner == replica &&
            part.state == Part::State::open) {
            part.state = Part::State::rolled_back;
        }
    }
}

void TicketServices::freeze(const std::string& service, std::size_t replica,
                            Milliseconds duration) {
    means_.timeline.inject(Fault::replica_pause, service);
    replicas_[service][replica].frozen_until = means_.timeline.now() + duration;
}

bool TicketServices::is_unprepared(const std::string& xid, const std::string& service) const {
    bool has_part = false;
    for (const auto& [id, part] : parts_) {
        if (part.first.xid == xid && part.first.service == service) {
            if (part.state == Part::State::prepared) {
                return false;
            }
            has_part = true;
        }
    }
    return has_part;
}

std::vector<int> TicketServices::rows_of(const std::string& id) const {
    const Part& part = parts_.at(id);
    return part.state == Part::State::prepared ? part.rows : std::vector<int>{};
}

bool TicketServices::has_open_part(const std::string& xid) const {
    return std::ranges::any_of(parts_, [&xid](const auto& item) {
        return item.second.state == Part::State::open &&
               (xid.empty() || item.second.first.xid == xid);
    });
}

} // namespace concordat::simulation
