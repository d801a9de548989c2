"""A Kerberos realm of its own, EXAMPLE.TEST, on loopback. Clients find it by the environment variable KRB5_CONFIG.

    with KerberosRealm(folder) as realm:
        realm.configuration                  # for KRB5_CONFIG
        realm.keytab("relay")                # a file that logs relay@EXAMPLE.TEST in
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Self

from ports import free_ports
from process_watch import Watch
from stack import wait_until

REALM = "EXAMPLE.TEST"


class KerberosRealm:
    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        port, = free_ports(1)
        self.configuration = folder / "krb5.conf"
        self.configuration.write_text(f"""
[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
rdns = false
udp_preference_limit = 1
[realms]
{REALM} = {{
    kdc = 127.0.0.1:{port}
}}
""", encoding="ascii")
        server = folder / "kdc.conf"
        server.write_text(f"""
[kdcdefaults]
kdc_listen = 127.0.0.1:{port}
kdc_tcp_listen = 127.0.0.1:{port}
[realms]
{REALM} = {{
    database_name = {folder / "principals"}
    key_stash_file = {folder / "stash"}
}}
[logging]
kdc = FILE:{folder / "kdc.log"}
""", encoding="ascii")
        self.environment = {**os.environ, "KRB5_CONFIG": str(self.configuration), "KRB5_KDC_PROFILE": str(server)}
        self._run("kdb5_util", "-r", REALM, "-P", "secret", "create", "-s")
        self.process = Watch("krb5kdc", self._log).popen(
            ["/usr/sbin/krb5kdc", "-n", "-r", REALM], env=self.environment,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def __enter__(self) -> Self:
        wait_until(lambda: "commencing operation" in self._log(), "the realm to begin")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.wait()

    def keytab(self, principal: str) -> Path:
        """A new principal's."""
        file = self.folder / f"{principal.replace('/', '.')}.keytab"
        self._run("kadmin.local", "-r", REALM, "addprinc", "-randkey", principal)
        self._run("kadmin.local", "-r", REALM, "ktadd", "-k", str(file), principal)
        return file

    def _log(self) -> str:
        log = self.folder / "kdc.log"
        return log.read_text() if log.exists() else ""

    def _run(self, program: str, *arguments: str) -> None:
        subprocess.run([f"/usr/sbin/{program}", *arguments], env=self.environment, check=True, capture_output=True)
