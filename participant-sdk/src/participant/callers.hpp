#pragma once

// Decides whether a request comes from a coordinator. With a secret file, only its lines count. The
// file is read again now and then, so a secret can be replaced while the service runs. Without a
// file, the secrets that the clusters have drawn for the service count, or else a certificate that
// ParticipantServer has checked. A participant with none of these admits no request.
//
// Threading: any thread.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::participant {

class Callers {
public:
    /// The name may be empty.
    explicit Callers(std::string secret_file);

    struct Credentials {
        std::string_view authorization{}; ///< the header of that name
        std::string_view drawn_secret{};  ///< the header wire::secret_header
        bool has_certificate = false;     ///< of one of ParticipantServerOptions::coordinator_names
    };
    enum class Verdict : std::uint8_t { admitted, rejected, no_secret };
    [[nodiscard]] Verdict judge(const Credentials& shown);

    [[nodiscard]] bool has_file() const noexcept { return !file_.empty(); }
    /// Says that certificates or drawn secrets will come, so a missing file is no problem(). It
    /// admits no request.
    void do_without_file();
    /// Replaces the secrets that the registration with this number has brought.
    void set_drawn(std::size_t registration, std::vector<std::string> secrets);
    /// Empty, or why the file is missing or unusable. A file that was never usable admits nothing.
    [[nodiscard]] std::string problem();
    /// The lines of the file.
    [[nodiscard]] std::vector<std::string> secrets();

private:
    using Clock = std::chrono::steady_clock;
    void look_again();

    const std::string file_;
    std::mutex mutex_;
    std::vector<std::string> secrets_;
    std::map<std::size_t, std::vector<std::string>> drawn_;
    bool needs_file_ = true;
    std::string problem_;
    Clock::time_point look_at_;
};

} // namespace concordat::participant
