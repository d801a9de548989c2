"""Writes the archive and the wheel with concordatd, concordat and concordat-relay for scripts/package.

    package_programs.py BUILD FOLDER
    package_programs.py --demo BUILD FOLDER     an archive with the examples too, for scripts/demo --programs

Both hold the same tree. It has every library that the programs load, glibc too, so it runs on any Linux:

    bin/PROGRAM             the launcher, cmake/package/archive/launcher.cpp
    libexec/PROGRAM         the program
    libexec/loader/PROGRAM  glibc's loader
    lib/                    libraries and their plug-ins
    share/                  sample settings, systemd units, notices, and the list of libraries

On Debian 12, librdkafka comes from `scripts/setup librdkafka`. CONCORDAT_TEST_PACKAGES=1 takes the system's instead,
even if it is too old, which saves the tests a minute of compiling. scripts/release and scripts/package ignore it.
"""

from __future__ import annotations

import email
import gzip
import io
import json
import os
import platform
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import versions
from package_archives import write_wheel_file

SOURCE = Path(__file__).resolve().parent.parent
PROGRAMS = ("concordatd", "concordat", "concordat-relay")
DEMO = (*PROGRAMS, "order-service", "inventory-service", "shipping-service", "trip-service", "kafka_probe")
SUMMARY = "Concordat's coordinator node, command line and outbox relay"

# Files that ldd does not list, because libraries load them by name. Paths are relative to the folder of libc.
LOADED_LATER = (
    *(f"libmariadb3/plugin/{name}.so" for name in ("caching_sha2_password", "sha256_password", "client_ed25519")),
    "sasl2/libgssapiv2.so",
    # A name service of an older system may ask for these. The system's own copies do not fit our glibc.
    *("libdl.so.2", "libpthread.so.0", "libresolv.so.2", "librt.so.1"),
)
# The modules with which iconv reads the answers of external APIs. All of glibc's would take 8 MB.
CHARSET_MODULES = r"ISO8859-\d+|CP125\d|UTF-16"
# The programs contain code from the packages of these headers, so their notices belong to the archive too.
COMPILED_IN = ("boost/version.hpp", "CLI/CLI.hpp", "nlohmann/json.hpp", "raft.h")
# Debian's notices refer to the full texts in this folder.
LICENCE_TEXTS = Path("/usr/share/common-licenses")

# These come with the compiler, which is newer than Debian's.
GCC_LIBRARIES = ("libstdc++.so.6", "libgcc_s.so.1")
GCC_NOTICE = Path("/usr/share/doc/libstdc++6/copyright")  # Debian's notice for GCC has the runtime exception

LIBRDKAFKA = "librdkafka.so.1"
OLDEST_LIBRDKAFKA = "2.6.1"  # earlier versions cannot log in to Kafka 4 with SCRAM
COMPILED_LIBRDKAFKA = SOURCE / "build/tools/librdkafka"  # see install/librdkafka.sh

Tree = dict[str, bytes]  # the content of each path


@dataclass(frozen=True, order=True)
class Package:
    """A package of Debian."""

    name: str
    version: str
    architecture: str
    source: str
    record: str  # in the format of dpkg's status file
    notice: Path

    @staticmethod
    def of(record: str, folder: Path | None = None) -> Package:
        """`folder` has the copyright notice of a package that is not installed."""
        fields = email.message_from_string(record)
        name = fields["Package"]
        source = fields.get("Source", name).split()[0]
        notice = (folder or Path("/usr/share/doc", name)) / "copyright"
        return Package(name, fields["Version"], fields["Architecture"], source, record.strip() + "\n", notice)


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def is_executable(path: str) -> bool:
    return path.startswith(("bin/", "libexec/"))


def stripped(program: Path) -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        output_of("strip", "-o", f"{folder}/program", program)
        return Path(folder, "program").read_bytes()


def loaded_by(files: Iterable[Path]) -> tuple[dict[str, Path], Path]:
    """Returns the libraries by their names, and the loader."""
    listing = output_of("ldd", *files)
    if missing := re.findall(r"(\S+) => not found", listing):
        sys.exit(f"package: {missing[0]} is missing. Run scripts/setup archive, and build again.")
    libraries = {name: Path(path) for name, path in re.findall(r"^\t(\S+) => (/.*) \(0x", listing, re.MULTILINE)}
    return libraries, Path(re.findall(r"^\t(/\S+) \(0x", listing, re.MULTILINE)[0])


