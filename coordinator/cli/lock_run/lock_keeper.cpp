#include "coordinator/cli/lock_run/lock_keeper.hpp"

#include "coordinator/cli/lock_run/done_once.hpp"
#include "coordinator/cli/lock_run/process_tree.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <concordat/locks.hpp>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

namespace concordat::cli {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

/// poll() does not count the time that the machine sleeps: so soon afterwards the lease is looked
/// at.
constexpr milliseconds longest_look_away{250};
/// What the command leaves behind may end by itself for so long, then it is killed.
constexpr std::chrono::seconds patience_with_the_rest{5};

/// Wakes poll() from other threads and from the handler of SIGCHLD.
class SelfPipe {
public:
    SelfPipe() { static_cast<void>(::pipe2(pipe_.data(), O_CLOEXEC | O_NONBLOCK)); }
    static void notify() { static_cast<void>(::write(pipe_[1], "", 1)); }
    [[nodiscard]] static int watch() noexcept { return pipe_[0]; }
    static void drain() {
        std::array<char, 64> rung{};
        while (::read(pipe_[0], rung.data(), rung.size()) > 0) {
        }
    }

private:
    inline static std::array<int, 2> pipe_{-1, -1}; // all that a handler can see
};

/// Says once why the coordinators refuse or are silent. An election is over before that.
ClientOptions telling_why(ClientOptions options) {
    constexpr int quiet_rounds = 6;
    options.on_retry = [rounds = std::make_shared<std::atomic<int>>()](const ClientError& error) {
        if (++*rounds == quiet_rounds + 1) {
            fmt::print(stderr, "concordat: {}: {}; it goes on asking\n", error.code, error.detail);
        }
    };
    return options;
}

class Keeper {
public:
    Keeper(ClientOptions coordinators, const LockRun& run, const Surroundings& surroundings,
           int front)
        : run_(run),
          surroundings_(surroundings),
          front_(front),
          client_(coordinators),
          locks_(
              telling_why(std::move(coordinators)),
              {.owner = run.owner, .ttl = run.ttl, .delay = run.delay, .under = claim_around()}) {}

    int keep() {
        auto lock = wait_for_lock();
        if (!lock) {
            return lock.error();
        }
        DoneOnce once(client_, locks_, run_.lock, run_.once);
        if (!run_.once.empty()) {
            const auto done = once.is_done();
            if (!done) {
                return report(done.error());
            }
            if (*done) {
                say_if_asked(fmt::format("{} is done already", run_.once));
                return 0;
            }
        }
        if (!lock->is_held()) { // the question above may have taken longer than the lease
            fmt::print(stderr, "concordat: the lock is lost, and the command was not started\n");
            return exit_lost;
        }
        const auto command = start_command(run_, *lock, surroundings_);
        if (!command) {
            return command.error();
        }
        const int status = attend(*command, *lock);
        if (run_.once.empty() || status != 0) {
            return status;
        }
        const auto noted = once.note();
        return noted ? 0 : report(noted.error());
    }

private:
    static int report(const ClientError& error) {
        fmt::print(stderr, "concordat: {}: {}\n", error.code, error.detail);
        const bool is_contended = error.code == "lock-taken" || error.code == "lock-deadlock";
        return is_contended ? exit_not_obtained : exit_lost;
    }
    void say_if_asked(const std::string& text) const {
        if (run_.verbose) {
            fmt::print(stderr, "concordat: {}\n", text);
        }
    }

    // ------------------------------------------------------------------------------- the lock

    /// A signal ends the waiting, and the place in the queue is free at once.
    std::expected<Lock, int> wait_for_lock() {
        ClientResult<Lock> answer = std::unexpected(ClientError{}); // until the bell rings
        std::jthread asking([this, &answer](const std::stop_token& stop) {
            answer = ask(stop);
            SelfPipe::notify();
        });
        std::array<pollfd, 2> sources{pollfd{SelfPipe::watch(), POLLIN, 0}, {front_, POLLIN, 0}};
        std::optional<PassedSignal> signal;
        while (sources[0].revents == 0 && !signal) {
            ::poll(sources.data(), sources.size(), -1);
            if (sources[0].revents == 0 && sources[1].revents != 0) {
                signal = read_signal();
            }
        }
        if (signal) {
            asking.request_stop();
            locks_.stop();
        }
        asking.join();
        SelfPipe::drain();
        if (signal) {
            return std::unexpected(exit_by_signal + signal->number);
        }
        if (!answer) {
            return std::unexpected(report(answer.error()));
        }
        return std::move(*answer);
    }

