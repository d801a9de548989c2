#include <concordat/dev_node.hpp>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <system_error>
#include <utility>
#include <vector>

namespace concordat::testing {
namespace {

constexpr std::string_view ready_line = "concordatd is ready for development on ";
constexpr std::chrono::seconds longest_start{60};
constexpr std::chrono::seconds longest_stop{10};
constexpr std::chrono::milliseconds log_poll_interval{10};

std::vector<std::string> command_of(DevNodeOptions options) {
    if (options.program.empty()) {
        const char* const variable = std::getenv("CONCORDATD");
        options.program = variable != nullptr && *variable != '\0' ? variable : "concordatd";
    }
    options.settings.insert({{"log.fsync", "false"}, {"node.drain_deadline", "1s"}});
    std::vector<std::string> command{options.program, "--dev", "--until-eof", "--listen",
                                     "127.0.0.1:0"};
    for (const auto& [key, value] : options.settings) {
        command.push_back(std::string("--set=").append(key).append("=").append(value));
    }
    return command;
}

} // namespace

class DevNode::Process {
public:
    Process() = default;
    ~Process() {
        end();
        ::close(input_);
        ::close(log_);
    }
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;

    /// Returns 0, or the number of the error.
    int spawn(std::vector<std::string>& command) {
        std::array<int, 2> pipe{};
        log_ = ::memfd_create("concordatd", MFD_CLOEXEC);
        if (log_ < 0 || ::fcntl(log_, F_SETFL, O_APPEND) != 0 ||
            ::pipe2(pipe.data(), O_CLOEXEC) != 0) {
            return errno;
        }
        input_ = pipe[1];
        std::vector<char*> arguments;
        arguments.reserve(command.size() + 1);
        for (std::string& word : command) {
            arguments.push_back(word.data());
        }
        arguments.push_back(nullptr);
        posix_spawn_file_actions_t actions;
        ::posix_spawn_file_actions_init(&actions);
        ::posix_spawn_file_actions_adddup2(&actions, pipe[0], STDIN_FILENO);
        ::posix_spawn_file_actions_adddup2(&actions, log_, STDOUT_FILENO);
        ::posix_spawn_file_actions_adddup2(&actions, log_, STDERR_FILENO);
        pid_t pid = 0;
        const int error =
            ::posix_spawnp(&pid, arguments.front(), &actions, nullptr, arguments.data(), environ);
        pid_ = error == 0 ? pid : 0;
        ::posix_spawn_file_actions_destroy(&actions);
        ::close(pipe[0]);
        return error;
    }

    std::expected<std::string, std::string> wait_for_url() {
        const auto deadline = std::chrono::steady_clock::now() + longest_start;
        while (std::chrono::steady_clock::now() < deadline) {
            const std::string text = log();
            const std::size_t line = text.find(ready_line);
            if (const std::size_t stop = text.find('\n', line); stop != std::string::npos) {
                return text.substr(line + ready_line.size(), stop - line - ready_line.size());
            }
            if (ends_within(log_poll_interval)) {
                const std::string status = std::to_string(end());
                return std::unexpected("concordatd has ended with the status " + status + ":\n" +
                                       log());
            }
        }
        return std::unexpected("concordatd is not ready after 60 s:\n" + log());
    }

    [[nodiscard]] std::string log() const {
        std::string text;
        std::array<char, 4096> part{};
        ssize_t size = 0;
        while ((size = ::pread(log_, part.data(), part.size(), static_cast<off_t>(text.size()))) >
               0) {
            text.append(part.data(), static_cast<std::size_t>(size));
        }
        return text;
    }

private:
    /// A pipe reports an error when its reader is gone.
    [[nodiscard]] bool ends_within(std::chrono::milliseconds limit) const {
        pollfd input{input_, 0, 0};
        return ::poll(&input, 1, static_cast<int>(limit.count())) > 0;
    }

    /// Returns the exit status as a shell does.
    int end() {
        const pid_t pid = std::exchange(pid_, 0);
        if (pid == 0) {
            return 0;
        }
        ::kill(pid, SIGTERM);
        if (!ends_within(longest_stop)) {
            ::kill(pid, SIGKILL);
        }
        int status = 0;
        while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
        }
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    }

    pid_t pid_ = 0;
    int input_ = -1; ///< the node ends with its standard input, and so with this process
    int log_ = -1;   ///< a file, because a full pipe would block the node
};

std::expected<std::unique_ptr<DevNode>, std::string> DevNode::start(DevNodeOptions options) {
    std::vector<std::string> command = command_of(std::move(options));
    auto process = std::make_unique<Process>();
    if (const int error = process->spawn(command); error != 0) {
        return std::unexpected(command.front() + " cannot be run (" +
                               std::generic_category().message(error) +
                               "): unpack the archive of Concordat's programs or install the wheel "
                               "concordat-programs, and put concordatd on the PATH or its path in "
                               "CONCORDATD");
    }
    auto url = process->wait_for_url();
    if (!url) {
        return std::unexpected(std::move(url.error()));
    }
    return std::unique_ptr<DevNode>(new DevNode(std::move(process), std::move(*url)));
}

DevNode::DevNode(std::unique_ptr<Process> process, std::string url)
    : process_(std::move(process)), url_(std::move(url)), client_({.coordinators = {url_}}) {}

DevNode::~DevNode() = default;

std::string DevNode::log() const {
    return process_->log();
}

} // namespace concordat::testing
