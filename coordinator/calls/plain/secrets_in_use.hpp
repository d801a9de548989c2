#pragma once

// Decides which version of each file in participants.headers_directory the calls use.
//
// A service may refuse a call for good if it lacks credentials. So a file that is broken, gone or
// perhaps half written leaves the earlier headers in use. Without earlier ones, no call is made.
//
// Threading: a value; it reads neither files nor clocks.

#include "coordinator/calls/plain/secret_headers.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <string>
#include <vector>

namespace concordat::calls::plain {

class SecretsInUse {
public:
    using Time = std::chrono::steady_clock::time_point;
    /// Why the directory was read.
    enum class Occasion : std::uint8_t {
        poll,
        rejection, ///< a service has answered 401
        order,     ///< start or reload: every valid file counts, and so does a removal
    };
    /// A doubtful file counts, and a problem is reported, when it has not changed for this time.
    static constexpr std::chrono::seconds settling_time{2};

    /// Returns the problems to report. Each is returned once, for as long as it lasts.
    std::vector<std::string> take(const std::expected<SecretDirectory, std::string>& listing,
                                  Occasion occasion, Time now);

    /// No headers: the participant has no file. The error says why no call may be made.
    [[nodiscard]] std::expected<SecretHeaders, std::string>
    of(const std::string& participant) const;
    /// Problems that were reported and still last.
    [[nodiscard]] std::size_t problems() const;

private:
    struct Entry {
        std::expected<SecretHeaders, std::string> in_use = std::unexpected("");
        SecretFile latest;
        Time latest_since;
        bool is_stray = true; ///< no file has had the participant's own name yet
    };
    struct Problem {
        Time since;
        bool is_reported = false;
    };

    void take_file(const std::string& participant, const SecretFile& file, Occasion occasion,
                   Time now);

    std::map<std::string, Entry> entries_; ///< by participant
    std::map<std::string, Problem> problems_;
};

} // namespace concordat::calls::plain