    /// Coordinators that are away are waited for like the lock.
    ClientResult<Lock> ask(const std::stop_token& stop) {
        const std::vector<LockOrder> order{{run_.lock, run_.shared, run_.slots}};
        const auto until = Clock::now() + run_.wait;
        for (;;) {
            const auto left =
                std::max(std::chrono::ceil<milliseconds>(until - Clock::now()), milliseconds{0});
            auto lock = run_.only_try ? locks_.try_acquire(order) : locks_.acquire(order, left);
            if (lock || run_.only_try || !lock.error().retryable ||
                lock.error().code == "lock-taken" || Clock::now() >= until) {
                return lock;
            }
            std::mutex mutex;
            std::unique_lock waiting(mutex);
            std::condition_variable_any().wait_until(
                waiting, stop, std::min(until, Clock::now() + std::chrono::seconds{1}),
                [] { return false; });
        }
    }

    // ---------------------------------------------------------------------------- the command

    /// Until the command and all that it has started have ended: SIGTERM when a third of the lease
    /// is left, SIGKILL before its end.
    int attend(pid_t command, const Lock& lock) {
        const milliseconds reserve = std::min(run_.ttl / 10, milliseconds{500});
        std::optional<int> status;
        Clock::time_point ended;
        bool is_warned = false;
        for (;;) {
            const milliseconds left = lock.time_left();
            if (left <= reserve) {
                fmt::print(stderr, "concordat: the lock is lost, and the command is killed\n");
                end_descendants();
                return exit_lost;
            }
            if (left <= run_.ttl / 3 && !is_warned) {
                is_warned = true;
                fmt::print(stderr,
                           "concordat: the lock cannot be renewed, and the command must end\n");
                signal_descendants(SIGTERM);
            }
            std::array<pollfd, 2> sources{pollfd{SelfPipe::watch(), POLLIN, 0},
                                          {front_, POLLIN, 0}};
            const milliseconds next = std::min(left - reserve, longest_look_away);
            ::poll(sources.data(), sources.size(), static_cast<int>(next.count()) + 1);
            if (sources[1].revents != 0 && !pass_on(read_signal())) {
                end_descendants();
                return exit_lost;
            }
            SelfPipe::drain();
            if (const auto end = reap(command); end && !status) {
                status = end;
                ended = Clock::now();
                if (!has_no_children()) {
                    signal_descendants(SIGTERM); // what it has left behind
                }
            }
            if (status && Clock::now() - ended > patience_with_the_rest) {
                end_descendants();
            }
            if (status && has_no_children()) {
                return is_warned ? exit_lost : *status;
            }
        }
    }

    /// The exit status of the command, once.
    static std::optional<int> reap(pid_t command) {
        std::optional<int> status;
        int how = 0;
        for (pid_t pid = ::waitpid(-1, &how, WNOHANG); pid > 0;
             pid = ::waitpid(-1, &how, WNOHANG)) {
            if (pid == command) {
                status = WIFEXITED(how) ? WEXITSTATUS(how) : exit_by_signal + WTERMSIG(how);
            }
        }
        return status;
    }
    static bool has_no_children() {
        siginfo_t info{};
        return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0 && errno == ECHILD;
    }

    // ------------------------------------------------------------------------------ the front

    /// SIGKILL: the front has ended.
    [[nodiscard]] PassedSignal read_signal() const {
        PassedSignal signal;
        const ssize_t bytes = ::read(front_, &signal, sizeof signal);
        return bytes == sizeof signal ? signal : PassedSignal{SIGKILL, false};
    }
    static bool pass_on(const PassedSignal& signal) {
        if (signal.number != SIGKILL && !signal.from_terminal) {
            signal_descendants(signal.number);
        }
        return signal.number != SIGKILL;
    }

    const LockRun& run_;
    const Surroundings& surroundings_;
    const int front_;
    const SelfPipe self_pipe_;
    Client client_;
    Locks locks_;
};

/// The terminal and whoever ends process groups mean the command.
void live_apart() {
    ::setpgid(0, 0);
    for (const int number :
         {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGTSTP, SIGTTIN, SIGTTOU}) {
        std::signal(number, SIG_IGN);
    }
    std::signal(SIGCHLD, [](int) { SelfPipe::notify(); });
    adopt_orphans();
}

} // namespace

int keep_lock(const Settings& settings, const LockRun& run, const Surroundings& surroundings,
              int front) {
    ClientOptions options;
    options.coordinators = settings.servers;
    options.tls = {settings.tls.certificate_file, settings.tls.key_file, settings.tls.ca_file};
    if (!settings.token_file.empty()) {
        auto token = wire::read_first_word(settings.token_file);
        if (!token) {
            fmt::print(stderr, "concordat: {}\n", token.error());
            return static_cast<int>(ExitCode::usage);
        }
        options.bearer_token = std::move(*token);
        options.token_file = settings.token_file; // a run may outlast its token
    }
    live_apart();
    return Keeper(std::move(options), run, surroundings, front).keep();
}

} // namespace concordat::cli
