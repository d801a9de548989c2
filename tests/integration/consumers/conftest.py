"""The tests of one pytest worker share a broker."""

import pytest
from kafka import KafkaBroker


@pytest.fixture(scope="session")
def shared_broker():
    with KafkaBroker() as broker:
        yield broker
