#include "coordinator/app/configuration.hpp"
#include "coordinator/app/memory_share.hpp"
#include "coordinator/app/settings.hpp"
#include "coordinator/app/tls_settings.hpp"
#include "participant-sdk/base/daemon/processors.hpp"
#include "tests/source_file.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace concordat::app {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

/// A YAML file that lives as long as the test.
class TemporaryFile {
public:
    explicit TemporaryFile(const std::string& content)
        : path_(std::filesystem::temp_directory_path() /
                ("concordat-configuration-" + std::to_string(getpid()) + ".yaml")) {
        std::ofstream(path_) << content;
    }
    ~TemporaryFile() { std::filesystem::remove(path_); }
    TemporaryFile(const TemporaryFile&) = delete;
    TemporaryFile& operator=(const TemporaryFile&) = delete;
    [[nodiscard]] std::string path() const { return path_.string(); }

private:
    std::filesystem::path path_;
};

SettingSources with_data(SettingSources sources = {}) {
    sources.flags.emplace_back("node.data_directory", "data");
    return sources;
}

std::vector<std::string> errors_of(const SettingSources& sources) {
    const auto values = collect(sources);
    if (!values) {
        return values.error();
    }
    const auto resolved = resolve(*values);
    return resolved ? std::vector<std::string>{} : resolved.error();
}

TEST(Configuration, gives_a_small_container_smaller_defaults) {
    // Purpose: payloads fill their share and not the container, which would be killed at each
    // start.
    const auto of_a_node_with = [](std::uint64_t mebibytes, SettingSources sources = {}) {
        const auto values = collect(with_data(std::move(sources)), nullptr, mebibytes << 20);
        return resolve(values.value()).value();
    };
    const auto small = of_a_node_with(192);
    EXPECT_EQ(small.transactions.max_pending_bytes, 24U << 20);
    EXPECT_EQ(small.log.snapshot_after_bytes, 24U << 20);
    EXPECT_EQ(of_a_node_with(32).transactions.max_pending_bytes, 16U << 20);
    EXPECT_EQ(of_a_node_with(1024).transactions.max_pending_bytes, 128U << 20);
    EXPECT_EQ(of_a_node_with(900).log.snapshot_after_bytes, 96U << 20);
    EXPECT_EQ(of_a_node_with(9000).log.snapshot_after_bytes, 96U << 20);
    const auto told = of_a_node_with(192, {.flags = {{"transactions.max_pending_size", "50MiB"}}});
    EXPECT_EQ(told.transactions.max_pending_bytes, 50U << 20);

    EXPECT_EQ(complaint_about_memory(of_a_node_with(1024), 1024U << 20), "");
    EXPECT_THAT(complaint_about_memory(small, 192U << 20), HasSubstr("transactions.remembered"));
}

TEST(Configuration, has_threads_for_http_as_it_has_processors) {
    // Purpose: one thread for HTTP would be the limit of a large machine.
    EXPECT_EQ(io_threads_for(1), 1U);
    EXPECT_EQ(io_threads_for(3), 1U);
    EXPECT_EQ(io_threads_for(4), 2U);
    EXPECT_EQ(io_threads_for(96), 4U);
    const auto threads_of = [](const char* text) {
        const auto configuration =
            resolve(*collect(with_data({.flags = {{"api.io_threads", text}}})));
        return configuration ? std::to_string(configuration->io_threads)
                             : configuration.error().front();
    };
    EXPECT_EQ(threads_of("Auto"), std::to_string(io_threads_for(daemon::usable_processors())));
    EXPECT_EQ(threads_of("7"), "7");
    EXPECT_THAT(threads_of("0"), HasSubstr("neither auto nor a number from 1 to 64"));
}

