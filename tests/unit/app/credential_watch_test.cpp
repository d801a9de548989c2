#include "coordinator/app/credential_watch.hpp"
#include "participant-sdk/base/transport/secrets.hpp"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace concordat::app {
namespace {

std::string line_of_caller(const std::string& token) {
    return "token viewer " + token + " " + transport::digest_of(token) + "\n";
}

class CredentialFiles : public ::testing::Test {
protected:
    CredentialFiles() {
        std::filesystem::create_directory(folder);
        std::ofstream(callers) << line_of_caller("ann");
        std::ofstream(secret_file) << secret;
    }
    ~CredentialFiles() override { std::filesystem::remove_all(folder); }

    CredentialWatch watch() {
        return {{callers, access, secret_file, secret},
                {[this](const api::AccessTable& next) { access = next; },
                 [this](const std::string& next) { secret = next; }}};
    }
    static void poll(CredentialWatch& files, std::size_t times) {
        for (std::size_t count = 0; count < times; ++count) {
            files.poll();
        }
    }
    [[nodiscard]] bool knows(const std::string& token) const {
        transport::Request request;
        request.headers.add("Authorization", "Bearer " + token);
        return access.identify(request).has_value();
    }

    const std::string folder = ::testing::TempDir() + "credentials-" + std::to_string(::getpid());
    const std::string callers = folder + "/callers";
    const std::string secret_file = folder + "/secret";
    api::AccessTable access = api::AccessTable::parse(line_of_caller("ann"));
    std::string secret = "the first secret of the group";
};

TEST_F(CredentialFiles, a_content_counts_when_two_polls_have_found_it) {
    CredentialWatch files = watch();
    std::ofstream(callers) << line_of_caller("bob");
    std::ofstream(secret_file) << "the second secret";
    files.poll();
    EXPECT_TRUE(knows("ann") && !knows("bob"));
    std::ofstream(callers, std::ios::app) << line_of_caller("eve");
    std::ofstream(secret_file, std::ios::app) << " of the group";
    files.poll();
    EXPECT_EQ(secret, "the first secret of the group");
    files.poll();
    EXPECT_TRUE(!knows("ann") && knows("bob") && knows("eve"));
    EXPECT_EQ(secret, "the second secret of the group");
}

// A node that joins again starts with the settings of its first start.
TEST_F(CredentialFiles, an_earlier_change_counts_at_the_start) {
    std::ofstream(callers) << line_of_caller("bob");
    const CredentialWatch files = watch();
    EXPECT_TRUE(!knows("ann") && knows("bob"));
}

TEST_F(CredentialFiles, a_missing_file_or_a_broken_secret_changes_nothing_and_is_counted) {
    CredentialWatch files = watch();
    std::filesystem::remove(callers);
    std::ofstream(secret_file) << "short";
    poll(files, CredentialWatch::polls_in_doubt - 1);
    EXPECT_EQ(files.refused(), 0U);
    files.poll();
    EXPECT_EQ(files.refused(), 2U);
    EXPECT_TRUE(knows("ann"));
    EXPECT_EQ(secret, "the first secret of the group");
    std::ofstream(callers) << line_of_caller("ann");
    std::ofstream(secret_file) << secret;
    poll(files, CredentialWatch::polls_to_settle);
    EXPECT_EQ(files.refused(), 0U);
}

TEST_F(CredentialFiles, a_typo_in_another_line_does_not_keep_a_revoked_token) {
    CredentialWatch files = watch();
    std::ofstream(callers) << "token veiwer eve 0123\n" << line_of_caller("bob");
    poll(files, CredentialWatch::polls_to_settle);
    EXPECT_TRUE(!knows("ann") && knows("bob"));
    poll(files, CredentialWatch::polls_in_doubt);
    EXPECT_EQ(files.refused(), 1U);
}

TEST_F(CredentialFiles, a_file_without_callers_revokes_all_and_opens_nothing) {
    CredentialWatch files = watch();
    std::ofstream(callers) << "# " << line_of_caller("ann");
    poll(files, CredentialWatch::polls_in_doubt - 1);
    EXPECT_TRUE(knows("ann"));
    files.poll();
    EXPECT_FALSE(knows("ann") || access.identify({}));
    EXPECT_EQ(files.refused(), 1U);
}

TEST_F(CredentialFiles, a_reload_names_other_files_and_a_pipe_is_not_read_again) {
    CredentialWatch files = watch();
    const std::string other = folder + "/other";
    const std::string pipe = folder + "/pipe";
    ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
    files.replace({other, access, pipe, "a secret from a pipe"});
    std::ofstream(other) << line_of_caller("bob");
    poll(files, CredentialWatch::polls_in_doubt);
    EXPECT_TRUE(!knows("ann") && knows("bob"));
    EXPECT_EQ(secret, "a secret from a pipe");
}

} // namespace
} // namespace concordat::app
