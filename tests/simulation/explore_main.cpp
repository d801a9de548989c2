// Explores the courses with consecutive seeds, and goes on after a violation.
//
// Each run is a process of its own, so a failed assertion or an endless loop costs only that run.
// The next run belongs to the course that has used the least of its share of processor time. Short
// courses therefore get more seeds than long ones.

#include "tests/simulation/story_teller.hpp"
#include "tests/simulation/world.hpp"

#include <fmt/core.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <span>
#include <thread>

namespace concordat::simulation {
namespace {

constexpr const char* usage =
    "usage: simulation_explore [--minutes N] [--runs N] [--seed N] [--jobs N] [--course NAME]...\n"
    "Runs all courses, or the named ones, until the minutes (10) have passed or each course has\n"
    "had its runs. The first seed is random unless you name it. Exits with 1 after a violation.\n";

struct Exploration {
    std::string_view name;
    Course course = Course::trouble;
    std::uint64_t runs = 0;
    std::uint64_t violations = 0;
    double seconds = 0; ///< The processor time of the runs that have ended.
};

/// `trouble` combines every kind of fault, and one of its runs takes as long as ten others.
double shares_of(Course course) {
    return course == Course::trouble ? 10 : 1;
}

struct Options {
    std::uint64_t minutes = 10;
    std::uint64_t runs = UINT64_MAX;
    std::uint64_t seed = std::random_device{}();
    std::uint64_t jobs = std::max(1U, std::thread::hardware_concurrency());
    std::vector<Exploration> courses;
};

std::optional<Options> options_of(std::span<char*> words) {
    Options options;
    const std::map<std::string_view, std::uint64_t*> numbers{{"--minutes", &options.minutes},
                                                             {"--runs", &options.runs},
                                                             {"--seed", &options.seed},
                                                             {"--jobs", &options.jobs}};
    for (; words.size() >= 2; words = words.subspan(2)) {
        const std::string_view name = words[0];
        const std::string_view value = words[1];
        if (const auto course = course_named(value); course && name == "--course") {
            options.courses.push_back({value, *course});
        } else if (!numbers.contains(name) ||
                   std::from_chars(value.begin(), value.end(), *numbers.at(name)) !=
                       std::from_chars_result{value.end(), std::errc{}}) {
            fmt::print(stderr, "simulation_explore does not understand '{} {}'\n", name, value);
            return std::nullopt;
        }
    }
    if (options.courses.empty()) {
        for (const auto& [name, course] : all_courses()) {
            options.courses.push_back({name, course});
        }
    }
    const bool runs_nothing = options.minutes == 0 || options.runs == 0 || options.jobs == 0;
    return words.empty() && !runs_nothing ? std::optional{options} : std::nullopt;
}

[[noreturn]] void run_and_exit(const Exploration& one, std::uint64_t seed) {
    constexpr rlimit a_minute{60, 60};
    setrlimit(RLIMIT_CPU, &a_minute);
    try {
        World(seed, Bug::none).run(one.course);
        std::_Exit(0);
    } catch (const Violation& violation) {
        const std::string_view what = violation.what();
        fmt::print(stderr, "{} {}: {}\n", one.name, seed, what.substr(0, what.find('\n')));
        std::_Exit(1);
    }
}

double seconds_of(const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

/// Returns false if the system could not start or await a run.
bool explore(Options& options) {
    using Clock = std::chrono::steady_clock;
    const auto end = Clock::now() + std::chrono::minutes{options.minutes};
    std::map<pid_t, std::pair<Exploration*, std::uint64_t>> running;
    for (;;) {
        Exploration& next = *std::ranges::min_element(options.courses, {}, [&](const auto& one) {
            return std::pair{one.runs >= options.runs, one.seconds / shares_of(one.course)};
        });
        if (running.size() < options.jobs && next.runs < options.runs && Clock::now() < end) {
            const std::uint64_t seed = options.seed + next.runs++;
            const pid_t child = fork();
            if (child < 0) {
                return false;
            }
            if (child == 0) {
                run_and_exit(next, seed);
            }
            running[child] = {&next, seed};
            continue;
        }
        int status = 0;
        rusage used{};
        const auto ended = running.extract(wait4(-1, &status, 0, &used));
        if (ended.empty()) {
            return running.empty();
        }
        const auto [one, seed] = ended.mapped();
        one->seconds += seconds_of(used.ru_utime) + seconds_of(used.ru_stime);
        if (status != 0) {
            ++one->violations;
            fmt::print(stderr, "failed: simulation_story --course {} --seed {}\n", one->name, seed);
        }
    }
}

/// Returns the number of violations.
std::uint64_t print_table(const Options& options) {
    Exploration total;
    fmt::print("{:<26} {:>8} {:>11} {:>18}\n", "course", "runs", "violations", "processor seconds");
    for (const Exploration& one : options.courses) {
        fmt::print("{:<26} {:>8} {:>11} {:>18.0f}\n", one.name, one.runs, one.violations,
                   one.seconds);
        total.runs += one.runs;
        total.violations += one.violations;
    }
    fmt::print("{} runs from seed {}, {} violations\n", total.runs, options.seed, total.violations);
    return total.violations;
}

} // namespace
} // namespace concordat::simulation

int main(int count, char** arguments) {
    namespace simulation = concordat::simulation;
    auto options = simulation::options_of({arguments + 1, arguments + count});
    if (!options) {
        std::fputs(simulation::usage, stderr);
        std::fputs("The courses are:\n", stderr);
        for (const auto& [name, course] : simulation::all_courses()) {
            fmt::print(stderr, "  {}\n", name);
        }
        return 2;
    }
    if (!simulation::explore(*options)) {
        std::perror("simulation_explore could not start a run");
        return 2;
    }
    return simulation::print_table(*options) == 0 ? 0 : 1;
}
