#include "coordinator/api/reply_text.hpp"

#include <cstddef>
#include <cstdint>
#include <span>

namespace concordat::api {
namespace {

/// With zeros in front, which `field` has already.
void write_digits(std::span<char> field, std::int64_t value) {
    for (auto digit = field.rbegin(); digit != field.rend() && value > 0; ++digit, value /= 10) {
        *digit = static_cast<char>('0' + value % 10);
    }
}

} // namespace

void append_time(std::string& out, core::WallTime time) {
    using namespace std::chrono;
    const auto day = floor<days>(time);
    const year_month_day date{day};
    const hh_mm_ss<milliseconds> clock{time - day};
    const std::size_t begin = out.size();
    out += R"("0000-00-00T00:00:00.000Z")";
    const std::span<char> text = std::span{out}.subspan(begin + 1);
    write_digits(text.subspan(0, 4), static_cast<int>(date.year()));
    write_digits(text.subspan(5, 2), static_cast<unsigned>(date.month()));
    write_digits(text.subspan(8, 2), static_cast<unsigned>(date.day()));
    write_digits(text.subspan(11, 2), clock.hours().count());
    write_digits(text.subspan(14, 2), clock.minutes().count());
    write_digits(text.subspan(17, 2), clock.seconds().count());
    write_digits(text.subspan(20, 3), clock.subseconds().count());
}

} // namespace concordat::api
