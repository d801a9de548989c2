#include "tests/simulation/story_teller.hpp"

#include "tests/simulation/world.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <vector>

namespace concordat::simulation {
namespace {

struct Line {
    std::string time;
    std::string xid;
    std::string text; ///< actor, event, detail
};

Line parse(std::string_view line) {
    std::array<std::string, 5> fields;
    for (std::string& field : fields) {
        const std::size_t end = line.find('\t');
        field = line.substr(0, end);
        line = end == std::string_view::npos ? std::string_view{} : line.substr(end + 1);
    }
    Line parsed{fields[0], fields[1], fmt::format("{:<10} {}", fields[2], fields[3])};
    if (!fields[4].empty()) {
        parsed.text += " (" + fields[4] + ")";
    }
    return parsed;
}

/// Lines of one transaction, with what befell the world while it lasted.
std::string chapter(const std::vector<Line>& lines, const std::string& xid) {
    std::size_t first = lines.size();
    std::size_t last = 0;
    for (std::size_t i = 0; i < lines.size(); ++i) {
        if (lines[i].xid == xid) {
            first = std::min(first, i);
            last = i;
        }
    }
    std::string text = fmt::format("transaction {}\n", xid);
    for (std::size_t i = first; i < lines.size() && i <= last; ++i) {
        if (lines[i].xid == xid || lines[i].xid == "-") {
            text += fmt::format("  {:>8} ms  {}\n", lines[i].time, lines[i].text);
        }
    }
    return text;
}

constexpr std::array bug_names{
#define CONCORDAT_BUG_NAME(bug)                                                                    \
    std::pair<Bug, std::string_view> {                                                             \
        Bug::bug, #bug                                                                             \
    }
    CONCORDAT_BUG_NAME(none),
    CONCORDAT_BUG_NAME(disk_loses_what_it_confirmed),
    CONCORDAT_BUG_NAME(term_and_vote_not_durable),
    CONCORDAT_BUG_NAME(participant_forgets_prepared),
    CONCORDAT_BUG_NAME(participant_decides_by_timeout),
    CONCORDAT_BUG_NAME(participant_commits_unasked),
    CONCORDAT_BUG_NAME(acceptor_forgets),
    CONCORDAT_BUG_NAME(acceptor_ignores_promises),
    CONCORDAT_BUG_NAME(minority_terminates),
    CONCORDAT_BUG_NAME(termination_ignores_accepted),
    CONCORDAT_BUG_NAME(effect_applied_twice),
    CONCORDAT_BUG_NAME(disk_confirms_too_early),
    CONCORDAT_BUG_NAME(disk_trusts_a_failed_sync),
    CONCORDAT_BUG_NAME(any_attempt_gives_the_result),
    CONCORDAT_BUG_NAME(signature_ignored),
    CONCORDAT_BUG_NAME(turn_not_checked),
    CONCORDAT_BUG_NAME(count_not_compared),
    CONCORDAT_BUG_NAME(failed_request_forgotten),
    CONCORDAT_BUG_NAME(lost_part_begun_anew),
    CONCORDAT_BUG_NAME(no_idle_timeout),
#undef CONCORDAT_BUG_NAME
};
static_assert(bug_names.size() == static_cast<std::size_t>(last_bug) + 1);

} // namespace

std::string tell_story(const StoryRequest& request) {
    std::vector<Line> lines;
    std::string end;
    try {
        World world(request.seed, request.bug,
                    [&](std::string_view line) { lines.push_back(parse(line)); });
        const Figures figures = world.run(request.course);
        end = fmt::format("the run ends well after {} ms: {} committed, {} aborted\n",
                          figures.simulated, figures.committed, figures.aborted);
    } catch (const Violation& violation) {
        end = fmt::format("violation: {}\n", violation.what());
    }
    if (request.xid) {
        return chapter(lines, *request.xid) + end;
    }
    std::vector<std::string> order; // of first appearance
    for (const Line& line : lines) {
        if (line.xid != "-" && std::ranges::find(order, line.xid) == order.end()) {
            order.push_back(line.xid);
        }
    }
    std::string text = fmt::format("seed {}\n", request.seed);
    for (const std::string& xid : order) {
        text += chapter(lines, xid);
    }
    return text + end;
}

std::string_view name_of(Bug bug) {
    return bug_names[static_cast<std::size_t>(bug)].second;
}

std::optional<Bug> bug_named(std::string_view name) {
    for (const auto& [bug, its_name] : bug_names) {
        if (its_name == name) {
            return bug;
        }
    }
    return std::nullopt;
}

const std::map<std::string_view, Course>& all_courses() {
    static const std::map<std::string_view, Course> courses{
        {"trouble", Course::trouble},
        {"lost_majority", Course::lost_majority},
        {"restored_group", Course::restored_group},
        {"plain_services", Course::plain_services},
        {"plain_restored", Course::plain_restored},
        {"reused_saga", Course::reused_saga},
        {"half_done_sagas", Course::half_done_sagas},
        {"old_leader_disk", Course::old_leader_disk},
        {"only_voter_disk", Course::only_voter_disk},
        {"returned_disk", Course::returned_disk},
        {"flash_sale", Course::flash_sale},
        {"ordered_sale", Course::ordered_sale},
        {"shared_services", Course::shared_services},
        {"saga_batches", Course::saga_batches},
        {"shared_commits", Course::shared_commits},
        {"tickets", Course::tickets},
        {"copied_database", Course::copied_database},
        {"slow_leader", Course::slow_leader},
        {"restored_everywhere", Course::restored_everywhere},
        {"founded_beside_old_disks", Course::founded_beside_old_disks},
        {"cuts", Course::cuts},
        {"cuts_restored", Course::cuts_restored},
        {"empty_group", Course::empty_group},
        {"old_disks", Course::old_disks},
        {"repeated_commits", Course::repeated_commits},
        {"moved_participants", Course::moved_participants},
        {"isolated_services", Course::isolated_services},
        {"second_database", Course::second_database},
    };
    return courses;
}

std::optional<Course> course_named(std::string_view name) {
    const auto found = all_courses().find(name);
    return found == all_courses().end() ? std::nullopt : std::optional{found->second};
}

} // namespace concordat::simulation
