"""When scripts/demo chooses conda-forge, and what it installs. The campaign "portable" uses the real packages."""

import shutil

import pytest
from test_container import Mac

CONDA = """#!/bin/sh
echo "$@" >>"$STATE/installed"
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin"
printf '#!/bin/sh\\necho story "$@"' >"$2/bin/python"
chmod +x "$2/bin/python"
"""


class Linux(Mac):
    """A user's system other than Debian. Its conda only records its calls."""

    def __init__(self, folder):
        super().__init__(folder)
        for tool in ("chmod", "env", "flock", "grep", "paste", "sha256sum", "sort", "touch"):
            (self.bin / tool).symlink_to(shutil.which(tool))
        (self.bin / "id").unlink()
        self.program("id", "#!/bin/sh\necho 1000\n")
        self.program("uname", "#!/bin/sh\necho Linux\n")
        self.program("conda", CONDA)
        self.add("environment.sh", f"PATH='{self.bin}'")
        self.add("system.sh", "is_supported_debian() { false; }")

    def add(self, part, line):
        with (self.clone / "scripts/install" / part).open("a") as file:
            print(line, file=file)

    def installed(self):
        return (self.state / "installed").read_text().split()

    def plays_on_conda(self, *arguments, **variables):
        return "story.py --conda" in self.run("demo", *arguments, **variables)[1]


@pytest.fixture
def linux(tmp_path):
    return Linux(tmp_path)


def test_the_packages_are_installed_once(linux):
    assert linux.plays_on_conda() and linux.plays_on_conda()
    assert linux.installed().count("clangxx") == 1


def test_a_conda_that_is_a_function_of_the_shell_is_found(linux):
    program = (linux.bin / "conda").rename(linux.state / "conda")
    assert not linux.plays_on_conda()
    assert linux.plays_on_conda(CONDA_EXE=str(program))


def test_an_engine_that_answers_comes_first(linux):
    linux.install("docker")
    assert not linux.plays_on_conda() and len(linux.calls("run")) == 1
    assert linux.plays_on_conda("--conda")
    linux.breaks("docker", "ps")
    assert linux.plays_on_conda()
    assert not linux.plays_on_conda(CONCORDAT_ENGINE="docker")


def test_ready_programs_get_no_compiler(linux):
    linux.install("docker")
    linux.program("order-service", "")
    assert linux.plays_on_conda("--programs", str(linux.bin.parent))
    assert "postgresql" in linux.installed() and "clangxx" not in linux.installed()


@pytest.mark.parametrize(
    ("missing", "sudo", "takes_conda"),
    [
        ("maven", None, True),
        ("maven", "echo Sorry, user ada may not run sudo >&2; exit 1", True),
        ("maven", "echo sudo: a password is required >&2; exit 1", False),
        ("maven", "exit 0", False),
        ("", None, False),
    ],
)
def test_debians_packages_come_first(linux, missing, sudo, takes_conda):
    linux.add("system.sh", "is_supported_debian() { true; }")
    linux.add("debian.sh", f"missing_packages() {{ echo {missing}; }}; install_debian_packages() {{ fail by apt; }}")
    if sudo:
        linux.program("sudo", f"#!/bin/sh\n{sudo}\n")
    assert ("story.py --conda" if takes_conda else "by apt") in linux.run("demo")[1]


def test_a_kept_demo_is_stopped_where_it_runs(linux):
    assert linux.run("demo", "--stop") == (0, "nothing is running\n")
    linux.install("docker")
    (linux.clone / "build").mkdir()
    (linux.clone / "build/demo-kept.json").write_text('{"conda": true}')
    assert "story.py --stop" in linux.run("demo", "--stop")[1]
