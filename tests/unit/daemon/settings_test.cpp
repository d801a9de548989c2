#include "participant-sdk/base/daemon/settings.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace concordat::daemon {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

/// A file that lives as long as the test.
class TemporaryFile {
public:
    explicit TemporaryFile(const std::string& content)
        : path_(std::filesystem::temp_directory_path() /
                ("concordat-settings-" + std::to_string(getpid()) + ".yaml")) {
        std::ofstream(path_, std::ios::binary) << content;
    }
    ~TemporaryFile() { std::filesystem::remove(path_); }
    TemporaryFile(const TemporaryFile&) = delete;
    TemporaryFile& operator=(const TemporaryFile&) = delete;
    [[nodiscard]] std::string path() const { return path_.string(); }

private:
    std::filesystem::path path_;
};

const Catalogue& catalogue() {
    static const Catalogue all{.settings = {{"api.listen", "127.0.0.1:1", "Where."},
                                            {"api.members", "", "Who."},
                                            {"log.level", "info", "How much.", OnReload::taken}},
                               .open = {{"api.headers.", "NAME", "Sent with everything."}},
                               .environment_prefix = "KIT_",
                               .foreign_prefix = "KIT_OTHER_",
                               .list_key = "api.members",
                               .list_fields = {"id", "url"}};
    return all;
}

std::expected<SourcedValues, Complaints> read(const std::string& content) {
    const TemporaryFile file(content);
    return collect(catalogue(), {.file = file.path()});
}

/// Without the file's path.
Complaints complaints_about(const std::string& content) {
    const auto values = read(content);
    Complaints complaints = values ? Complaints{} : values.error();
    for (std::string& complaint : complaints) {
        complaint = complaint.substr(complaint.find(".yaml") + 5);
    }
    return complaints;
}

TEST(Settings, are_the_same_however_a_file_was_saved) {
    // Purpose: editors of other systems add a byte order mark, ends of lines and UTF-16.
    const std::string plain = "# ü\napi:\n  listen: '[::1]:2'\nlog:\n  level: debug\n";
    std::string windows = "\xEF\xBB\xBF";
    std::string wide = "\xFF\xFE";
    for (const char c : std::string("api:\n  listen: '[::1]:2'\nlog:\n  level: debug\n")) {
        wide += c;
        wide += '\0';
    }
    for (const char c : plain) {
        windows += c == '\n' ? "\r\n" : std::string(1, c);
    }
    for (const std::string& text : {plain, windows, wide}) {
        const auto values = read(text);
        ASSERT_TRUE(values) << values.error().front();
        EXPECT_EQ(values->at("api.listen").text, "[::1]:2");
        EXPECT_EQ(values->at("log.level").text, "debug");
    }
}

TEST(Settings, tell_why_a_file_cannot_be_read) {
    // Purpose: missing, a folder, no YAML: each has its own words.
    const auto why = [](const std::string& path) {
        return collect(catalogue(), {.file = path}).error().front();
    };
    EXPECT_EQ(why("/nowhere/x.yaml"), "/nowhere/x.yaml cannot be read: No such file or directory");
    EXPECT_EQ(why("/tmp"), "/tmp is a folder, not a file");
    EXPECT_THAT(complaints_about("api:\n  listen: [\n"), ElementsAre(HasSubstr(":3: ")));
    EXPECT_THAT(complaints_about("api:\n\tlisten: x\n"), ElementsAre(HasSubstr("a tab")));
    EXPECT_THAT(complaints_about("api:\n  listen:\u00A0x\n  port: 1\n"),
                ElementsAre(HasSubstr("no-break space")));
    EXPECT_THAT(complaints_about("api:\n  port:\u00A0 1\n  # where\n\n  listen: x\n"),
                ElementsAre(HasSubstr("no-break space")));
    EXPECT_THAT(complaints_about("\xEF\xBB\xBFlog:\r\n\tlevel: x\r\n"),
                ElementsAre(HasSubstr("a tab")));
    EXPECT_THAT(complaints_about("api:\n  listen: m\xFCll\n"),
                ElementsAre(HasSubstr(":2: 'api.listen' is not text in UTF-8")));
    EXPECT_THAT(complaints_about("- api\n"), ElementsAre(" is not a map of sections"));
    EXPECT_THAT(complaints_about("listen: x\n"), ElementsAre(":1: section 'listen' is not a map"));
}

TEST(Settings, refuse_a_key_that_stands_twice) {
    // Purpose: an empty second value would silently drop the access file.
    EXPECT_THAT(complaints_about("log:\n  level: info\napi:\n  listen: x\nlog:\n  level: debug\n"),
                ElementsAre(":6: 'log.level' stands in line 2, too. Remove one of the two"));
}

TEST(Settings, refuse_a_second_document) {
    // Purpose: two files that are joined with "---" lose the second, perhaps with the access file.
    const std::string first = "log:\n  level: info\n";
    for (const char* rest : {"---\napi:\n  listen: x\n", "--- # more\r\napi: {}\r\n",
                             "...\napi: {}\n", "\n--- {api: {}}\n"}) {
        EXPECT_THAT(complaints_about(first + rest),
                    ElementsAre(testing::HasSubstr(":4: this is a second YAML document")));
    }
    for (const std::string& content :
         {"# ours\n%YAML 1.2\n---\n" + first, first + "---\n# none\n", "---\n" + first + "...\n"}) {
        const TemporaryFile file(content);
        EXPECT_TRUE(collect(catalogue(), {.file = file.path()})) << content;
    }
}

