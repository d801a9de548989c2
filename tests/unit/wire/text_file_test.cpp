#include "participant-sdk/base/wire/text_file.hpp"
#include "participant-sdk/base/wire/token_source.hpp"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace concordat::wire {
namespace {

constexpr const char* plain = "one: ü€😀\ntwo\n";

class TextFile : public ::testing::Test {
protected:
    TextFile() { std::filesystem::create_directory(folder); }
    ~TextFile() override { std::filesystem::remove_all(folder); }
    std::string with(const std::string& content) const {
        std::ofstream(path, std::ios::binary) << content;
        return path;
    }
    const std::string folder = ::testing::TempDir() + "text." + std::to_string(getpid());
    const std::string path = folder + "/file";
};

TEST_F(TextFile, is_the_same_however_it_was_saved) {
    // Purpose: a byte order mark, and the line ends of three systems.
    for (const std::string& saved :
         {std::string(plain), std::string("\xEF\xBB\xBF") + plain,
          std::string("one: ü€😀\r\ntwo\r\n"), std::string("one: ü€😀\rtwo\r")}) {
        EXPECT_EQ(read_text_file(with(saved)), plain);
    }
}

TEST_F(TextFile, is_refused_with_the_cause) {
    // Purpose: nothing is guessed, and nobody is told that JSON or a secret is wrong instead.
    EXPECT_EQ(read_text_file(folder).error(), folder + " is a folder, not a file");
    EXPECT_EQ(read_text_file(path + "2").error(),
              path + "2 cannot be read: No such file or directory");
    EXPECT_EQ(read_text_file(with("a\nM\xFCller\n")).error(),
              path + " is not UTF-8 in line 2: save it as UTF-8");
    EXPECT_EQ(read_text_file(with(std::string("\xFF\xFEt\0w\0o\0", 8))).error(),
              path +
                  " is binary (DER or PKCS#12, for instance) or UTF-16: save it as text in UTF-8");
    EXPECT_EQ(read_text_file(with("12345"), OtherBytes::refused, 4).error(),
              path + " is larger than 4 bytes");
}

TEST_F(TextFile, holds_a_password_in_its_first_line) {
    // Purpose: blanks and bytes of older encodings belong to it.
    EXPECT_EQ(read_first_line(with("\xEF\xBB\xBF m\xFCll \r\nmore")), " m\xFCll ");
    EXPECT_EQ(read_first_line(with("")).error(), path + " is empty");
    EXPECT_EQ(read_first_word(with("\xEF\xBB\xBF\r\n token \r\n")), "token");
    EXPECT_EQ(read_first_word(with(" \n")).error(), path + " is empty");
}

TEST_F(TextFile, a_token_follows_its_file_and_outlasts_an_empty_one) {
    const TokenSource token("", with("first\n"));
    const auto start = TokenSource::Clock::now();
    EXPECT_EQ(token.authorization(start), "Bearer first");
    static_cast<void>(with("second"));
    EXPECT_EQ(token.authorization(start), "Bearer first");
    EXPECT_EQ(token.authorization(start + std::chrono::seconds{1}), "Bearer second");
    static_cast<void>(with(""));
    EXPECT_EQ(token.authorization(start + std::chrono::seconds{2}), "Bearer second");
    EXPECT_EQ(TokenSource("", "").authorization(), "");
}

} // namespace
} // namespace concordat::wire