def packages_of(files: Iterable[Path]) -> list[Package]:
    """Debian 12 lists some files of /usr/lib under /lib, so both spellings are searched."""
    spellings = {file: (str(file.resolve()), str(file.resolve()).removeprefix("/usr")) for file in files}
    search = ["dpkg-query", "--search", *(path for paths in spellings.values() for path in paths)]
    found = subprocess.run(search, check=False, capture_output=True, text=True).stdout
    owners = {path: name for name, path in re.findall(r"^(\S+): (/.*)$", found, re.MULTILINE)}
    names = set()
    for file, paths in spellings.items():
        name = next((owners[path] for path in paths if path in owners), None)
        if name is None:
            sys.exit(f"package: {file} is from no package of Debian, so its notice is unknown. Use Debian's file.")
        names.add(name)
    return sorted(map(Package.of, output_of("dpkg-query", "--status", *names).strip().split("\n\n")))


def librdkafka_to_bundle(of_system: Path) -> tuple[Path, Package]:
    """Returns the system's library if it is recent enough, and otherwise the one that scripts/setup has compiled."""
    candidates = [(of_system, packages_of([of_system])[0])]
    if os.environ.get("CONCORDAT_TEST_PACKAGES"):
        return candidates[0]
    if (record := COMPILED_LIBRDKAFKA / "status").exists():
        candidates.append(
            (COMPILED_LIBRDKAFKA / LIBRDKAFKA, Package.of(record.read_text("utf-8"), COMPILED_LIBRDKAFKA))
        )
    for file, package in candidates:
        if subprocess.call(["dpkg", "--compare-versions", package.version, "ge", OLDEST_LIBRDKAFKA]) == 0:
            return file, package
    sys.exit(
        f"package: librdkafka {package.version} cannot log in to Kafka 4 with SCRAM, which needs {OLDEST_LIBRDKAFKA}. "
        "Run scripts/setup librdkafka, and try again."
    )


def bill_of_materials(version: str, packages: Iterable[Package]) -> bytes:
    """Returns a CycloneDX document. Scanners find Debian's advisories by the package URLs."""
    release = platform.freedesktop_os_release()["VERSION_ID"]
    components = [
        {
            "type": "library",
            "name": package.name,
            "version": package.version,
            "purl": f"pkg:deb/debian/{quote(package.name)}@{quote(package.version)}"
            f"?arch={package.architecture}&distro=debian-{release}&upstream={quote(package.source)}",
        }
        for package in packages
    ]
    gcc = output_of("g++", "-dumpfullversion").strip()
    components.append({"type": "library", "name": "gcc", "version": gcc, "purl": f"pkg:generic/gcc@{gcc}"})
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "name": "concordat", "version": version}},
        "components": components,
    }
    return json.dumps(document, indent=2).encode() + b"\n"


def notices(packages: Iterable[Package]) -> Tree:
    texts = {package.name: package.notice.read_bytes() for package in packages}
    texts["gcc"] = GCC_NOTICE.read_bytes()
    texts["concordat"] = (SOURCE / "cmake/package/copyright").read_bytes()
    tree = {f"share/notices/{name}.txt": text for name, text in texts.items()}
    tree |= {f"share/notices/common-licenses/{file.name}": file.read_bytes() for file in LICENCE_TEXTS.iterdir()}
    return tree


def charsets(folder: Path) -> Tree:
    """Returns the modules of iconv, and the lines of its configuration that name them."""
    texts = [file.read_text("utf-8") for file in (folder / "gconv-modules", *folder.glob("gconv-modules.d/*.conf"))]
    lines = [line.split() for text in texts for line in text.splitlines()]
    modules = [line for line in lines if line[:1] == ["module"] and re.fullmatch(CHARSET_MODULES, line[3])]
    names = {line[1] for line in modules}
    aliases = [line for line in lines if line[:1] == ["alias"] and line[2] in names]
    tree = {f"lib/gconv/{line[3]}.so": (folder / f"{line[3]}.so").read_bytes() for line in modules}
    return tree | {"lib/gconv/gconv-modules": "".join(" ".join(line) + "\n" for line in aliases + modules).encode()}