TEST(Settings, tell_that_a_file_has_none) {
    // Purpose: a file that was cut to nothing looks like one with the defaults.
    for (const char* content : {"", "# api:\n", "api:\n", "api: {}\nlog:\n"}) {
        const TemporaryFile file(content);
        Complaints warnings;
        ASSERT_TRUE(collect(catalogue(), {.file = file.path()}, &warnings));
        EXPECT_THAT(warnings, ElementsAre(file.path() + " holds no setting")) << content;
    }
}

TEST(Settings, may_all_be_comments) {
    // Purpose: who comments the last setting of a section out leaves its name alone there.
    const auto values = read("api:\n  # listen: x\n  headers:\n    # a: b\nlog:\n  level: debug\n");
    ASSERT_TRUE(values) << values.error().front();
    EXPECT_EQ(values->at("api.listen").source, "default");
    EXPECT_FALSE(values->contains("api.headers"));
    EXPECT_EQ(values->at("log.level").text, "debug");
    EXPECT_THAT(complaints_about("apis:\n"), ElementsAre(":1: section 'apis' is not a map"));
}

TEST(Settings, take_lists_as_flags_have_them) {
    // Purpose: a list of maps needs all its fields, in any order, and a typing error is told.
    const auto values = read("api:\n  members:\n    - {url: 'b:1', id: 2}\n    - 3,c:1\n"
                             "  listen: [a, b]\n");
    ASSERT_TRUE(values);
    EXPECT_EQ(values->at("api.members").text, "2,b:1;3,c:1");
    EXPECT_EQ(values->at("api.listen").text, "a,b");
    EXPECT_THAT(complaints_about("api:\n  members:\n    - {id: 2, uri: x}\n"),
                ElementsAre(":3: 'uri' is no field of api.members", ":3: 'url' is missing"));
}

TEST(Settings, leave_variables_of_other_programs_alone) {
    // Purpose: a variable is the program's own only with its prefix and a section.
    const auto values =
        collect(catalogue(), {.environment = {"KIT_LOG__LEVEL=debug", "KIT_PORT=tcp://10.0.0.1",
                                              "KIT_OTHER_LOG__LEVEL=x", "PATH=/bin"}});
    ASSERT_TRUE(values);
    EXPECT_EQ(values->at("log.level").text, "debug");
    EXPECT_THAT(collect(catalogue(), {.environment = {"KIT_LOG__LEVLE=x"}}).error(),
                ElementsAre("KIT_LOG__LEVLE: unknown setting 'log.levle'; did you mean "
                            "'log.level'?"));
}

TEST(Settings, survive_being_printed) {
    // Purpose: what a program prints can be given back to it, users' own names and quotes included.
    SettingSources sources;
    sources.flags = {{"api.listen", "a\"b\\c\nd"}, {"api.headers.x.y", "1"}};
    const auto values = collect(catalogue(), sources);
    ASSERT_TRUE(values);
    const std::string printed = print_settings(catalogue(), *values);
    EXPECT_THAT(printed, HasSubstr("  headers:\n    # from flag\n    \"x.y\": \"1\"\n"));
    const auto again = read(printed);
    ASSERT_TRUE(again) << again.error().front();
    for (const auto& [key, value] : *values) {
        EXPECT_EQ(again->at(key).text, value.text) << key;
    }
}

TEST(Settings, are_printed_without_passwords) {
    // Purpose: what is printed lands in reports and tickets.
    const auto printed = [](const std::string& key, const std::string& value) {
        const auto values = collect(catalogue(), {.flags = {{key, value}}});
        const std::string text = print_settings(catalogue(), *values);
        const auto begin = text.find("# from flag\n") + 12;
        return text.substr(begin, text.find('\n', begin) - begin);
    };
    EXPECT_EQ(printed("api.headers.sasl.password", "pass"), R"(    "sasl.password": "***")");
    EXPECT_EQ(printed("api.headers.password_file", "/p"), R"(    "password_file": "/p")");
    EXPECT_EQ(printed("api.listen", "postgresql://ann:p@ss@db/x?password=pass&a=b"),
              R"(  listen: "postgresql://ann:***@db/x?password=***&a=b")");
    EXPECT_EQ(printed("api.listen", "host=db password = 'a \\' b' user=ann"),
              R"(  listen: "host=db password = *** user=ann")");
}

TEST(Settings, need_a_restart_unless_the_table_says_otherwise) {
    // Purpose: whoever reloads learns what is still as it was, users' own names included.
    const auto in_force = collect(catalogue(), {.flags = {{"api.headers.old", "1"}}}).value();
    const auto now =
        collect(catalogue(),
                {.flags = {{"api.headers.new", "1"}, {"api.listen", "x"}, {"log.level", "debug"}}})
            .value();
    EXPECT_THAT(changed_settings(in_force, now, taken_on_reload(catalogue())),
                testing::UnorderedElementsAre("api.headers.old", "api.headers.new", "api.listen"));
}

TEST(Settings, stand_in_the_reference) {
    // Purpose: the documentation's table is made from the program's.
    EXPECT_EQ(settings_reference(catalogue()),
              "| `api.listen` | `127.0.0.1:1` | Where. |\n"
              "| `api.members` |  | Who. |\n"
              "| `log.level` | `info` | How much. (a reload takes it) |\n"
              "| `api.headers.NAME` |  | Sent with everything. |\n");
}

} // namespace
} // namespace concordat::daemon
