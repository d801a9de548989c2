"""Values that cannot work together are refused with one sentence, which names the value to change."""

from __future__ import annotations

import pytest
from rendering import refusal, render

PLAIN = {"acceptUnencryptedTraffic": True}
CERTIFICATES = {"existingSecret": "certificates"}
BACKUP = {**PLAIN, "backup": {"enabled": True}}
RELAY = {"enabled": True, "config": {"database": {"conninfo": "dbname=orders"}, "kafka": {"bootstrap_servers": "kafka:9092"}}}
ALONE = {"group": {"enabled": False}, "relay": RELAY}
ADMIN = {**RELAY, "config": {**RELAY["config"], "http": {"admin": True}}}


@pytest.mark.parametrize(("values", "named"), [
    pytest.param({"access": {"generate": False}}, "acceptUnencryptedTraffic", id="nothing is encrypted"),
    pytest.param({"tls": CERTIFICATES}, "access.generate", id="certificates without tokens"),
    pytest.param({"tls": {"issuerRef": {"name": "company"}}}, "access.generate", id="an issuer without tokens"),
    pytest.param({**ALONE, "relay": ADMIN}, "relay.tokenSecret", id="repairs without a token"),
    pytest.param({**PLAIN, "tls": {"phase": "accept"}}, "tls.existingSecret", id="phase without certificates"),
    pytest.param({**PLAIN, "relay": {**RELAY, "tls": True}}, "tls.existingSecret", id="relay without certificates"),
    pytest.param({"tls": {"phase": "prefer"}}, "acceptUnencryptedTraffic", id="phase takes plain connections"),
    pytest.param({"config": {"tls": {"accept_plain": True}}}, "acceptUnencryptedTraffic", id="settings take them"),
    pytest.param({"tls": {"phase": "require"}, "config": {"tls": {"accept_plain": True}}},
                 "config.tls.accept_plain", id="phase and settings differ"),
    pytest.param({**PLAIN, "ingress": {"enabled": True, "tlsSecret": "way-in"}}, "ingress.host", id="ingress without host"),
    pytest.param({**PLAIN, "httpRoute": {"enabled": True}}, "httpRoute.parentRefs", id="route without gateway"),
    pytest.param({**PLAIN, "ports": {"peer": 8700}}, "ports.peer", id="one port for two"),
    pytest.param({**PLAIN, "relay": {"enabled": True}}, "relay.config.kafka.bootstrap_servers", id="relay without broker"),
    pytest.param({**PLAIN, "relays": {"stock": {}}}, "relays.stock.config.kafka.bootstrap_servers", id="second relay without broker"),
    pytest.param({**PLAIN, "relays": {"stock": {"config": {"kafka": RELAY["config"]["kafka"]}}}},
                 "relays.stock.config.database.conninfo", id="second relay without database"),
    pytest.param({**ALONE, "relays": {"stock": {"replicas": 1}}}, "relays.stock.config.database.conninfo", id="two relays, one outbox"),
    pytest.param({**ALONE, "relays": {"x" * 40: RELAY}}, "fullnameOverride", id="relay with a long name"),
    pytest.param({"group": {"enabled": False}}, "relay.enabled", id="neither group nor relay"),
    pytest.param({**ALONE, "backup": {"enabled": True}}, "group.enabled", id="backup without group"),
    pytest.param({**ALONE, "restore": {"file": "shop-latest.state"}}, "group.enabled", id="restore without group"),
    pytest.param({**ALONE, "ingress": {"enabled": True}}, "group.enabled", id="ingress without group"),
    pytest.param({**BACKUP, "access": {"existingSecret": "callers"}}, "access.operatorTokenSecret", id="backup without token"),
    pytest.param({**PLAIN, "backup": {"enabled": True, "schedule": ""}}, "backup.schedule", id="backup without schedule"),
    pytest.param({**PLAIN, "backup": {"enabled": True, "existingClaim": "own", "storageClassName": "fast"}},
                 "backup.storageClassName", id="own claim with a class"),
])
def test_a_contradiction_names_the_value(values, named):
    said = [line for line in refusal(values).splitlines() if "Error: " in line]
    assert len(said) == 1
    assert named in said[0]


@pytest.mark.parametrize("values", [
    {"tls": CERTIFICATES, "access": {"notYetRequired": True}},
    {"tls": CERTIFICATES, "config": {"api": {"access_file": "/own/access"}}},
    {"tls": CERTIFICATES, "extraEnv": [{"name": "CONCORDAT_API__ACCESS_FILE", "value": "/own/access"}]},
    {**ALONE, "relay": {**ADMIN, "tokenSecret": "repairs"}},
    {**ALONE, "relay": ADMIN, "access": {"generate": True}},
])
def test_what_the_programs_accept_is_rendered(values):
    assert render(values)


@pytest.mark.parametrize("values", [PLAIN, ALONE], ids=["nodes", "relays alone"])
@pytest.mark.parametrize("tag", ["0.8.0", "v0.8.12", "0.1.0"])
def test_an_image_before_0_9_0_is_refused(values, tag):
    assert "this chart needs an image of 0.9.0 or later" in refusal({**values, "image": {"tag": tag}})


@pytest.mark.parametrize("image", [
    {"tag": "0.9.0"}, {"tag": "0.10.0"}, {"tag": "v0.11.2"}, {"tag": "1.0.0"}, {"tag": "stable"},
    {"tag": "0.8.0", "digest": "sha256:" + "0" * 64},
])
def test_the_version_of_an_image_compares_as_numbers(image):
    assert render({**PLAIN, "image": image})


def test_settings_of_the_relay_may_come_from_its_environment():
    environment = [{"name": "CONCORDAT_RELAY_KAFKA__BOOTSTRAP_SERVERS", "value": "kafka:9092"}]
    assert render({**PLAIN, "relay": {"enabled": True, "extraEnv": environment}})
