"""The SDK that was built with Debian's Boost and fmt, in one program with newer ones of conda-forge."""

import os
import subprocess

import pytest

APPLICATION = """
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/version.hpp>
#include <fmt/format.h>
static_assert(BOOST_VERSION >= 108900 && FMT_VERSION >= 120000);
void work_of_application() {
    boost::asio::thread_pool pool(2);
    boost::asio::post(pool, [] { fmt::print("{:.1f}\\n", 1.5); });
    pool.join();
}
"""
# The name of the host makes the SDK's Asio start a thread.
MAIN = """
#include <concordat/dev_node.hpp>
#include <concordat/service.hpp>
void work_of_application();
int main(int argc, char** argv) {
    auto node = concordat::testing::DevNode::start().value();
    const std::string url = node->url();
    concordat::Client client({.coordinators = {"http://localhost" + url.substr(url.rfind(':'))}});
    client.begin({}).value();
    work_of_application();
    return concordat::Service({.name = "inventory"}).run(argc, argv);
}
"""


# Boost 1.90 has a thread function of the same name as Debian's, but with other behaviour.
@pytest.mark.parametrize("boost", ["libboost-headers=1.90", "libboost-headers"])
def test_the_sdk_lives_beside_newer_boost_and_fmt_in_either_link_order(boost, installed, tmp_path, monkeypatch):
    def run(*command):
        return subprocess.check_output(command, cwd=tmp_path, text=True).strip()

    monkeypatch.setenv("PKG_CONFIG_PATH", str(installed / "lib/pkgconfig"))
    monkeypatch.setenv("PATH", f"{os.environ['CONCORDAT_BUILD_DIR']}/bin", prepend=":")
    newest = tmp_path / "environment"
    run("micromamba", "create", "-qy", "-p", newest, "--override-channels", "-c", "conda-forge", boost, "fmt")
    (tmp_path / "application.cpp").write_text(APPLICATION)
    (tmp_path / "main.cpp").write_text(MAIN)
    run("g++", "-c", "-std=c++20", "-DFMT_HEADER_ONLY", f"-I{newest}/include", "application.cpp")
    run("g++", "-c", "-std=c++23", f"-I{installed}/include", "main.cpp")
    sdk = [flag for flag in run("pkg-config", "--libs", "concordat-service").split() if flag != "-lfmt"]
    for order in (["application.o", *sdk], [*sdk, "application.o"]):
        run("g++", "main.o", *order, "-o", "service")
        told = run("./service", "--help")
        assert "1.5\n" in told
        assert "--database" in told
