#include "tests/simulation/mutants/hunt.hpp"

#include "tests/simulation/mutants/active.hpp"

#include <poll.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <list>
#include <numeric>
#include <stdexcept>
#include <string_view>
#include <utility>

namespace concordat::mutants {
namespace {

using Clock = std::chrono::steady_clock;

constexpr rlim_t memory_bytes = rlim_t{2} << 30U;
constexpr time_t stuck_seconds = 10; ///< of one run, which needs a few seconds at most
constexpr std::string_view assertion_text = "assertion failed: ";
constexpr int poll_milliseconds = 100;

double seconds_since(Clock::time_point start) {
    return std::chrono::duration<double>(Clock::now() - start).count();
}

/// A busy machine must not end a hunt, so its limit counts only the time that it got.
double processor_seconds(pid_t process) {
    clockid_t clock{};
    timespec used{};
    if (::clock_getcpuclockid(process, &clock) != 0 || ::clock_gettime(clock, &used) != 0) {
        return 0; // it has ended
    }
    return static_cast<double>(used.tv_sec);
}

std::string first_line(const std::string& text) {
    return text.substr(0, text.find('\n'));
}

/// One mutant, or none, over some seeds, in a process of its own. The process tells through
/// a pipe what it is about; whatever else comes through it is what the dying process printed.
class Hunter {
public:
    Hunter(int number, Scene scene, std::vector<std::uint64_t> seeds, bool survey)
        : number_(number), scene_(scene), seeds_(std::move(seeds)), survey_(survey) {
        int ends[2];
        if (::pipe(ends) != 0) {
            throw std::runtime_error("pipe: " + std::string{std::strerror(errno)});
        }
        process_ = ::fork();
        if (process_ < 0) {
            throw std::runtime_error("fork: " + std::string{std::strerror(errno)});
        }
        if (process_ == 0) {
            ::close(ends[0]);
            hunt_here(ends[1]);
        }
        ::close(ends[1]);
        pipe_ = ends[0];
    }
    Hunter(const Hunter&) = delete;
    Hunter& operator=(const Hunter&) = delete;
    ~Hunter() {
        ::close(pipe_);
        if (!finished_) {
            ::kill(process_, SIGKILL);
            ::waitpid(process_, nullptr, 0);
        }
    }

    [[nodiscard]] int number() const { return number_; }
    [[nodiscard]] int pipe() const { return pipe_; }
    [[nodiscard]] bool is_finished() const { return finished_; }
    [[nodiscard]] const Catch& result() const { return result_; }

    /// Something is in the pipe, or its other end is closed.
    void read() {
        char buffer[4096];
        const auto count = ::read(pipe_, buffer, sizeof buffer);
        if (count > 0) {
            text_.append(buffer, static_cast<std::size_t>(count));
            take_lines();
        } else {
            end();
        }
    }

    void look_at_the_clock(const HuntLimits& limits) {
        if (!finished_ && processor_seconds(process_) >= limits.seconds) {
            ::kill(process_, SIGKILL);
        }
    }

private:
    [[noreturn]] void hunt_here(int pipe) const {
        ::dup2(pipe, STDERR_FILENO); // for the text of an assertion
        const rlimit no_core{0, 0};
        const rlimit memory{memory_bytes, memory_bytes};
        ::setrlimit(RLIMIT_CORE, &no_core);
        ::setrlimit(RLIMIT_AS, &memory);
        active = number_;
        for (const std::uint64_t seed : seeds_) {
            tell(pipe, "@run " + std::to_string(seed));
            limit_processor_time();
            try {
                run_scene(scene_, seed);
            } catch (const std::exception& violation) {
                if (!survey_ && is_ignored(violation.what())) {
                    continue;
                }
                tell(pipe, "@caught " + first_line(violation.what()));
                if (!survey_) {
                    break;
                }
            }
        }
        ::_exit(0);
    }

    [[nodiscard]] bool is_ignored(const std::string& violation) const {
        const auto mutant = std::ranges::find(all_mutants(), number_, &Mutant::number);
        return mutant != all_mutants().end() && mutant->others_ignored &&
               !mutant->expects(violation);
    }

    /// A busy machine must not make a run look stuck, so what counts is the processor's time.
    /// RLIMIT_CPU would need the time used so far, and its clock drifts from std::clock().
    static void limit_processor_time() {
        itimerval timer{};
        timer.it_value.tv_sec = stuck_seconds;
        ::setitimer(ITIMER_PROF, &timer, nullptr);
    }

