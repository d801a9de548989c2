"""The demo plays on the programs of a release, without a compiler."""

import subprocess
import sys

from stack import SOURCE, build_directory


def test_the_demo_plays_from_its_archive(tmp_path):
    pack = [sys.executable, "-B", SOURCE / "scripts/package_programs.py", "--demo", build_directory(), tmp_path]
    subprocess.run(pack, check=True)
    [archive] = tmp_path.glob("concordat-demo-*.tar.gz")
    folder = tmp_path / "my programs"
    folder.mkdir()
    subprocess.run(["tar", "-xf", archive, "--strip-components=1", "-C", folder], check=True)

    def play():
        command = [SOURCE / "scripts/demo", "--programs", folder.name]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    played = play()
    assert played.returncode == 0, played.stdout + played.stderr
    assert "every article adds up" in played.stdout

    (folder / "bin/concordatd").unlink()  # the demo must not take the clone's own build in its place
    failed = play()
    assert failed.returncode == 1 and "my programs/bin/concordatd" in failed.stdout
