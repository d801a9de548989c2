"""Certificates for tests, made by the product's own `concordat tls init`, and clients that check them.

    made = Certificates(folder)
    made.issue("node", "serverAuth", "IP:127.0.0.1")  # another one, for one purpose; it is `certificate` from now on
    made.settings()                     # of a node, as section.key: value
    trust(made.trust())                 # call() believes them from now on
"""

from __future__ import annotations

import ssl
import subprocess
import time
from pathlib import Path

from stack import program


class Certificates:
    """`ca.pem`, and for the hosts one certificate with its key."""

    def __init__(self, folder: Path, *hosts: str) -> None:
        self.folder = folder
        hosts = hosts or ("localhost,127.0.0.1",)
        options = [part for host in hosts for part in ("--host", host)]
        subprocess.run([program("concordat"), "tls", "init", folder, *options], check=True, stdout=subprocess.DEVNULL)
        self.authority = folder / "ca.pem"
        name = hosts[0].partition(",")[0]
        self.certificate = folder / f"{name}.pem"
        self.key = folder / f"{name}.key"

    def issue(self, name: str, purpose: str, hosts: str = "", subject: str = "") -> ssl.SSLContext:
        """NAME.pem and NAME.key for nothing but the purposes ("serverAuth,clientAuth"), and a client that shows them."""
        self.certificate, self.key = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        settings = self.folder / "openssl.cnf"
        settings.write_text("[req]\ndistinguished_name = name\n[name]\n", encoding="utf-8")
        extensions = ["basicConstraints=critical,CA:FALSE", f"extendedKeyUsage={purpose}"]
        extensions += [f"subjectAltName={hosts}"] if hosts else []
        subprocess.run(
            ["openssl", "req", "-x509", "-config", settings, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-nodes", "-days", "365", "-subj", subject or f"/CN={name}", "-CA", self.authority, "-CAkey", self.folder / "ca.key",
             "-keyout", self.key, "-out", self.certificate, *(part for one in extensions for part in ("-addext", one))],
            check=True, capture_output=True)
        return self.trust(with_certificate=True)

    def date(self, begin: float, end: float) -> None:
        """Signs `certificate` again. It is valid between these numbers of days from now."""
        (self.folder / "index").write_text("")
        (self.folder / "ca.cnf").write_text(
            "[ca]\ndefault_ca=ca\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\ncopy_extensions=copyall\n"
            "policy=names\n[names]\ncommonName=optional\n")
        first, last = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in (begin, end))
        for command in (
            ["x509", "-x509toreq", "-copy_extensions", "copyall", "-in", self.certificate, "-key", self.key, "-out", "request"],
            ["ca", "-batch", "-notext", "-rand_serial", "-config", "ca.cnf", "-cert", self.authority, "-keyfile", "ca.key",
             "-in", "request", "-out", self.certificate, "-startdate", first, "-enddate", last],
        ):
            subprocess.run(["openssl", *command], cwd=self.folder, check=True, capture_output=True)

    def settings(self) -> dict[str, str]:
        return {"tls.certificate_file": str(self.certificate), "tls.key_file": str(self.key),
                "tls.ca_file": str(self.authority)}

    def options(self) -> list[str]:
        """The same, for programs with flags."""
        return ["--certificate", str(self.certificate), "--key", str(self.key), "--ca", str(self.authority)]

    def trust(self, *, with_certificate: bool = False) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.authority)
        if with_certificate:
            context.load_cert_chain(self.certificate, self.key)
        return context

    def served(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.key)
        return context
