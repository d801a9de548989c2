"""Compose and Kubernetes start the shipping service at the same time as its database and its topic."""

from urllib.request import urlopen

from stack import DEADLINE_SECONDS, Program, free_ports, program, wait_until


def test_shipping_waits_for_its_database_and_then_for_its_topic(shop, events, tmp_path, monkeypatch):
    topic = "outbox.event.late"
    monkeypatch.setenv("SERVICE_DATABASE", shop.postgres.url("overridden"))  # the flag wins
    settings = ["--database", shop.postgres.url("late"), "--kafka", events.bootstrap, "--topic", topic]
    address = f"127.0.0.1:{free_ports(1)[0]}"
    settings += ["--listen", address]
    shipping = Program("late", [program("shipping-service"), "--name", "late", *settings], tmp_path / "late.log")

    def says(words: str) -> None:
        wait_until(lambda: words in shipping.log_text(), f"shipping says '{words}'", explain=shipping.log_tail)

    shipping.start()
    try:
        says("service_waits")
        shop.postgres.create_database("late")
        says("Unknown topic")
        events.create_topic(topic)
        says(f"reads {topic}")
        with urlopen(f"http://{address}/metrics", timeout=DEADLINE_SECONDS) as answer:
            metrics = answer.read().decode()
        for gauge in ("parked_records", "blocked_seconds", "lost_offsets"):
            assert f'concordat_inbox_{gauge}{{consumer="late"}} 0' in metrics
        assert shipping.terminate() == 0
    finally:
        shipping.kill()
