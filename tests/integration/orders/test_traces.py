"""One trace from the customer's request to the shipment, whoever made its parts."""

import secrets

from stack import call, wait_until

# service: the spans that an order must leave there. Coordinators forward, so which nodes take part differs.
EXPECTED = {
    "order": {"POST", "submit transaction", "prepare order", "commit order"},
    "inventory": {"prepare inventory", "commit inventory"},
    "concordatd": {"PUT /v1/transactions/{xid}", "POST /v1/transactions/{xid}/commit",
                   "prepare order", "prepare inventory", "commit order", "commit inventory"},
    "concordat-relay": {"publish outbox.event.order"},
    "shipping": {"process outbox.event.order"},
}


def names_by_service(spans):
    names = {service: set() for service in EXPECTED}
    for span in spans:
        names[span.service].add(span.name)
    return names


def test_an_order_is_one_trace_through_all_services(shop, events, collector):
    """Every span hangs on one that was recorded, up to the customer's own; what vendors added arrives as well."""
    trace, customer = secrets.token_hex(16), secrets.token_hex(8)
    answer = call("POST", f"{shop.orders_url}/orders", {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 10},
                  headers={"traceparent": f"00-{trace}-{customer}-01", "tracestate": "vendor=1"})
    assert answer.status == 201, answer

    def complete():
        """Each program sends its spans on its own, so a child may be there before its parent."""
        found = collector.trace(trace)
        known = {span.span_id for span in found} | {customer}
        return names_by_service(found) == EXPECTED and all(span.parent_id in known for span in found) and found

    spans = wait_until(complete, "all spans have arrived, each with its parent",
                       explain=lambda: f"{collector.trace(trace)}\n{events.log_tails()}")
    assert [span.service for span in spans if span.parent_id == customer] == ["order"]
    [submission] = [span for span in spans if span.name == "submit transaction"]
    assert (submission.attributes["concordat.outcome"], submission.failed) == ("committed", False)
    [shipment] = [span for span in spans if span.service == "shipping"]
    [record] = [record for record in events.records() if trace in str(record["headers"])]
    assert ["tracestate", "vendor=1"] in record["headers"]
    assert shipment.attributes["messaging.message.id"] == dict(record["headers"])["id"]


def test_a_refusal_is_seen_in_the_trace(shop, collector):
    """Nobody has that many desks: the span of the branch says why the order failed."""
    trace = secrets.token_hex(16)
    call("POST", f"{shop.orders_url}/orders", {"customer": "ada", "sku": "desk", "quantity": 600, "amount": 1},
         headers={"traceparent": f"00-{trace}-{secrets.token_hex(8)}-01"})
    votes = wait_until(lambda: [span.attributes["concordat.vote"] for span in collector.trace(trace)
                                if span.service == "inventory" and span.name == "prepare inventory"], "the vote's span")
    assert votes == ["no"]


def test_what_is_not_sampled_is_not_recorded(shop, collector):
    """The customer's tracer has decided for all that follow."""
    quiet, loud = secrets.token_hex(16), secrets.token_hex(16)
    for trace, flags in ((quiet, "00"), (loud, "01")):
        call("POST", f"{shop.orders_url}/orders", {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 10},
             headers={"traceparent": f"00-{trace}-{secrets.token_hex(8)}-{flags}"})
    wait_until(lambda: {"order", "inventory", "concordatd"} <= {span.service for span in collector.trace(loud)},
               "the other trace has arrived")
    assert collector.trace(quiet) == []
