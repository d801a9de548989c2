"""scripts/demo and scripts/test on another system, with engines that only record their calls.

CONCORDAT_BASH names the bash to test with, such as the 3.2 of macOS.
"""

import json
import os
import pty
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from needs import SOURCE

TOOLS = ("cat", "cksum", "cut", "dirname", "git", "id", "mkdir", "rm", "sed", "tail")
# A job in the background ignores SIGINT, and one under nohup ignores SIGHUP.
WITH_DEFAULT_SIGNALS = ("/usr/bin/env", "--default-signal")
ENTER = "/concordat/.devcontainer/enter"
ENGINE = """
import json, os, signal, sys
from pathlib import Path

name, verb = Path(sys.argv[0]).name, sys.argv[1]
state = Path(os.environ["STATE"])
with (state / "calls").open("a") as calls:
    print(json.dumps([name, *sys.argv[1:]]), file=calls)
if (state / f"{name}-{verb}-fails").exists():
    print((state / f"{name}-{verb}-fails").read_text(), file=sys.stderr)
    sys.exit(3)
if verb == "build":
    (state / "image").write_text(sys.argv[sys.argv.index("--label") + 1].partition("=")[2])
elif verb in ("image", "container"):
    print((state / verb).read_text())
elif verb == "run" and "--detach" in sys.argv:
    (state / "container").write_text("true")
elif verb == "rm":
    (state / "container").unlink()
elif verb == "port":
    print("127.0.0.1:40123")
elif verb == "exec" and (state / "hangs").exists():
    print("playing", flush=True)
    signal.pause()
"""


