#include "participant-sdk/base/daemon/settings_file.hpp"

#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <map>
#include <utility>

namespace concordat::daemon {
namespace {

class Reader {
public:
    Reader(const Catalogue& catalogue, const std::string& path)
        : catalogue_(catalogue), path_(path) {}

    void read() {
        const auto text = wire::read_file(path_); // yaml-cpp decodes it
        if (!text) {
            file_.complaints.push_back(text.error());
            return;
        }
        try {
            const std::vector<YAML::Node> documents = YAML::LoadAll(*text);
            const auto is_filled = [](const YAML::Node& one) { return !one.IsNull(); };
            const auto first = std::ranges::find_if(documents, is_filled);
            if (first != documents.end()) {
                take_document(*first);
                if (const auto next = std::find_if(first + 1, documents.end(), is_filled);
                    next != documents.end()) {
                    complain(next->Mark(), "this is a second YAML document. Move its settings into "
                                           "the first one");
                }
            }
            if (file_.values.empty() && file_.complaints.empty()) {
                file_.warnings.push_back(path_ + " holds no setting");
            }
        } catch (const YAML::Exception& error) {
            complain(error.mark, fmt::format("{}{}", error.msg, hint(*text, error.mark)));
        }
    }
    SettingsFile&& result() { return std::move(file_); }

private:
    [[nodiscard]] std::string place(const YAML::Mark& mark) const {
        return fmt::format("{}:{}", path_, mark.line + 1);
    }
    /// What cannot be seen in an editor, in the line of the mark or the setting before it.
    static std::string_view hint(std::string_view text, const YAML::Mark& mark) {
        if (mark.is_null()) {
            return "";
        }
        std::size_t end = text.find('\n');
        for (int line = 0; line < mark.line && end != std::string_view::npos; ++line) {
            end = text.find('\n', end + 1);
        }
        text = text.substr(0, end);
        std::size_t begin = text.rfind('\n') + 1;
        const std::string_view line = text.substr(begin);
        if (line.substr(0, line.find_first_not_of(" \t")).find('\t') != std::string_view::npos) {
            return ": a tab stands before the text, where YAML takes spaces only";
        }
        for (bool is_setting = false; begin > 0 && !is_setting;) {
            const std::string_view before = text.substr(0, begin - 1);
            begin = before.rfind('\n') + 1;
            is_setting = !is_comment(before.substr(begin));
        }
        return text.substr(begin).find("\u00A0") != std::string_view::npos
                   ? ": a no-break space is no space for YAML"
                   : "";
    }
    static bool is_comment(std::string_view line) {
        const std::size_t first = line.find_first_not_of(' ');
        return first == std::string_view::npos || line[first] == '#';
    }
    void take_document(const YAML::Node& document) {
        if (document.IsMap()) {
            take(document, "");
        } else {
            file_.complaints.push_back(path_ + " is not a map of sections");
        }
    }
    void complain(const YAML::Mark& mark, std::string_view what) {
        file_.complaints.push_back(fmt::format("{}: {}", place(mark), what));
    }

    void take(const YAML::Node& map, const std::string& prefix) {
        for (const auto& item : map) {
            if (!item.first.IsScalar()) {
                complain(item.first.Mark(), "a name is expected here");
                continue;
            }
            const std::string key = prefix + item.first.Scalar();
            const YAML::Node& value = item.second;
            if (value.IsMap()) {
                take(value, key + ".");
            } else if (value.IsNull() && is_section(key)) {
                continue; // all its settings are comments
            } else if (prefix.empty()) {
                complain(item.first.Mark(), fmt::format("section '{}' is not a map", key));
            } else {
                put(key, item.first.Mark(), value.IsSequence() ? list(key, value) : scalar(value));
            }
        }
    }

    [[nodiscard]] bool is_section(const std::string& key) const {
        const std::string prefix = key + ".";
        const auto is_below = [&prefix](std::string_view name) { return name.starts_with(prefix); };
        return std::ranges::any_of(catalogue_.settings, is_below, &SettingText::key) ||
               std::ranges::any_of(catalogue_.open, is_below, &OpenGroup::prefix);
    }

    void put(const std::string& key, const YAML::Mark& mark, std::string text) {
        const auto [first, is_new] = places_.try_emplace(key, mark.line + 1);
        if (!is_new) {
            complain(mark, fmt::format("'{}' stands in line {}, too. Remove one of the two", key,
                                       first->second));
        }
        if (const auto checked = wire::text_as_saved(text); !checked) {
            complain(mark, fmt::format("'{}' is not text in UTF-8: save the file as UTF-8", key));
        }
        file_.values.push_back({key, {std::move(text), place(mark)}});
    }

    static std::string scalar(const YAML::Node& value) {
        return value.IsNull() ? std::string{} : value.Scalar();
    }

    /// A list becomes the one-line form that flags and the environment have.
    std::string list(const std::string& key, const YAML::Node& items) {
        const bool has_fields = key == catalogue_.list_key;
        std::string joined;
        for (const auto& item : items) {
            joined += joined.empty() ? "" : (has_fields ? ";" : ",");
            if (item.IsMap() && has_fields) {
                joined += fields(item);
            } else if (item.IsScalar()) {
                joined += item.Scalar();
            } else {
                complain(item.Mark(), fmt::format("'{}' is a list of plain values", key));
            }
        }
        return joined;
    }

    std::string fields(const YAML::Node& item) {
        for (const auto& field : item) {
            if (std::ranges::find(catalogue_.list_fields, field.first.Scalar()) ==
                catalogue_.list_fields.end()) {
                complain(field.first.Mark(),
                         fmt::format("'{}' is no field of {}", field.first.Scalar(),
                                     catalogue_.list_key));
            }
        }
        std::string joined;
        for (const std::string_view name : catalogue_.list_fields) {
            const YAML::Node value = item[std::string(name)];
            if (!value.IsDefined() || !value.IsScalar()) {
                complain(item.Mark(), fmt::format("'{}' is missing", name));
                return joined;
            }
            joined += (joined.empty() ? "" : ",") + value.Scalar();
        }
        return joined;
    }

    const Catalogue& catalogue_;
    const std::string& path_;
    std::map<std::string, int> places_;
    SettingsFile file_;
};

} // namespace

SettingsFile read_settings_file(const Catalogue& catalogue, const std::string& path) {
    Reader reader(catalogue, path);
    reader.read();
    return reader.result();
}

} // namespace concordat::daemon
