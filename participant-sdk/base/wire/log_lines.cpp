#include "participant-sdk/base/wire/log_lines.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <mutex>
#include <utility>

namespace concordat {
namespace {

using Sink = std::function<void(const LogLine&)>;

struct Output {
    std::mutex mutex;
    std::shared_ptr<const Sink> sink;
    wire::LinePrinter printer;
};

// Threads of the SDK may still speak when the program ends, so it is never destroyed.
Output& output() {
    static Output& only = *new Output; // NOLINT(cppcoreguidelines-owning-memory)
    return only;
}

// Without waiting: a line that stderr does not take at once is dropped.
void print(const std::string& text) {
    pollfd reader{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
    if (!text.empty() && ::poll(&reader, 1, 0) == 1) {
        [[maybe_unused]] const auto written = ::write(STDERR_FILENO, text.data(), text.size());
    }
}

} // namespace

void log_to(std::function<void(const LogLine&)> sink) {
    auto next = sink ? std::make_shared<const Sink>(std::move(sink)) : nullptr;
    const std::lock_guard lock(output().mutex);
    output().sink = std::move(next);
}

namespace wire {

void log(const LogLine& line) noexcept {
    try {
        std::shared_ptr<const Sink> sink;
        std::string text;
        {
            const std::lock_guard lock(output().mutex);
            sink = output().sink;
            if (!sink) {
                text = output().printer.text_of(line, LinePrinter::Clock::now());
            }
        }
        if (sink) {
            (*sink)(line);
        } else {
            print(text);
        }
    } catch (...) { // NOLINT(bugprone-empty-catch): nothing depends on a line
    }
}

std::string LinePrinter::text_of(const LogLine& line, Clock::time_point now) {
    // Without this one line, a healthy service would look like one that hangs.
    if (line.level == LogLevel::info && line.event != "service_ready") {
        return {};
    }
    std::string text("concordat: ");
    text.append(line.event).append(": ").append(line.detail);
    while (text.ends_with('\n')) { // texts of libpq end with one
        text.pop_back();
    }
    std::ranges::replace(text, '\n', ' ');
    if (!line.xid.empty()) {
        text.append(" (").append(line.xid).append(")");
    }
    text += '\n';
    std::erase_if(printed_,
                  [now](const auto& entry) { return now - entry.second >= repeat_after; });
    return printed_.try_emplace(text, now).second ? text : std::string();
}

} // namespace wire
} // namespace concordat