class Mac:
    """A copy of the scripts, and a PATH without the machine's own engines."""

    def __init__(self, folder: Path) -> None:
        self.clone, self.bin, self.state = folder / "my clones, new" / "concordat", folder / "bin", folder / "state"
        for part in ("scripts", ".devcontainer"):
            shutil.copytree(SOURCE / part, self.clone / part)
        (self.clone / "tests/languages/go").mkdir(parents=True)
        (self.clone / "tests/languages/go/language.json").touch()
        self.bin.mkdir()
        self.state.mkdir()
        for tool in TOOLS:
            (self.bin / tool).symlink_to(shutil.which(tool))
        (self.bin / "bash").symlink_to(os.environ.get("CONCORDAT_BASH") or shutil.which("bash"))
        self.program("uname", "#!/bin/sh\necho Darwin\n")

    def program(self, name: str, text: str) -> None:
        (self.bin / name).write_text(text)
        (self.bin / name).chmod(0o755)

    def install(self, *engines: str) -> None:
        for engine in engines:
            self.program(engine, f"#!{sys.executable} -IS\n{ENGINE}")

    def breaks(self, engine: str, verb: str, complaint: str = "") -> None:
        (self.state / f"{engine}-{verb}-fails").write_text(complaint)

    def start(self, script: str, *arguments: str, terminal: int | None = None, **variables: str) -> subprocess.Popen:
        return subprocess.Popen(
            [*WITH_DEFAULT_SIGNALS, self.clone / "scripts" / script, *arguments],
            env={"PATH": str(self.bin), "STATE": str(self.state), **variables},
            stdin=terminal or subprocess.DEVNULL,
            stdout=terminal or subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def run(self, script: str, *arguments: str, **options) -> tuple[int, str]:
        with self.start(script, *arguments, **options) as process:
            output, errors = process.communicate(timeout=120)
        return process.returncode, (output or "") + errors

    def calls(self, verb: str) -> list[list[str]]:
        file = self.state / "calls"
        calls = map(json.loads, file.read_text().splitlines()) if file.exists() else ()
        return [call for call in calls if call[1] == verb]

    def has_container(self) -> bool:
        return (self.state / "container").exists()


@pytest.fixture
def mac(tmp_path) -> Mac:
    return Mac(tmp_path)


def values(call: list[str], option: str) -> list[str]:
    return [call[index + 1] for index, word in enumerate(call) if word == option]


@pytest.mark.parametrize(
    ("release", "is_supported"),
    [
        ('ID=debian\nVERSION_ID="12"', True),
        ('ID=debian\nVERSION_ID="13"', True),
        ('ID=debian\nVERSION_ID="11"', False),
        ("ID=debian", False),
        ('ID=ubuntu\nID_LIKE=debian\nVERSION_ID="24.04"', False),
        ("ID=fedora\nVERSION_ID=13", False),
    ],
)
def test_only_debian_12_and_13_need_no_container(mac, release, is_supported):
    (mac.state / "os-release").write_text(release)
    script = 'set -eu; source "$0"; is_supported_debian "$1"'
    command = [mac.bin / "bash", "-c", script, SOURCE / "scripts/install/system.sh", mac.state / "os-release"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode == 0, done.stderr) == (is_supported, "")


@pytest.mark.parametrize("script", ["demo", "test"])
def test_without_an_engine_one_sentence_names_the_ways_out(mac, script):
    code, said = mac.run(script)
    assert code == 1 and said.count("\n") == 1
    assert "install Docker or Podman" in said and "docs/operating/install.md" in said
    assert not (mac.clone / "build").exists()


@pytest.mark.parametrize(
    ("engine", "complaint", "remedy"),
    [
        ("docker", "Cannot connect to the daemon", "start Docker Desktop"),
        ("docker", "permission denied while trying to connect", "join the group docker"),
        ("podman", "Cannot connect\nunable to connect to the socket", "podman machine start"),
    ],
)
def test_an_engine_that_does_not_answer_is_explained(mac, engine, complaint, remedy):
    mac.install(engine)
    mac.breaks(engine, "ps", complaint)
    code, said = mac.run("demo")
    assert code == 1 and said.count("\n") == 1
    assert complaint.splitlines()[-1] in said and remedy in said


def test_podman_is_taken_if_docker_does_not_answer(mac):
    mac.install("docker", "podman")
    mac.breaks("docker", "ps")
    assert mac.run("demo")[0] == 0
    assert [call[0] for call in mac.calls("run")] == ["podman"]


def test_a_variable_chooses_the_engine(mac):
    mac.install("docker")
    assert "must be docker, podman or none" in mac.run("test", CONCORDAT_ENGINE="lxc")[1]
    assert "podman, which is not on the PATH" in mac.run("test", CONCORDAT_ENGINE="podman")[1]
    mac.program("uname", "#!/bin/sh\necho Linux\n")
    mac.install("podman")
    assert mac.run("test", CONCORDAT_ENGINE="podman")[0] == 0
    assert [call[0] for call in mac.calls("run")] == ["podman"]


def test_help_and_wrong_arguments_need_no_engine(mac):
    assert [mac.run(script, "--help")[0] for script in ("demo", "test", "container")] == [0, 0, 0]
    assert [mac.run(script, "--kep")[0] for script in ("demo", "container")] == [2, 2]


def test_arguments_variables_and_exit_code_pass_through(mac):
    mac.install("docker")
    mac.breaks("docker", "run")
    assert mac.run("test", "--since", "a b", CONCORDAT_SEED="7", CONCORDAT_ENGINE="docker")[0] == 3
    (call,) = mac.calls("run")
    assert call[-5:] == ["concordat-development:all", ENTER, "scripts/test", "--since", "a b"]
    assert values(call, "--env") == ["CI", "NO_COLOR", "CONCORDAT_SEED"]
    assert values(call, "--volume")[:2] == [f"{mac.clone}:/concordat", f"{mac.clone}/build/container:/concordat/build"]
    assert (mac.clone / "build/container").is_dir()


def test_the_demo_takes_the_small_image_unless_it_needs_another_language(mac):
    mac.install("docker")
    mac.run("demo")
    mac.run("demo", "--inventory", "go")
    small, large = mac.calls("run")
    assert small[-3:] == ["concordat-development:small", ENTER, "scripts/demo"]
    assert large[-5:] == ["concordat-development:all", ENTER, "scripts/demo", "--inventory", "go"]


def test_a_terminal_is_asked_for_only_if_there_is_one(mac):
    mac.install("docker")
    mac.run("test")
    screen, terminal = pty.openpty()
    mac.run("test", terminal=terminal)
    os.close(terminal)
    os.close(screen)
    assert ["--tty" in call for call in mac.calls("run")] == [False, True]


def test_the_image_is_built_again_only_when_its_sources_change(mac):
    mac.install("docker")
    mac.run("test")
    mac.run("test")
    assert len(mac.calls("build")) == 1
    with (mac.clone / "scripts/setup").open("a") as setup:
        setup.write("# another package\n")
    mac.breaks("docker", "build")
    code, said = mac.run("test")
    assert code == 1 and "could not build the image" in said
    assert len(mac.calls("run")) == 2


def test_the_history_of_a_worktree_is_mounted(mac, tmp_path):
    mac.install("docker")
    subprocess.run(["git", "init", "--quiet", "--separate-git-dir", tmp_path / "history", mac.clone], check=True)
    mac.run("test")
    assert f"{tmp_path}/history:{tmp_path}/history" in values(mac.calls("run")[0], "--volume")


def test_a_kept_demo_has_a_port_on_loopback_and_a_shell_until_it_is_stopped(mac):
    mac.install("docker")
    assert mac.run("demo", "--keep")[0] == 0
    assert mac.run("container")[0] == 0
    (started,), (demo, shell) = mac.calls("run"), mac.calls("exec")
    assert values(started, "--publish") == ["127.0.0.1::8700"]
    assert "CONTAINER_PUBLISHED_ADDRESS=127.0.0.1:40123" in demo and demo[-2:] == ["scripts/demo", "--keep"]
    assert shell[-3:] == [*values(started, "--name"), ENTER, "bash"]
    assert mac.run("demo", "--stop") == (0, "stopped\n")
    assert mac.run("demo", "--stop") == (0, "nothing is running\n")


def test_a_shell_publishes_the_console_on_loopback_if_the_port_is_free(mac):
    mac.install("docker")
    assert mac.run("container")[0] == 0
    shell = mac.calls("run")[-1]
    assert values(shell, "--publish") == ["127.0.0.1:8700:18700"] and "CONTAINER_CONSOLE_PORT=18700" in shell
    mac.breaks("docker", "run", "port is already allocated")
    assert "cannot publish port 8700" in mac.run("container")[1]
    shell = mac.calls("run")[-1]
    assert shell[-1] == "bash" and "--publish" not in shell


def test_a_demo_that_fails_is_not_kept(mac):
    mac.install("docker")
    mac.breaks("docker", "exec")
    assert mac.run("demo", "--keep")[0] == 3
    assert mac.calls("run") and not mac.has_container()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_demo_that_is_interrupted_is_not_kept(mac, number):
    mac.install("docker")
    (mac.state / "hangs").touch()
    with mac.start("demo", "--keep") as demo:
        assert demo.stdout.readline() == "playing\n" and mac.has_container()
        os.killpg(demo.pid, number)
        demo.communicate(timeout=120)
    assert demo.returncode != 0 and not mac.has_container()


def test_the_editors_container_is_that_of_the_tests(mac):
    mac.install("docker")
    mac.run("test")
    editor = json.loads((SOURCE / ".devcontainer/devcontainer.json").read_text())
    (build,), (run,) = mac.calls("build"), mac.calls("run")
    assert values(build, "--file") == [f".devcontainer/{editor['build']['dockerfile']}"]
    assert values(build, "--target") == [editor["build"]["target"]]
    # CMake refuses a build folder that has moved.
    mounts = [dict(pair.split("=") for pair in one.split(",")) for one in (editor["workspaceMount"], *editor["mounts"])]
    folders = [f"{one['source']}:{one['target']}" for one in mounts if one["type"] == "bind"]
    assert [one.replace("${localWorkspaceFolder}", str(mac.clone)) for one in folders] == values(run, "--volume")[:2]


@pytest.mark.parametrize(("kibibytes", "most"), [(500_000, 1), (2_000_000, 1), (8_000_000, 5), (64_000_000, 10)])
def test_little_memory_limits_the_compilers(mac, kibibytes, most):
    mac.program("nproc", "#!/bin/sh\necho 10\n")
    (mac.bin / "awk").symlink_to(shutil.which("awk"))
    (mac.state / "meminfo").write_text(f"MemTotal: {kibibytes} kB\nMemFree: 1 kB\n")
    assert mac.run("compile-jobs", str(mac.state / "meminfo")) == (0, f"{most}\n")
