// Which version of a file in participants.headers_directory the calls use.

#include "coordinator/calls/plain/secret_watch.hpp"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>

namespace concordat::calls::plain {
namespace {

class PlainSecrets : public testing::Test {
protected:
    using Occasion = SecretsInUse::Occasion;

    void SetUp() override {
        std::string name = std::filesystem::temp_directory_path() / "headers-XXXXXX";
        ASSERT_NE(mkdtemp(name.data()), nullptr);
        folder_ = name;
        write("cards", "Id: 7\nKey: one\n");
        take(Occasion::order);
    }
    void TearDown() override { std::filesystem::remove_all(folder_); }

    void write(const std::string& name, const std::string& headers) const {
        std::ofstream(folder_ / name) << "https://pay.example\n" << headers;
    }
    /// One second passes before each reading.
    void take(Occasion occasion = Occasion::poll, int times = 1) {
        for (; times > 0; --times) {
            now_ += std::chrono::seconds{1};
            for (auto& problem : secrets_.take(read_secret_headers(folder_), occasion, now_)) {
                reported_.push_back(std::move(problem));
            }
        }
    }
    /// The values that a call gets.
    [[nodiscard]] std::string sent(const std::string& participant = "cards") const {
        const auto secret = secrets_.of(participant);
        if (!secret) {
            return "no call";
        }
        std::string values;
        for (const auto& header : secret->headers) {
            values += header.second;
        }
        return values;
    }

    std::filesystem::path folder_;
    SecretsInUse secrets_;
    SecretsInUse::Time now_;
    std::vector<std::string> reported_;
};

TEST_F(PlainSecrets, no_part_of_a_half_written_file_is_used) {
    const std::string whole = "https://pay.example\nId: 8\nKey: two\n";
    for (std::size_t size = 0; size < whole.size(); ++size) {
        std::ofstream(folder_ / "cards") << whole.substr(0, size);
        take();
        EXPECT_EQ(sent(), "7one") << size;
    }
    std::ofstream(folder_ / "cards") << whole;
    take();
    EXPECT_EQ(sent(), "8two");
}

TEST_F(PlainSecrets, a_doubtful_file_counts_when_it_stays_as_it_is) {
    write("cards", "Other: two");
    write("rooms", "Key: new\n");
    take(Occasion::rejection, 2);
    EXPECT_EQ(sent() + ", " + sent("rooms"), "7one, no call");
    take();
    EXPECT_EQ(sent() + ", " + sent("rooms"), "two, new");
    write("cards", "Other: three");
    take(Occasion::rejection);
    EXPECT_EQ(sent(), "three");
    EXPECT_TRUE(reported_.empty());
}

TEST_F(PlainSecrets, a_file_that_is_gone_stays_in_use_until_a_reload) {
    std::filesystem::rename(folder_ / "cards", folder_ / "cards.old");
    take(Occasion::poll, 5);
    std::filesystem::remove_all(folder_);
    take(Occasion::rejection, 5);
    EXPECT_EQ(sent(), "7one");
    EXPECT_EQ(reported_.size(), 3U); // the name, the file, the directory
    std::filesystem::create_directory(folder_);
    take(Occasion::order);
    EXPECT_EQ(sent(), "");
}

TEST_F(PlainSecrets, a_wrong_file_concerns_only_its_participant_and_is_reported_once) {
    write("cards", "Id: 7\nKey: Bearer \n");
    write("cards.tmp", "Key: stray\n");
    write("Rooms.txt", "Key: stray\n");
    write("mail", "Key: right\n");
    ASSERT_EQ(mkfifo((folder_ / "pipe").c_str(), 0600), 0);
    take(Occasion::order);
    take(Occasion::poll, 5);
    EXPECT_EQ(sent() + ", " + sent("rooms") + ", " + sent("mail"), "7one, no call, right");
    EXPECT_EQ(reported_.size(), 4U);
    std::filesystem::remove(folder_ / "Rooms.txt");
    take();
    EXPECT_EQ(sent("rooms"), "");
}

TEST_F(PlainSecrets, the_watch_reads_the_files_before_it_calls_back) {
    std::promise<std::string> seen;
    SecretWatch watch(read_secret_headers(folder_).value(), {});
    write("cards", "Id: 7\nKey: two");
    watch.read_again([&] { seen.set_value(watch.of("cards").value().headers.back().second); });
    EXPECT_EQ(seen.get_future().get(), "two");
}

} // namespace
} // namespace concordat::calls::plain