TEST(Configuration, resolves_defaults_when_only_the_data_directory_is_given) {
    // Purpose: a single node needs nothing but a place for its log.
    const auto values = collect(with_data());
    ASSERT_TRUE(values);
    const auto configuration = resolve(*values);
    ASSERT_TRUE(configuration);
    EXPECT_EQ(configuration->node, core::NodeId{1});
    EXPECT_EQ(configuration->server.port, 8700);
    EXPECT_EQ(configuration->server.body_limit_bytes, 256U << 10);
    EXPECT_EQ(configuration->transactions.default_timeout, std::chrono::seconds{30});
    ASSERT_EQ(configuration->log.members.size(), 1U);
    EXPECT_EQ(configuration->log.members[0].id, core::NodeId{1});
}

TEST(Configuration, takes_the_state_directory_of_the_service_unless_the_file_names_another) {
    // Purpose: the systemd unit gives a directory and never overrides the settings.
    const TemporaryFile file("node:\n  data_directory: /srv/concordat\n");
    SettingSources sources;
    sources.environment = {"STATE_DIRECTORY=/var/lib/concordat:/var/lib/other"};
    EXPECT_EQ(collect(sources)->at("node.data_directory").text, "/var/lib/concordat");
    sources.file = file.path();
    EXPECT_EQ(collect(sources)->at("node.data_directory").text, "/srv/concordat");
}

TEST(Configuration, knows_the_api_server_around_a_pod) {
    // Purpose: a pod needs to be told only which StatefulSet it belongs to.
    SettingSources sources = with_data();
    sources.flags.emplace_back("kubernetes.stateful_set", "shop/nodes");
    EXPECT_EQ(resolve(*collect(sources)).error().front(),
              "kubernetes.api: is required outside of a pod");
    sources.environment = {"KUBERNETES_SERVICE_HOST=fd00::1", "KUBERNETES_SERVICE_PORT=443"};
    const auto configuration = resolve(*collect(sources));
    ASSERT_TRUE(configuration) << configuration.error().front();
    EXPECT_EQ(configuration->kubernetes.api_url, "https://[fd00::1]:443");
    EXPECT_TRUE(configuration->log.is_told_nodes);
}

TEST(Configuration, tells_a_surplus_pod_the_limit) {
    // Purpose: `kubectl scale` takes any number, and the pod's log is the only place to object.
    SettingSources sources = with_data();
    sources.flags.emplace_back("kubernetes.stateful_set", "shop/nodes");
    sources.flags.emplace_back("node.members", "1,127.0.0.1:1,http://a:1;2,127.0.0.1:2,http://a:2");
    sources.flags.emplace_back("node.id", "3");
    EXPECT_EQ(resolve(*collect(sources)).error().front(),
              "node.members: node.id 3 is not among them. This cluster can have at most 2 pods: "
              "scale the StatefulSet to 2 or fewer");
}

TEST(Configuration, ranks_flag_over_environment_over_file_over_default) {
    // Purpose: the documented order of sources, and that each value remembers its source.
    const TemporaryFile file(
        "api:\n  body_limit: 1MiB\n  idle_timeout: 7s\n  header_limit: 4KiB\n");
    SettingSources sources = with_data();
    sources.file = file.path();
    sources.environment = {"CONCORDAT_API__BODY_LIMIT=2MiB", "CONCORDAT_API__IDLE_TIMEOUT=8s"};
    sources.flags.emplace_back("api.body_limit", "3MiB");
    const auto values = collect(sources);
    ASSERT_TRUE(values);
    EXPECT_EQ(values->at("api.body_limit").text, "3MiB");
    EXPECT_EQ(values->at("api.body_limit").source, "flag");
    EXPECT_EQ(values->at("api.idle_timeout").source, "environment");
    EXPECT_EQ(values->at("api.header_limit").source, file.path() + ":4");
    EXPECT_EQ(values->at("api.max_connections").source, "default");
}

