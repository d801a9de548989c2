"""Fails unless two wheels have the same files and metadata: compare_wheels.py WHEEL WHEEL"""

import sys
import zipfile


def contents(path: str) -> dict[str, list[bytes]]:
    """Returns the lines of each file, without those that depend on the program that wrote the wheel."""
    with zipfile.ZipFile(path) as wheel:
        files = {name: wheel.read(name).splitlines() for name in wheel.namelist()}
    ignored = (b"Generator:", b"/WHEEL,", b"/METADATA,")  # RECORD has the hashes of these two files
    for name, lines in files.items():
        if ".dist-info/" in name:
            files[name] = sorted(line for line in lines if line and not any(part in line for part in ignored))
    return files


first, second = map(contents, sys.argv[1:])
if different := sorted(name for name in first | second if first.get(name) != second.get(name)):
    sys.exit(f"the wheels differ in {', '.join(different)}")
