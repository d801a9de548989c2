// Carries IPv4 packets between the TUN devices of a test's machines, and delays each. It stands in
// for netem, which some kernels lack.
//
//   delay_line TABLE DESCRIPTOR...
//
// The nth descriptor is the device of the machine whose address ends in n. TABLE is a file of 256
// by 256 numbers of 32 bits: the microseconds from one machine to another. It may change at any
// time. A packet that finds the line full is lost, as at a router.

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <map>
#include <span>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t addresses = 256;
constexpr std::size_t end_of_destination = 19; // its position in the header of IPv4
constexpr std::size_t most_packets = 100'000;

class Line {
public:
    Line(std::span<const std::uint32_t> microseconds, std::vector<pollfd> devices)
        : microseconds_(microseconds), devices_(std::move(devices)) {}

    [[noreturn]] void run() {
        for (;;) {
            const auto pause = deliver_what_is_due();
            const auto seconds = std::chrono::floor<std::chrono::seconds>(pause);
            const timespec timeout{.tv_sec = seconds.count(), .tv_nsec = (pause - seconds).count()};
            ::ppoll(devices_.data(), devices_.size(), &timeout, nullptr);
            for (std::size_t from = 1; from <= devices_.size(); ++from) {
                if (devices_[from - 1].revents != 0) {
                    receive(from);
                }
            }
        }
    }

private:
    /// Returns the time until the next packet is due.
    std::chrono::nanoseconds deliver_what_is_due() {
        while (!packets_.empty()) {
            const auto& [due, packet] = *packets_.begin();
            if (const auto now = Clock::now(); due > now) {
                return due - now;
            }
            const int device = devices_[packet[end_of_destination] - 1UL].fd;
            if (::write(device, packet.data(), packet.size()) < 0) {
                std::perror("a packet is lost");
            }
            packets_.erase(packets_.begin());
        }
        return std::chrono::hours(1);
    }

    void receive(std::size_t from) {
        ssize_t size = 0;
        while ((size = ::read(devices_[from - 1].fd, buffer_.data(), buffer_.size())) > 0) {
            const std::size_t to = buffer_[end_of_destination];
            const bool is_ipv4 = buffer_[0] >> 4U == 4;
            if (is_ipv4 && to >= 1 && to <= devices_.size() && packets_.size() < most_packets) {
                const std::chrono::microseconds delay(microseconds_[(from * addresses) + to]);
                packets_.emplace(Clock::now() + delay,
                                 std::vector(buffer_.begin(), buffer_.begin() + size));
            }
        }
    }

    std::span<const std::uint32_t> microseconds_;
    std::vector<pollfd> devices_;
    std::multimap<Clock::time_point, std::vector<std::uint8_t>> packets_; ///< by when each is due
    std::array<std::uint8_t, 65'536> buffer_{};
};

} // namespace

int main(int argc, char** argv) try {
    const std::span arguments(argv, static_cast<std::size_t>(argc));
    constexpr std::size_t cells = addresses * addresses;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-vararg)
    const int file = argc > 2 ? ::open(arguments[1], O_RDONLY) : -1;
    const void* table =
        ::mmap(nullptr, cells * sizeof(std::uint32_t), PROT_READ, MAP_SHARED, file, 0);
    if (table == MAP_FAILED) {
        std::perror("delay_line TABLE DESCRIPTOR...");
        return 2;
    }
    std::vector<pollfd> devices;
    for (const char* descriptor : arguments.subspan(2)) {
        devices.push_back({.fd = std::stoi(descriptor), .events = POLLIN, .revents = 0});
    }
    // By default the kernel adds up to 50 microseconds to each wait.
    ::prctl(PR_SET_TIMERSLACK, 1UL); // NOLINT(cppcoreguidelines-pro-type-vararg)
    Line({static_cast<const std::uint32_t*>(table), cells}, std::move(devices)).run();
} catch (const std::exception& error) {
    std::fputs(error.what(), stderr); // NOLINT(cert-err33-c): the exit code says it too
    return 2;
}
