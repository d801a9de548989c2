"""A consumer of the last release works on today's schema, and takes turns with today's consumer."""

from contextlib import closing

import pytest
from language import LANGUAGES, Language
from postgres import PostgresCluster
from test_consumer_scenes import Scenes
from test_consumers import Shipping


@pytest.mark.sampled("name")
@pytest.mark.parametrize("name", LANGUAGES)
def test_a_consumer_is_upgraded_and_downgraded(name, shared_broker, tmp_path):
    with (
        PostgresCluster(settings={"fsync": "off"}) as cluster,
        closing(Shipping(name, cluster, shared_broker, tmp_path, "released-library")) as shop,
    ):
        scenes, library = Scenes(shop), Language(name)
        library.install()
        old, new = shop.replicas
        settings = old.command[: -len(library.command("consumer"))]
        new.command = [*settings, *map("=".join, library.environment().items()), *library.command("consumer")]
        orders = []
        scenes.send("unknown")
        for consumer in (old, new, old):
            consumer.start()
            for repeated in orders:
                scenes.send(repeated)
            orders.append(f"order {len(orders)}")
            scenes.ship(orders[-1])
            shop.stop()
        assert (sorted(scenes.shipments()), scenes.health("parked")) == (orders, 1)