def collect(build: Path, names: Iterable[str] = PROGRAMS) -> tuple[Tree, list[Package]]:
    """Returns the tree of these programs, and the packages that its libraries come from."""
    programs = [build / "bin" / name for name in names]
    linked = loaded_by(programs)[0]
    system = linked["libc.so.6"].resolve().parent
    librdkafka, its_package = librdkafka_to_bundle(linked[LIBRDKAFKA])
    later = {name: system / name for name in LOADED_LATER}
    libraries, loader = loaded_by([*programs, *later.values(), librdkafka])
    libraries |= later
    of_gcc = {f"lib/{name}": stripped(libraries.pop(name)) for name in GCC_LIBRARIES}
    packages = packages_of([*libraries.values(), *(Path("/usr/include", header) for header in COMPILED_IN)])
    libraries[LIBRDKAFKA] = librdkafka
    packages = [its_package if package.name == its_package.name else package for package in packages]

    launcher = stripped(build / "bin/concordat_launcher")
    tree = {f"lib/{name}": file.read_bytes() for name, file in libraries.items()} | of_gcc | charsets(system / "gconv")
    for program in programs:
        tree[f"bin/{program.name}"] = launcher
        tree[f"libexec/{program.name}"] = stripped(program)
        tree[f"libexec/loader/{program.name}"] = loader.read_bytes()
    tree["share/libraries.cdx.json"] = bill_of_materials(versions.current(), packages)
    return tree | notices(packages), packages


def samples() -> Tree:
    """Returns the sample settings and the systemd units."""
    tree = {}
    tree["share/concordatd.yaml"] = (SOURCE / "docs/reference/concordatd.yaml").read_bytes()
    tree["share/relay.yaml"] = (SOURCE / "cmake/package/concordat-relay/relay.yaml").read_bytes()
    for unit in SOURCE.glob("cmake/package/*/*.service"):
        tree[f"share/{unit.name}"] = unit.read_bytes().replace(b"=/usr/bin/concordat", b"=/opt/concordat/bin/concordat")
    return tree


def write_archive(archive: Path, top: str, tree: Mapping[str, bytes]) -> None:
    """Files belong to root and have a fixed date, so the same programs give the same archive.

    Files with equal content become hard links.
    """
    first_with: dict[tuple[bytes, int], str] = {}
    with (
        gzip.GzipFile(archive, "wb", compresslevel=9, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w") as packed,
    ):
        for path, data in tree.items():
            entry = tarfile.TarInfo(f"{top}/{path}")
            entry.size, entry.mode = len(data), 0o755 if is_executable(path) else 0o644
            entry.mtime = 315532800  # 1980, as in the wheel; tar warns of 1970
            original = first_with.setdefault((data, entry.mode), entry.name)
            if original != entry.name:
                entry.type, entry.linkname, entry.size = tarfile.LNKTYPE, original, 0
            packed.addfile(entry, io.BytesIO(data))


def write_wheel(folder: Path, version: str, tree: Mapping[str, bytes]) -> None:
    module = "concordat_programs"
    contents = {f"{module}/{path}": data for path, data in tree.items()}
    contents[f"{module}/__init__.py"] = (SOURCE / f"cmake/package/archive/{module}.py").read_bytes()
    commands = "".join(f"{name} = {module}:{name.replace('-', '_')}\n" for name in PROGRAMS)
    contents[f"{module}-{version}.dist-info/entry_points.txt"] = f"[console_scripts]\n{commands}".encode()
    metadata = f"Metadata-Version: 2.1\nName: concordat-programs\nVersion: {version}\nSummary: {SUMMARY}\n"
    # The programs need no C library of the system, so the wheel has the oldest tags of both kinds.
    platforms = [f"{kind}_{platform.machine()}" for kind in ("manylinux2014", "musllinux_1_1")]
    executables = {f"{module}/{path}" for path in tree if is_executable(path)}
    write_wheel_file(folder, f"{module}-{version}", metadata, contents, platforms, executables)


def main() -> None:
    match sys.argv[1:]:
        case [build, folder]:
            version = versions.current()
            tree = dict(sorted((collect(Path(build))[0] | samples()).items()))
            top = f"concordat-{version}"
            write_archive(Path(folder, f"{top}-linux-{platform.machine()}.tar.gz"), top, tree)
            write_wheel(Path(folder), version, tree)
        case ["--demo", build, folder]:
            top = f"concordat-demo-{versions.current()}"
            # The name lacks "linux", so that the manual's pattern for the other archive fits only that one.
            write_archive(Path(folder, f"{top}-{platform.machine()}.tar.gz"), top, collect(Path(build), DEMO)[0])
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