TEST(Configuration, names_line_and_nearest_key_when_a_key_is_unknown) {
    // Purpose: a typing error in the file is found with its place and a proposal.
    const TemporaryFile file("api:\n  body_limits: 1MiB\n");
    SettingSources sources = with_data();
    sources.file = file.path();
    EXPECT_THAT(errors_of(sources),
                ElementsAre(testing::AllOf(HasSubstr(":2: unknown setting 'api.body_limits'"),
                                           HasSubstr("'api.body_limit'"))));
}

TEST(Configuration, refuses_unknown_environment_variables_of_its_prefix) {
    // Purpose: a misspelt environment variable must not be ignored silently.
    SettingSources sources = with_data();
    sources.environment = {"CONCORDAT_API__BODYLIMIT=1", "CONCORDAT_SERVER=http://x",
                           "CONCORDAT_RELAY_DATABASE__URL=x", "PATH=/bin"};
    EXPECT_THAT(errors_of(sources), ElementsAre(HasSubstr("CONCORDAT_API__BODYLIMIT")));
}

TEST(Configuration, reads_the_files_that_it_names) {
    // Purpose: whoever checks the settings learns what the start would say.
    const auto with = [](const char* key, const std::string& path) {
        SettingSources sources = with_data();
        sources.flags.emplace_back(key, path);
        return sources;
    };
    const TemporaryFile nobody("# nobody\n");
    EXPECT_THAT(errors_of(with("api.access_file", "/tmp")), ElementsAre(HasSubstr("is a folder")));
    EXPECT_THAT(errors_of(with("api.access_file", nobody.path())),
                ElementsAre(HasSubstr("names no caller")));
    const TemporaryFile script("SECRET='0123456789abcdef'\n");
    const auto taken = resolve(*collect(with("participants.secret_file", script.path())));
    ASSERT_TRUE(taken);
    EXPECT_EQ(taken->participants.group_secret, "SECRET='0123456789abcdef'");
}

TEST(Configuration, reports_all_errors_at_once) {
    // Purpose: an operator mends everything in one go.
    SettingSources sources;
    sources.flags = {{"api.body_limit", "many"}, {"node.id", "0"}, {"log.fsync", "perhaps"}};
    const auto errors = errors_of(sources);
    EXPECT_EQ(errors.size(), 4U); // with the missing data directory
    EXPECT_THAT(errors, Contains(HasSubstr("node.data_directory")));
}

TEST(Configuration, refuses_a_listener_off_loopback_without_tls_unless_insecure) {
    // Purpose: nobody opens an unauthenticated coordinator to a network by accident.
    SettingSources sources = with_data();
    sources.flags.emplace_back("api.listen", "0.0.0.0:8700");
    EXPECT_THAT(errors_of(sources),
                ElementsAre(HasSubstr("there is no TLS"), HasSubstr("no api.access_file")));
    sources.flags.emplace_back("api.insecure", "true");
    EXPECT_TRUE(errors_of(sources).empty());
}

TEST(Configuration, checks_members_against_each_other) {
    // Purpose: double ids and a missing self are refused before a log is written.
    SettingSources sources = with_data();
    sources.flags.emplace_back("node.members", "2,a:1,http://a:2;2,b:1,http://b:2");
    const auto errors = errors_of(sources);
    EXPECT_THAT(errors, Contains(HasSubstr("stands twice")));
    EXPECT_THAT(errors, Contains(HasSubstr("is not among them")));
    EXPECT_THAT(errors, Contains(HasSubstr("log.peer_listen")));
}

TEST(Configuration, reads_members_as_a_list_of_maps_in_yaml) {
    // Purpose: the form that a Helm chart renders.
    const TemporaryFile file("node:\n  id: 2\n  members:\n"
                             "    - {id: 1, peer_address: 'a:1', api_url: 'http://a:2'}\n"
                             "    - {id: 2, peer_address: 'b:1', api_url: 'http://b:2'}\n"
                             "    - {id: 3, peer_address: 'c:1', api_url: 'http://c:2'}\n"
                             "log:\n  peer_listen: 127.0.0.1:0\n");
    SettingSources sources = with_data();
    sources.file = file.path();
    const auto values = collect(sources);
    ASSERT_TRUE(values);
    const auto configuration = resolve(*values);
    ASSERT_TRUE(configuration) << configuration.error()[0];
    ASSERT_EQ(configuration->members.size(), 3U);
    EXPECT_EQ(configuration->members[2].peer_address, "c:1");
    EXPECT_EQ(configuration->members[2].api_url, "http://c:2");
}

