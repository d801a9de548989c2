#include "tests/simulation/cutter.hpp"

#include "tests/simulation/exemptions.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

std::string transaction_of_branch(const std::string& branch) {
    return branch.substr(0, branch.rfind('/'));
}

/// From `prefix:xid:number` to `xid/number`.
std::string branch_of_gid(const std::string& gid) {
    std::string branch = gid.substr(gid.find(':') + 1);
    std::ranges::replace(branch, ':', '/');
    return branch;
}

} // namespace

CutCounts& CutCounts::operator+=(const CutCounts& other) {
    confirmed += other.confirmed;
    broken += other.broken;
    refused += other.refused;
    abandoned += other.abandoned;
    discarded += other.discarded;
    half_sagas += other.half_sagas;
    return *this;
}

// ---------------------------------------------------------------- the callers

void Cutter::cut(log::Peer node) {
    Timeline& timeline = means_.timeline;
    const auto cut = std::make_shared<Cut>();
    cut->node = node;
    cut->limit = timeline.chance(200) ? 2'000 : timeline.between(50, 600);
    core::BeginCutRequest request;
    request.limit = std::chrono::milliseconds{cut->limit};
    const bool takes_all = timeline.chance(400);
    for (const auto& [name, participant] : means_.participants) {
        if (takes_all || timeline.chance(700)) {
            cut->participants.push_back(name);
            request.participants.emplace_back(name);
        }
    }
    if (cut->participants.empty()) {
        return;
    }
    if (takes_all) {
        request.participants.clear();
    }
    means_.ask(node, std::move(request), [this, cut](const core::Reply& reply) {
        if (const auto* opened = std::get_if<core::CutReply>(&reply)) {
            cut->opened = *opened;
            use_hold(cut);
        } else if (std::get<core::Rejected>(reply).code == core::RejectCode::participant_behind) {
            ++counts_.refused;
        }
    });
}

void Cutter::use_hold(const CutPtr& cut) {
    Timeline& timeline = means_.timeline;
    tell(*cut, "is open");
    if (timeline.chance(60)) {
        ++counts_.abandoned;
        return;
    }
    Milliseconds duration = timeline.chance(150) ? 2 * cut->limit : timeline.between(1, 200);
    if (cut->limit > 1'000 && timeline.chance(500)) {
        duration = timeline.between(200, 1'200);
        timeline.after(timeline.pick(duration), [this, cut] { means_.depose(cut->node); });
    }
    for (const std::string& name : cut->participants) {
        if (cut->opened.restored) {
            for (const std::string& gid : means_.participants.at(name)->server().prepared_gids()) {
                cut->prepared[name].insert(branch_of_gid(gid));
            }
        }
        // The first moment tests the drain.
        timeline.after(timeline.chance(300) ? 0 : timeline.pick(duration),
                       [this, cut, name] { take_snapshot(cut, name); });
    }
}

void Cutter::take_snapshot(const CutPtr& cut, const std::string& participant) {
    const ModelledPostgres& server = means_.participants.at(participant)->server();
    if (!server.is_up()) {
        means_.timeline.after(50, [this, cut, participant] { take_snapshot(cut, participant); });
        return;
    }
    tell(*cut, "has a snapshot of " + participant);
    cut->snapshots[participant] = server.committed_branches();
    if (cut->snapshots.size() == cut->participants.size()) {
        end(cut);
    }
}

void Cutter::end(const CutPtr& cut) {
    const auto hear = [this, cut](const core::Reply& reply) {
        if (!std::holds_alternative<core::CutReply>(reply)) {
            tell(*cut, "is broken");
            ++counts_.broken;
        } else if (!half_of(*cut, cut->prepared).empty()) {
            tell(*cut, "is discarded");
            ++counts_.discarded;
        } else {
            tell(*cut, "is confirmed");
            ++counts_.confirmed;
            confirmed_.push_back(cut);
        }
    };
    means_.ask(cut->node, core::EndCutRequest{cut->opened.cut}, hear);
}

void Cutter::tell(const Cut& cut, const std::string& event) {
    means_.timeline.tell("-", "world", "cut", cut.opened.cut + " " + event);
}

// ---------------------------------------------------------------- the guarantee

std::set<std::string> Cutter::half_of(const Cut& cut, const Branches& branches) {
    std::set<std::string> present;
    for (const auto& [name, snapshot] : cut.snapshots) {
        for (const std::string& branch : snapshot) {
            present.insert(transaction_of_branch(branch));
        }
    }
    std::set<std::string> half;
    for (const auto& [name, expected] : branches) {
        const auto snapshot = cut.snapshots.find(name);
        for (const std::string& branch : expected) {
            if (snapshot != cut.snapshots.end() && !snapshot->second.contains(branch) &&
                present.contains(transaction_of_branch(branch))) {
                half.insert(transaction_of_branch(branch));
            }
        }
    }
    return half;
}

void Cutter::audit() {
    Branches committed;
    for (const auto& [name, participant] : means_.participants) {
        committed[name] = participant->server().committed_branches();
    }
    for (const CutPtr& cut : std::exchange(confirmed_, {})) {
        for (const std::string& xid : half_of(*cut, committed)) {
            const std::string which = xid + " in " + cut->opened.cut;
            if (!means_.sagas.knows(xid)) {
                throw Violation("a cut has half a transaction: " + which);
            }
            if (std::ranges::count(cut->opened.sagas, core::Xid{xid}) > 0) {
                ++counts_.half_sagas;
            } else if (!exempt::second_use.covers(means_.sagas.is_used_again(
                           xid))) { // else the group had lost or ended it
                throw Violation("a cut has half a saga that is not listed: " + which);
            }
        }
    }
}

} // namespace concordat::simulation
