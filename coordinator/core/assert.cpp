#include "coordinator/core/assert.hpp"

#include "coordinator/core/assertion_report.hpp"

#include <array>
#include <cstdio>
#include <cstdlib>

namespace concordat::core {

namespace {

void print(const char* text) noexcept {
    static_cast<void>(std::fprintf(stderr, "%s\n", text));
    static_cast<void>(std::fflush(stderr));
}

void (*failure_reporter)(const char* text) noexcept = print;

} // namespace

void report_assertions_to(void (*reporter)(const char* text) noexcept) noexcept {
    failure_reporter = reporter;
}

void assertion_failed(const char* expression, const char* file, int line) noexcept {
    // Without the heap, which may already be unusable.
    std::array<char, 512> text{};
    static_cast<void>(std::snprintf(text.data(), text.size(), "%s:%d: assertion failed: %s", file,
                                    line, expression));
    failure_reporter(text.data());
    std::abort();
}

} // namespace concordat::core
