"""install.py BUILD VARIANT: installs the packages that the variant adds to tests/requirements.txt, or replaces."""

import subprocess
import sys

PACKAGES = {
    "current": ("psycopg2-binary==2.9.13",),
    "oldest": ("SQLAlchemy==2.0.36", "Django==5.0.14"),
    "oldest-with-pool": ("Django==5.1.15",),
}

build, variant = sys.argv[1:]
if variant in PACKAGES:
    options = ["--quiet", "--no-deps", "--no-compile", "--upgrade", f"--target={build}/packages"]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, *PACKAGES[variant]], check=True)
