#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/metric_text.hpp"

#include <concordat/participant.hpp>

namespace concordat {

std::string Participant::metrics() const {
    const ParticipantFigures now = figures();
    wire::MetricText text;
    text.counters(
        "concordat_branch_votes_total", "Votes on branches.", "vote",
        {{"yes", now.votes_yes}, {"no", now.votes_no}, {"read_only", now.votes_read_only}});
    text.counters("concordat_branch_outcomes_total", "Branches that have ended.", "outcome",
                  {{"committed", now.committed}, {"aborted", now.aborted}});
    text.counter("concordat_branch_steps_total", "Committed steps and undos of sagas.", now.steps);
    text.counter("concordat_branch_step_commits_total",
                 "Commits of those steps. Several steps may share one.", now.step_commits);
    text.counters("concordat_branch_calls_not_done_total",
                  "Calls of coordinators that were not carried out.", "why",
                  {{"refused", now.refused},
                   {"later", now.later},
                   {"unknown", now.unknown},
                   {"overloaded", now.overloaded}});
    text.counters("concordat_branch_recovered_total",
                  "Branches in doubt that recovery has ended, by who knew the outcome.", "by",
                  {{"coordinator", now.recovered_by_coordinator},
                   {"peers", now.recovered_by_peers},
                   {"ballot", now.recovered_by_ballot}});
    text.counter("concordat_branch_inquiries_total", "Questions for the outcome of a branch.",
                 now.inquiries);
    text.counter("concordat_branch_ballots_total",
                 "Ballots of three-phase commit that this participant has begun.",
                 now.ballots_started);
    text.counter("concordat_branch_alarms_total", "Alarms, which need a person.", now.alarms);
    text.gauge("concordat_branches_in_doubt", "Branches that wait for their outcome.",
               static_cast<double>(now.in_doubt));
    text.gauge("concordat_branch_oldest_in_doubt_seconds", "Age of the oldest of them.",
               std::chrono::duration<double>(now.oldest_in_doubt).count());
    text.gauge("concordat_branch_calls_queued", "Calls that wait for a thread.",
               static_cast<double>(now.queued));
    text.gauge("concordat_clean_up_behind_seconds",
               "How long clean-up has been failing or working off a backlog.",
               static_cast<double>(now.clean_up_behind.count()));
    wire::add_doubts(text);
    return text.take();
}

} // namespace concordat
