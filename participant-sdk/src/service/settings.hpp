#pragma once

// Settings of a service: each is a flag and a variable of the environment.
//
// Threading: before any thread is started, for the environment is read.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::service {

class Settings {
public:
    /// Takes the text; what it returns is wrong with it, and the end of a sentence.
    using Take = std::function<std::string(const std::string& text)>;

    /// `--flag VALUE`, `--flag=VALUE`, or SERVICE_FLAG with underscores. `variable` is another name
    /// for the latter, without SERVICE_. Of several flags `take` gets all values, by commas.
    void add(std::string flag, Take take, std::string help, const std::string& variable = {});
    void add(std::string flag, std::string& value, std::string help);
    /// `--flag` without a value; `act` is called when it is there.
    void add_switch(std::string flag, std::function<void()> act, std::string help);

    /// First the environment, then the arguments. An error is a sentence that names the setting.
    [[nodiscard]] std::string read(int argc, const char* const* argv);
    [[nodiscard]] bool has(std::string_view flag) const { return find(flag) != nullptr; }
    [[nodiscard]] bool wants_help() const noexcept { return wants_help_; }
    [[nodiscard]] std::string help() const;

private:
    struct One {
        std::string flag;
        std::string variable; ///< empty: a switch
        std::string help;
        Take take;
    };
    [[nodiscard]] const One* find(std::string_view flag) const;
    void warn_of_near_misses() const;

    std::vector<One> all_;
    bool wants_help_ = false;
};

/// Of a whole number from `least` to `most`.
[[nodiscard]] Settings::Take number(std::function<void(long)> take, long least, long most);

/// `host:port`, or `[address]:port`.
struct Listen {
    std::string host;
    std::uint16_t port = 0;
};
[[nodiscard]] std::optional<Listen> parse_listen(std::string_view text);

} // namespace concordat::service