    static void tell(int pipe, const std::string& line) {
        const std::string text = line + "\n";
        if (::write(pipe, text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
            ::_exit(3);
        }
    }

    void take_lines() {
        for (auto end = text_.find('\n'); end != std::string::npos; end = text_.find('\n')) {
            const std::string line = text_.substr(0, end);
            text_.erase(0, end + 1);
            if (line.starts_with("@run ")) {
                seed_ = std::strtoull(line.c_str() + 5, nullptr, 10);
                ++result_.runs;
            } else if (line.starts_with("@caught ")) {
                caught(line.substr(8));
            } else {
                last_words_ = line;
            }
        }
    }

    void end() {
        int status = 0;
        ::waitpid(process_, &status, 0);
        finished_ = true;
        result_.seconds = seconds_since(started_);
        if (!WIFSIGNALED(status) || WTERMSIG(status) == SIGKILL || result_.caught) {
            return;
        }
        const auto assertion = last_words_.find(assertion_text);
        if (WTERMSIG(status) == SIGPROF) {
            caught("stuck: a run did not end");
        } else if (assertion != std::string::npos) {
            caught("assertion: " + last_words_.substr(assertion + assertion_text.size()));
        } else {
            caught("signal " + std::to_string(WTERMSIG(status)) + ": " + last_words_);
        }
    }

    void caught(std::string what) {
        if (survey_) {
            std::printf("%d\t%llu\t%s\n", number_, static_cast<unsigned long long>(seed_),
                        what.c_str());
        }
        if (!result_.caught) {
            result_.caught = true;
            result_.what = std::move(what);
            result_.seed = seed_;
        }
    }

    int number_;
    Scene scene_;
    std::vector<std::uint64_t> seeds_;
    bool survey_;
    int pipe_ = -1;
    pid_t process_ = -1;
    Clock::time_point started_ = Clock::now();
    std::string text_;
    std::string last_words_;
    std::uint64_t seed_ = 0;
    bool finished_ = false;
    Catch result_;
};

std::vector<std::uint64_t> seeds_for(const Mutant& mutant, const HuntLimits& limits) {
    std::vector<std::uint64_t> seeds(limits.survey > 0 ? limits.survey : limits.runs);
    std::iota(seeds.begin(), seeds.end(), 1);
    if (limits.survey == 0 && mutant.known_seed != 1) {
        seeds.insert(seeds.begin(), mutant.known_seed);
    }
    return seeds;
}

/// Until at least one of them has something to say.
void wait_for_news(std::list<Hunter>& hunters, const HuntLimits& limits) {
    std::vector<pollfd> pipes;
    for (const Hunter& hunter : hunters) {
        pipes.push_back({hunter.pipe(), POLLIN, 0});
    }
    ::poll(pipes.data(), pipes.size(), poll_milliseconds);
    auto hunter = hunters.begin();
    for (const pollfd& pipe : pipes) {
        if (pipe.revents != 0) {
            hunter->read();
        }
        hunter->look_at_the_clock(limits);
        ++hunter;
    }
}

} // namespace

std::map<int, Catch> hunt(const std::vector<const Mutant*>& mutants, const HuntLimits& limits,
                          const std::function<void(const Mutant&, const Catch&)>& report) {
    std::map<int, Catch> results;
    std::list<Hunter> hunters;
    auto next = mutants.begin();
    while (next != mutants.end() || !hunters.empty()) {
        while (next != mutants.end() && hunters.size() < limits.jobs) {
            hunters.emplace_back((*next)->number, (*next)->scene, seeds_for(**next, limits),
                                 limits.survey > 0);
            ++next;
        }
        wait_for_news(hunters, limits);
        std::erase_if(hunters, [&](const Hunter& hunter) {
            if (hunter.is_finished()) {
                results[hunter.number()] = hunter.result();
                report(*std::ranges::find(all_mutants(), hunter.number(), &Mutant::number),
                       hunter.result());
            }
            return hunter.is_finished();
        });
    }
    return results;
}

Catch run_clean(Scene scene, std::vector<std::uint64_t> seeds, const HuntLimits& limits) {
    HuntLimits patient = limits;
    patient.seconds = 10 * limits.seconds;
    std::list<Hunter> hunters;
    hunters.emplace_back(0, scene, std::move(seeds), false);
    while (!hunters.front().is_finished()) {
        wait_for_news(hunters, patient);
    }
    return hunters.front().result();
}

std::string outcome_of(const Mutant& mutant, std::uint64_t seed) {
    active = mutant.number;
    try {
        run_scene(mutant.scene, seed);
    } catch (const std::exception& violation) {
        return violation.what();
    }
    return {};
}

} // namespace concordat::mutants
