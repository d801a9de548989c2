// When a certificate is valid, and from when on its end is announced.
#pragma once

#include <algorithm>
#include <chrono>

namespace concordat::transport {

struct CertificateLife {
    using Clock = std::chrono::system_clock;

    Clock::time_point begin;
    Clock::time_point end;

    // Tools renew a short-lived certificate when a third of its time is left, which is no alarm.
    [[nodiscard]] bool ends_soon() const {
        return end - Clock::now() <
               std::min<Clock::duration>(std::chrono::days{14}, (end - begin) / 5);
    }
};

} // namespace concordat::transport
