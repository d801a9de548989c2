"""How requests reach a plain service, and how its answers come back: connections, sizes, codings and credentials."""

import pytest
from plain_stage import KEY, NEITHER, begin, ended, functions, services, step


@pytest.fixture
def make(cluster):
    with services(cluster) as maker:
        yield maker


def test_a_call_that_cannot_be_repeated_gets_a_new_connection(api, make, xid):
    mail, cards = make(functions(NEITHER)), make(functions(KEY))
    begin(api, xid, *(step(service, f"{service.name}-{number}") for service in (mail, cards) for number in range(4)))
    ended(api, xid)
    assert len({seen.connection for seen in mail.calls}) == 4
    assert [seen.headers.get("connection") for seen in mail.calls + cards.calls] == ["close"] * 4 + [None] * 4
