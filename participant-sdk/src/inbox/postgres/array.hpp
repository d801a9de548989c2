// A PostgreSQL array literal.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace concordat::inbox {

class Array {
public:
    void add(std::string_view text) {
        begin_element();
        text_ += '"';
        for (const char c : text) {
            if (c == '"' || c == '\\') {
                text_ += '\\';
            }
            text_ += c;
        }
        text_ += '"';
    }
    void add(std::int64_t number) {
        begin_element();
        text_ += std::to_string(number);
    }
    [[nodiscard]] std::string text() const { return text_ + "}"; }

private:
    void begin_element() {
        if (text_.size() > 1) {
            text_ += ',';
        }
    }
    std::string text_ = "{";
};

} // namespace concordat::inbox
