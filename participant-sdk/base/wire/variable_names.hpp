#pragma once

// Helps to recognise an environment variable that was meant as a setting but is misspelled.

#include <string>
#include <string_view>

namespace concordat::wire {

/// Returns the name in lowercase and without separators, so that misspellings of it compare equal.
[[nodiscard]] inline std::string letters_of_name(std::string_view name) {
    std::string letters;
    for (const char c : name) {
        if (!std::string_view("_.- ").contains(c)) {
            letters += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        }
    }
    return letters;
}

} // namespace concordat::wire
