"""Writes the files of a container image, for the Dockerfile and for scripts/release.

    package_image.py BUILD FOLDER               concordatd, concordat and concordat-relay
    package_image.py --examples BUILD FOLDER    the example services and concordat

The image has the archive's tree in /opt/concordat, and links to its programs in /usr/bin. Scanners find the libraries
in /var/lib/dpkg/status.d, as in other images without a package manager.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path

from package_programs import PROGRAMS, Package, Tree, collect, is_executable, notices, packages_of

EXAMPLES = ("order-service", "inventory-service", "shipping-service", "concordat")
HOME = "opt/concordat"
USER = 10001  # as in the Helm chart
AUTHORITIES = "etc/ssl/certs/ca-certificates.crt"
DATA = "var/lib/concordat"
# A single node, for `docker run`. The chart mounts its own settings.
SETTINGS = f"node:\n  data_directory: /{DATA}\napi:\n  listen: 0.0.0.0:8700\n"


def system_files(packages: Sequence[Package]) -> Tree:
    tree = {path: Path("/", path).read_bytes() for path in (AUTHORITIES, "etc/os-release", "etc/debian_version")}
    tree["etc/passwd"] = f"root:x:0:0::/:/sbin/nologin\nconcordat:x:{USER}:{USER}::/{DATA}:/sbin/nologin\n".encode()
    tree["etc/group"] = f"root:x:0:\nconcordat:x:{USER}:\n".encode()
    for package in packages:
        tree[f"var/lib/dpkg/status.d/{package.name}"] = package.record.encode()
    return tree


def write_image(build: Path, folder: Path, programs: Sequence[str]) -> None:
    home, packages = collect(build, programs)
    packages += packages_of([Path("/usr/share/ca-certificates/mozilla")])
    home |= notices(packages)
    files = {f"{HOME}/{path}": data for path, data in home.items()} | system_files(packages)
    if "concordatd" in programs:
        files["etc/concordat/concordatd.yaml"] = SETTINGS.encode()
    links = {f"usr/bin/{name}": f"{HOME}/bin/{name}" for name in programs}
    links |= {f"usr/share/doc/{one.name}/copyright": f"{HOME}/share/notices/{one.name}.txt" for one in packages}
    links["usr/share/common-licenses"] = f"{HOME}/share/notices/common-licenses"
    links["usr/lib/ssl/cert.pem"] = AUTHORITIES  # OpenSSL's default

    os.umask(0o022)
    for path in (*files, *links):
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o755)
    first_with: dict[bytes, Path] = {}
    for path, data in files.items():
        file = folder / path
        if not is_executable(path.removeprefix(f"{HOME}/")):
            file.write_bytes(data)
        elif first_with.setdefault(data, file) == file:
            file.write_bytes(data)
            file.chmod(0o755)
        else:  # the launcher and the loader exist once for each program
            file.hardlink_to(first_with[data])
    for path, target in links.items():
        (folder / path).symlink_to(os.path.relpath(folder / target, (folder / path).parent))
    if "concordatd" in programs:
        (folder / DATA).mkdir(0o700)
        os.chown(folder / DATA, USER, USER)


def main() -> None:
    match sys.argv[1:]:
        case ["--examples", build, folder]:
            write_image(Path(build), Path(folder), EXAMPLES)
        case [build, folder]:
            write_image(Path(build), Path(folder), PROGRAMS)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
