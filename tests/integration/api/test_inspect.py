"""`concordatd --inspect`: what an operator sees of a data directory."""

import subprocess

from stack import Cluster, program


def inspect(directory):
    return subprocess.run([program("concordatd"), "--inspect", directory], capture_output=True, text=True,
                          check=False, timeout=30)


def test_a_data_directory_is_described(tmp_path):
    with Cluster(1, tmp_path) as one:
        one.start()
        directory = one.nodes[0].data
        running = inspect(directory)
        assert running.returncode == 1 and "in use" in running.stdout
        assert one.nodes[0].terminate() == 0
        whole = inspect(directory)
        assert whole.returncode == 0, whole.stdout
        assert whole.stdout.startswith("node 1 of cluster")
        (directory / "vote").write_bytes(b"x" * 10)
        damaged = inspect(directory)
        assert damaged.returncode == 1 and "vote" in damaged.stdout
    missing = inspect(tmp_path / "missing")
    assert missing.returncode == 1 and "missing" in missing.stdout


def test_a_wrong_file_begins_no_group(tmp_path):
    """What an operator mistypes at night, or a script whose variable is empty, must change nothing."""
    missing = tmp_path / "missing"
    for flag, file, complaint in (("--restore", missing, "there is no such file"), ("--restore", "", "names no file"),
                                  ("--save", "", "names no file"), ("--inspect", "", "names no file")):
        done = subprocess.run([program("concordatd"), "--dev", "--data", tmp_path / "data", flag, file],
                              capture_output=True, text=True, check=False, timeout=30)
        assert done.returncode != 0 and complaint in done.stderr, done
    assert list(tmp_path.iterdir()) == []


def test_a_node_for_development_names_a_temporary_folder_that_it_cannot_use(tmp_path):
    (tmp_path / "file").touch()
    for folder in (tmp_path / "missing", tmp_path / "file", "/proc"):
        done = subprocess.run(["env", f"TMPDIR={folder}", program("concordatd"), "--dev", "--check-config"],
                              capture_output=True, text=True, check=False, timeout=30)
        assert done.returncode == 2 and f"in {folder}: " in done.stderr and "set TMPDIR" in done.stderr, done
