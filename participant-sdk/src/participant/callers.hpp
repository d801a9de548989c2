#pragma once

// Who may have branches prepared, committed and aborted: whoever shows one of the secrets of a
// file. The file is looked at now and then, so a secret can be replaced while the service runs.
//
// Threading: any thread.

#include <chrono>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::participant {

class Callers {
public:
    /// An empty name: everybody.
    explicit Callers(std::string secret_file);

    [[nodiscard]] bool have_secrets() const noexcept { return !file_.empty(); }
    /// `authorization`: the header of that name.
    [[nodiscard]] bool may_call(std::string_view authorization);
    /// Empty, or why the file does not serve. Nobody is let in by a file that never did.
    [[nodiscard]] std::string problem();
    /// The lines of the file.
    [[nodiscard]] std::vector<std::string> secrets();

private:
    using Clock = std::chrono::steady_clock;
    void look_again();
    [[nodiscard]] bool knows(std::string_view secret) const;

    const std::string file_;
    std::mutex mutex_;
    std::vector<std::string> secrets_;
    std::string problem_;
    Clock::time_point look_at_;
};

} // namespace concordat::participant
