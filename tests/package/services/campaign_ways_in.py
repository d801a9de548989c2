"""The ways into the SDK that take too long for scripts/test. The commands are those of the pages."""

import os
import subprocess
import time
from pathlib import Path

import manual
import pytest
import snippets
from stack import SOURCE, build_directory, free_ports

PAGE = SOURCE / "docs/sdk/cpp.md"
COMPILERS = [os.environ["CXX"]] if "CXX" in os.environ else ["g++", "clang++-19"]  # scripts/conda-forge sets it


def shell(script: str, folder: Path, **variables: str) -> str:
    done = subprocess.run(["bash", "-ec", script], cwd=folder, env={**os.environ, **variables}, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3000)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def installed(tmp_path_factory) -> Path:
    prefix = tmp_path_factory.mktemp("prefix")
    subprocess.run(["cmake", "--install", build_directory(), "--component", "sdk", "--prefix", prefix], check=True,
                   stdout=subprocess.DEVNULL)
    return prefix


@pytest.fixture
def service(tmp_path) -> Path:
    """A folder with the two files of the first participant."""
    folder = tmp_path / "service"
    folder.mkdir()
    (folder / "main.cpp").write_text(snippets.of(PAGE)[0], encoding="utf-8")
    (folder / "CMakeLists.txt").write_text(snippets.of(PAGE, "cmake")[0], encoding="utf-8")
    return folder


def commit_a_transaction(service: Path, postgres, cluster, **variables: str) -> None:
    """Builds the service, starts it and submits a transaction."""
    postgres.create_database("inventory")
    (script,) = (script for script in snippets.of(PAGE, "sh") if "txn submit" in script)
    script = (script.replace("postgresql://shop@127.0.0.1:5433/inventory", postgres.url("inventory"))
              .replace("http://127.0.0.1:8700", cluster.urls[0]).replace(":8087", f":{free_ports(1)[0]}"))
    told = shell(f"trap 'kill $!' EXIT\n{script}", service, CONCORDAT_SERVER=cluster.urls[0],
                 PATH=f"{build_directory() / 'bin'}:{os.environ['PATH']}", **variables)
    assert "committed" in told
    assert postgres.execute("inventory", "SELECT quantity FROM stock") == [(1,)]


@pytest.mark.parametrize("compiler", COMPILERS)
def test_an_empty_folder_becomes_a_committed_transaction(compiler, installed, service, postgres, cluster):
    began = time.monotonic()
    commit_a_transaction(service, postgres, cluster, CXX=compiler, CMAKE_PREFIX_PATH=str(installed))
    print(f"{compiler}: {time.monotonic() - began:.0f} s from the two files to the commit")


@pytest.fixture
def clone(tmp_path) -> Path:
    shell(f"sh {SOURCE}/tests/languages/repository {SOURCE}", tmp_path)
    return tmp_path / "repository"


@pytest.mark.timeout(3000)
def test_a_clone_builds_and_installs_the_sdk(clone, service, postgres, cluster, tmp_path):
    [install] = manual.blocks("docs/sdk/cpp.md", "sh", "Install")
    printed = shell(install.replace("$HOME", str(tmp_path)) + "printenv CMAKE_PREFIX_PATH", clone)
    commit_a_transaction(service, postgres, cluster, CMAKE_PREFIX_PATH=printed.splitlines()[-1])


@pytest.mark.timeout(3000)
def test_a_clone_builds_what_the_tutorials_need(clone):
    [build] = manual.blocks("docs/start.md", "sh", "Build")
    printed = shell(f"{build}command -v concordatd concordat concordat-relay order-service inventory-service", clone)
    assert [Path(line).is_relative_to(clone) for line in printed.splitlines()[-5:]] == [True] * 5
    [build] = manual.blocks("docs/sdk/tutorial.md", "sh", "Build")
    imports = "import concordat_sdk, flask, psycopg_pool, sqlalchemy"
    printed = shell(f"{build}python -c '{imports}'\ncommand -v concordatd concordat python", clone)
    assert [Path(line).is_relative_to(clone) for line in printed.splitlines()[-3:]] == [True] * 3


def with_conan(tmp_path: Path) -> tuple[dict[str, str], str]:
    """The variables for a Conan that has the recipe and no remote, and the commands that build a service."""
    export, build = (script for script in snippets.of(PAGE, "sh") if script.startswith("conan"))
    variables = {"CONAN_HOME": str(tmp_path / "conan"), "PATH": f"{SOURCE / 'build/tools/conan/bin'}:{os.environ['PATH']}"}
    shell(f"conan remote remove '*'\n{export}", SOURCE, **variables)
    return variables, build


@pytest.mark.timeout(3000)
def test_conan_builds_the_sdk_for_a_service(service, postgres, cluster, tmp_path):
    variables, build = with_conan(tmp_path)
    (service / "conanfile.txt").write_text(snippets.of(PAGE, "ini")[0], encoding="utf-8")
    shell(build, service, **variables)
    assert f"concordat_DIR:PATH={variables['CONAN_HOME']}" in (service / "build/CMakeCache.txt").read_text(encoding="utf-8")
    assert not list(Path(variables["CONAN_HOME"]).rglob("libconcordat_inbox.a")), "only the named components are built"
    commit_a_transaction(service, postgres, cluster)


@pytest.mark.parametrize(("mistake", "message"), [
    ("--settings compiler.cppstd=20", "required C++ standard (23)"),
    ("--settings compiler.libcxx=libstdc++", "needs compiler.libcxx=libstdc++11"),
    ("--options 'concordat/*:components=,'", "'components' is empty"),
    ("--options 'concordat/*:components=client,postgress'", "no part 'postgress'"),
])
def test_conan_names_a_wrong_setting(mistake, message, tmp_path):
    variables, _ = with_conan(tmp_path)
    told = shell(f"! conan install --requires 'concordat/[*]' --build missing --settings compiler.cppstd=23 {mistake}", tmp_path, **variables)
    assert message in told


@pytest.mark.parametrize("boost", os.environ.get("CONCORDAT_BOOSTS", "/usr/include").split())
def test_asio_works_with_the_boost_of_a_service(boost, installed, tmp_path):
    """The unit tests of asio.hpp, with these headers and the installed libraries."""
    assert Path(boost, "boost/version.hpp").is_file()
    told = shell(f"g++ -std=c++23 -I{boost} -I{SOURCE} {SOURCE}/tests/unit/client/asio_test.cpp "
                 "$(pkg-config --cflags --libs concordat-client gtest_main) -o test\n./test", tmp_path,
                 PKG_CONFIG_PATH=str(installed / "lib/pkgconfig"))
    print(boost, told.splitlines()[-1])
    assert "[       OK ] AsyncSubmit.resumes_a_coroutine" in told
