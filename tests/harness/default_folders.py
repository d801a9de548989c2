"""A plugin of pytest that sets the folders which scripts/test would set, so that a direct call needs no variable."""

import os

from needs import SOURCE

os.environ.setdefault("CONCORDAT_SOURCE_DIR", str(SOURCE))
os.environ.setdefault("CONCORDAT_BUILD_DIR", str(SOURCE / "build/release"))