TEST(Configuration, sample_and_printed_configuration_are_valid_files) {
    // Purpose: what the program prints can be given back to it without a change of meaning.
    const TemporaryFile file(sample());
    SettingSources sources = with_data();
    sources.file = file.path();
    const auto values = collect(sources);
    ASSERT_TRUE(values) << values.error()[0];
    for (const auto& setting : settings()) {
        if (setting.key != "node.data_directory") {
            EXPECT_EQ(values->at(std::string(setting.key)).text, setting.fallback) << setting.key;
        }
    }
    EXPECT_THAT(print(*values), HasSubstr("# from flag\n  data_directory: \"data\""));
}

TEST(Configuration, names_all_that_a_reload_does_not_take) {
    // Purpose: each row that is not marked as taken needs a restart, and the log says so.
    const auto in_force = collect(with_data()).value();
    SourcedValues now = in_force;
    std::vector<std::string> unmarked;
    for (const Setting& setting : settings()) {
        now.find(setting.key)->second.text += "1";
        if (setting.on_reload == daemon::OnReload::needs_restart) {
            unmarked.emplace_back(setting.key);
        }
    }
    EXPECT_THAT(need_restart(in_force, now, false), testing::UnorderedElementsAreArray(unmarked));
    EXPECT_THAT(need_restart(in_force, now, true), Contains("tls.certificate_file"));
}

TEST(Configuration, keeps_what_a_reload_does_not_take) {
    // Purpose: a running node gets nothing that the log says needs a restart.
    const auto in_force = collect(with_data()).value();
    const auto wanted = resolve(collect(with_data({.flags = {{"api.listen", "127.0.0.1:1"},
                                                             {"api.header_limit", "1KiB"},
                                                             {"api.body_limit", "1KiB"}}}))
                                    .value())
                            .value();
    const Configuration taken = taken_on_reload(wanted, in_force);
    EXPECT_EQ(taken.server.port, 8700);
    EXPECT_EQ(taken.server.header_limit_bytes, 8192U);
    EXPECT_EQ(taken.server.body_limit_bytes, 1024U);
}

TEST(Configuration, takes_no_reload_that_switches_tls) {
    // Purpose: listeners and connections between nodes stay as they were begun.
    const auto with = [](const char* certificate, const char* authorities, std::size_t nodes) {
        Configuration one;
        one.members.resize(nodes);
        one.tls_files = {.certificate_file = certificate, .key_file = "", .ca_file = authorities};
        return one;
    };
    EXPECT_FALSE(switches_tls(with("a", "b", 3), with("c", "d", 3)));
    EXPECT_FALSE(switches_tls(with("", "", 3), with("", "", 3)));
    EXPECT_TRUE(switches_tls(with("", "", 1), with("a", "", 1)));
    EXPECT_TRUE(switches_tls(with("", "", 1), with("", "b", 1)));
    EXPECT_TRUE(switches_tls(with("a", "b", 1), with("", "b", 1)));
    EXPECT_FALSE(switches_tls(with("a", "", 1), with("a", "b", 1)));
    EXPECT_TRUE(switches_tls(with("a", "", 3), with("a", "b", 3)));
}

TEST(Configuration, documented_sample_equals_the_table) {
    // Purpose: docs/reference/concordatd.yaml is what `concordatd --sample-config` prints.
    std::ifstream file(test::source_file("docs/reference/concordatd.yaml"));
    const std::string documented{std::istreambuf_iterator<char>(file), {}};
    EXPECT_EQ(documented, sample());
}

} // namespace
} // namespace concordat::app
