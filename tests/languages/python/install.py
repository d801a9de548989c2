"""install.py BUILD VARIANT: installs the packages that the variant has in place of those of tests/requirements.txt."""

import subprocess
import sys

OLDER = {
    "oldest": ("SQLAlchemy==2.0.36", "Django==5.0.14"),
    "oldest-with-pool": ("Django==5.1.15",),
}

build, variant = sys.argv[1:]
if variant in OLDER:
    options = ["--quiet", "--no-deps", "--no-compile", "--upgrade", f"--target={build}/packages"]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, *OLDER[variant]], check=True)
