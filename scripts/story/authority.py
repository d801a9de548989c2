"""The demo's certificates. `concordat tls init` makes such ones too, but the story begins before it is compiled."""

from __future__ import annotations

import subprocess
from pathlib import Path

from certificates import Certificates  # type: ignore[import-not-found]


class DemoCertificates(Certificates):  # type: ignore[misc]
    """An authority, and one certificate for all programs on this machine."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self.folder = folder
        self.authority = folder / "ca.pem"
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", str(folder / "ca.key"))
        content = ("-days", "365", "-subj", "/CN=Concordat demo", "-addext", "keyUsage=critical,keyCertSign")
        command = ("openssl", "req", "-x509", *key, *content, "-out", str(self.authority))
        subprocess.run(command, check=True, capture_output=True)
        self.issue("localhost", "serverAuth,clientAuth", "DNS:localhost,IP:127.0.0.1")
