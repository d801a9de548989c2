// Files as people have them are taken; what cannot serve is told with its name and its cause.
#include "participant-sdk/base/transport/passing_trouble.hpp"
#include "tests/unit/transport/tls_fixture.hpp"

#include <algorithm>
#include <array>
#include <string_view>

namespace concordat::transport::test {

namespace {

class TlsFilesTest : public testing::Test {
protected:
    std::string problem(const TlsFiles& files) {
        const auto context = TlsContext::load(files);
        return context ? std::string{} : context.error();
    }
    void expect_problem(const TlsFiles& files, const std::string& file, const std::string& cause) {
        const std::string found = problem(files);
        EXPECT_TRUE(found.starts_with(file + " ")) << found;
        EXPECT_NE(found.find(cause), std::string::npos) << found << "\nlacks: " << cause;
        const bool passes = std::ranges::any_of(
            std::to_array<std::string_view>({"has expired", "is not valid before",
                                             "does not belong", "No such file", "is empty",
                                             "cut off"}),
            [&](std::string_view passing) { return cause.starts_with(passing); });
        EXPECT_EQ(passes_by_itself(found), passes) << found;
    }

    Certificates certificates_;
    const cli::Credentials own_ =
        cli::make_certificate(certificates_.authority, {"localhost", "127.0.0.1"}, valid);
    const std::string certificate_ = certificates_.write("own.pem", own_.certificate);
    const std::string key_ = certificates_.write("own.key", own_.key);
};

std::string with_crlf(const std::string& text) {
    std::string out;
    for (const char c : text) {
        out += c == '\n' ? std::string("\r\n") : std::string(1, c);
    }
    return out;
}

TEST_F(TlsFilesTest, takes_files_as_people_save_them) {
    const std::string authority = certificates_.authority.certificate;
    EXPECT_EQ(problem({certificate_, key_, ""}), "");
    const std::string dressed = "\xEF\xBB\xBF" + with_crlf(own_.certificate) + "\r\n\r\n";
    EXPECT_EQ(problem({certificates_.write("crlf", dressed),
                       certificates_.write("crlf.key", "\xEF\xBB\xBF" + with_crlf(own_.key)), ""}),
              "");
    const std::string reversed =
        "subject=authority\n" + authority + "subject=own\n" + own_.certificate;
    EXPECT_EQ(problem({certificates_.write("reversed", reversed), key_, ""}), "");
    EXPECT_EQ(
        problem({certificates_.write("all", own_.key + own_.certificate + authority), "", ""}), "");
    std::string unended = own_.certificate;
    unended.pop_back();
    EXPECT_EQ(problem({certificates_.write("unended", unended), key_, ""}), "");
    expect_problem({certificates_.write("joined", unended + authority), key_, ""},
                   certificates_.path("joined"), "is damaged: bad end line. Each -----BEGIN");
}

TEST_F(TlsFilesTest, names_the_file_and_the_cause) {
    const auto write = [&](const std::string& text) { return certificates_.write("bad", text); };
    const std::string bad = certificates_.path("bad");
    expect_problem({bad, key_, ""}, bad, "No such file");
    expect_problem({certificate_, bad, ""}, bad, "No such file");
    expect_problem({certificate_, key_, bad}, bad, "No such file");
    const std::string folder = std::filesystem::path(bad).parent_path();
    expect_problem({folder, key_, ""}, folder, "is a folder");
    expect_problem({write("\n \r\n"), key_, ""}, bad, "is empty");
    expect_problem({write("hello"), key_, ""}, bad, "is not PEM");
    expect_problem({write(std::string("\x30\x82\x00\x01", 4)), key_, ""}, bad, "binary");
    expect_problem({write(own_.certificate.substr(0, 300)), key_, ""}, bad, "cut off");
    std::string damaged = own_.certificate;
    damaged.replace(100, 4, "!!!!");
    expect_problem({write(damaged), key_, ""}, bad, "is damaged");
    expect_problem({write(own_.certificate), "", ""}, bad, "no private key");
    expect_problem({"", key_, ""}, key_, "without a certificate");
    expect_problem({key_, certificate_, ""}, key_, "exchanged");
    expect_problem({certificate_, certificate_, ""}, certificate_, "exchanged");
    expect_problem({certificate_, key_, key_}, key_, "exchanged");
}

TEST_F(TlsFilesTest, tells_pairs_that_do_not_fit_and_times_that_are_not_now) {
    using std::chrono::hours;
    const auto other = cli::make_certificate(certificates_.authority, {"localhost"}, valid);
    const std::string key = certificates_.write("other.key", other.key);
    expect_problem({certificate_, key, ""}, key,
                   "does not belong to the certificate in " + certificate_);

    const auto dated = [&](const std::string& name, cli::Validity validity) {
        const auto made = cli::make_certificate(certificates_.authority, {"localhost"}, validity);
        return certificates_.write(name, made.certificate + made.key);
    };
    const std::string old = dated("old", {-hours{48}, -hours{1}});
    expect_problem({old, "", ""}, old, "has expired on 20");
    const std::string early = dated("early", {hours{1}, hours{48}});
    expect_problem({early, "", ""}, early, "is not valid before 20");
}

TEST_F(TlsFilesTest, knows_when_the_certificate_expires) {
    const auto context = Certificates::load({certificate_, key_, ""});
    ASSERT_TRUE(context->expiry().has_value());
    const auto left = *context->expiry() - TlsContext::Clock::now();
    EXPECT_GT(left, std::chrono::hours{47});
    EXPECT_LE(left, std::chrono::hours{48});
    EXPECT_FALSE(TlsContext::of_system()->expiry().has_value());
}

// A new certificate of an authority that ends is worth nothing after its end.
TEST_F(TlsFilesTest, knows_when_the_authority_expires_that_signed_the_certificate) {
    const auto ending_in = [this](std::chrono::hours time) {
        const auto authority = cli::make_authority("ending", {-std::chrono::hours{1}, time});
        const auto made = cli::make_certificate(authority, {"localhost"}, valid);
        const std::string other = certificates_.authority.certificate; // signed nothing here
        return Certificates::load({certificates_.write("ending.pem", made.certificate),
                                   certificates_.write("ending.key", made.key),
                                   certificates_.write("two.pem", other + authority.certificate)})
                   ->authority_expiry()
                   .value() -
               TlsContext::Clock::now();
    };
    EXPECT_LE(ending_in(std::chrono::hours{5}), std::chrono::hours{5});
    EXPECT_GT(ending_in(std::chrono::hours{5}), std::chrono::hours{4});
    EXPECT_GT(ending_in(std::chrono::hours{900}), std::chrono::hours{899});
    EXPECT_FALSE(Certificates::load({certificate_, key_, ""})->authority_expiry().has_value());
}

// Whoever renews certificates replaces one file after the other, or the folder's link.
TEST_F(TlsFilesTest, takes_changed_files_when_they_fit) {
    const auto context = Certificates::load({certificate_, key_, ""});
    const auto before = context->expiry();
    const cli::Validity longer{-std::chrono::hours{1}, std::chrono::hours{96}};
    const auto renewed = cli::make_certificate(certificates_.authority, {"localhost"}, longer);
    certificates_.write("own.pem", renewed.certificate);
    context->refresh();
    EXPECT_EQ(context->expiry(), before);
    EXPECT_NE(context->problem().find("own.key does not belong to"), std::string::npos);
    certificates_.write("own.key", renewed.key);
    context->refresh();
    EXPECT_GT(context->expiry(), before);
    EXPECT_EQ(context->problem(), "");

    std::filesystem::remove(key_);
    context->refresh();
    EXPECT_NE(context->problem().find("No such file"), std::string::npos);
    EXPECT_TRUE(context->has_certificate());
}

} // namespace

} // namespace concordat::transport::test
