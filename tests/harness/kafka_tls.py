"""Two more listeners for a KafkaBroker. Both use TLS: one asks for a password, and the other for a certificate.

tls = TlsListeners(certificates)
with KafkaBroker(tls=tls):
    ...  # connect to tls.with_password as USER, or to tls.with_certificate
"""

from __future__ import annotations

from certificates import Certificates
from ports import free_ports

USER, PASSWORD = "relay", "correct-horse"
SCRAM = ("SCRAM-SHA-256", "SCRAM-SHA-512")
_MODULES = "org.apache.kafka.common.security"


class TlsListeners:
    """The broker shows the certificate of `certificates`, and trusts their authority."""

    # Kafka keeps the users of SCRAM in its metadata, so its storage tool must write them.
    format_options = tuple(f"--add-scram={mechanism}=[name={USER},password={PASSWORD}]" for mechanism in SCRAM)

    def __init__(self, certificates: Certificates) -> None:
        self.certificates = certificates
        self.with_password, self.with_certificate = (f"127.0.0.1:{port}" for port in free_ports(2))

    def add_to(self, settings: dict[str, str]) -> None:
        """Extends the settings of a broker."""
        key_store = self.certificates.folder / "broker.pem"
        key_store.write_bytes(self.certificates.key.read_bytes() + self.certificates.certificate.read_bytes())
        for name in ("listeners", "advertised.listeners"):
            settings[name] += f",PASSWORD://{self.with_password},CERTIFICATE://{self.with_certificate}"
        settings["listener.security.protocol.map"] += ",PASSWORD:SASL_SSL,CERTIFICATE:SSL"
        settings |= {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(key_store),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": str(self.certificates.authority),
            "listener.name.certificate.ssl.client.auth": "required",
            "listener.name.password.sasl.enabled.mechanisms": ",".join(("PLAIN", *SCRAM)),
        }
        modules = dict.fromkeys(SCRAM, "scram.ScramLoginModule required")
        modules["PLAIN"] = f'plain.PlainLoginModule required user_{USER}="{PASSWORD}"'
        for mechanism, module in modules.items():
            settings[f"listener.name.password.{mechanism.lower()}.sasl.jaas.config"] = f"{_MODULES}.{module};"
