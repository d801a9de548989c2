"""The tests of one pytest worker share a broker."""

import pytest
from kafka import KafkaBroker


@pytest.fixture(scope="session")
def shared_broker():
    with KafkaBroker({"log.cleaner.backoff.ms": "1000"}) as broker:
        yield broker
