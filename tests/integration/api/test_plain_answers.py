"""What a real node makes of the answers and hooks of plain services. tests/unit/api has the tables of all cases."""

import http.client
import json

import pytest
from api_client import Api
from plain_stage import KEY, NEITHER, begin, ended, events, functions, phases, read, services, step, until

PAGE = (404, b"<html><body>404 Not Found</body></html>", {"Content-Type": "text/html"})


@pytest.fixture
def make(cluster):
    with services(cluster) as maker:
        yield maker


def test_a_gateway_does_not_refuse_a_charge_whose_answer_was_lost(api, make, xid):
    cards = make(functions(KEY, lingers="100ms"))
    cards.script("silent", PAGE, PAGE, 404, 404)
    begin(api, xid, step(cards))
    assert (ended(api, xid)["outcome"], cards.books) == ("committed", {"pay": 1})


def test_a_refusal_inside_a_200_aborts_the_saga(api, make, xid):
    verdict = {"at": "/resultCode", "done": ["Authorised"], "refused": ["Refused"]}
    plain = functions(KEY, answers={"200": verdict})
    plain["undo"]["answers"] = {"200": "done"}
    rooms, cards = make(functions(KEY)), make(plain)
    cards.script((200, {"resultCode": "Refused"}, {}))
    begin(api, xid, step(rooms, "room"), step(cards))
    saga = ended(api, xid)
    assert (phases(saga), rooms.books) == (["undone", "refused"], {"room": 0})
    assert saga["detail"] == f'{cards.name}: status 200, /resultCode is "Refused"'


def test_an_undo_goes_to_the_location_of_its_step_and_believes_no_page(api, make, xid):
    undo = {"method": "DELETE", "path": "{/result}", "repeats": True, "answers": {"404": "done"}}
    rooms = make({**functions(KEY, result={"$": "/headers/location"}), "undo": undo})
    stock = make(functions(NEITHER))
    rooms.script((201, b"", {"Location": f"{rooms.url}/undo/7?order=room"}), PAGE)
    stock.script(400)
    begin(api, xid, step(rooms, "room"), step(stock, "stock"))
    assert phases(ended(api, xid)) == ["undone", "refused"]
    assert [(one.method, one.target) for one in rooms.calls[1:]] == [("DELETE", "/undo/7?order=room")] * 2


def test_a_follower_takes_hooks_as_services_send_them_and_a_strange_state_is_shown(three_nodes, specification, xid):
    api = Api(three_nodes.follower().url, specification)

    def send(method, target, media_type, body):
        connection = http.client.HTTPConnection(api.url.removeprefix("http://"), timeout=30)
        try:
            connection.request(method, target, body, {"Content-Type": media_type})
            return connection.getresponse().status
        finally:
            connection.close()

    with services(three_nodes) as make:
        told = {"answers": {"202": "wait"}, "hook": {"at": "/state", "done": ["ready"], "wait": ["busy"]}}
        jobs = make({**functions(NEITHER, **told), "hooks_url": api.url})
        jobs.script(202)
        begin(api, xid, step(jobs), timeout="5m")
        until(api, xid, lambda saga: "step_accepted" in events(saga))
        hook = jobs.calls[0].headers["concordat-hook"].removeprefix(api.url)
        assert send("POST", hook, "application/cloudevents+json", json.dumps({"state": "canceled"})) == 200
        (branch,) = read(api, xid)["branches"]
        assert (branch["phase"], '/state is "canceled"' in branch["last_error"]) == ("running", True)
        assert api("PUT", hook, {"state": "busy"}).status == 200
        assert "last_error" not in read(api, xid)["branches"][0]
        assert send("POST", hook, "text/xml", "<ready/>") == 415
        form = "application/x-www-form-urlencoded"
        assert send("POST", f"/v1/transactions/{xid}/abort", form, "{}") == 415
        assert send("POST", hook, form, "state=ready&by=Zo%C3%AB") == 200
        assert ended(api, xid)["branches"][0]["result"] == {"state": "ready", "by": "Zo\u00eb"}


@pytest.mark.parametrize(
    "answer", [(202, {}, {}), (200, b"<html>Please sign in</html>", {"Content-Type": "text/html"})]
)
def test_a_202_and_a_page_prove_nothing_unless_they_are_listed(api, make, xid, answer):
    listed, unlisted = make(functions(NEITHER, answers={str(answer[0]): "done"})), make(functions(NEITHER))
    for service in (listed, unlisted):
        service.script(answer)
    begin(api, xid, step(listed, "room"), step(unlisted))
    room, pay = until(api, xid, lambda saga: phases(saga)[1] == "in_doubt")["branches"]
    assert (room["phase"], f'{{"{answer[0]}": "done"}}' in pay["last_error"]) == ("done", True)
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "reason": "books"})


def test_a_stored_refusal_counts_at_once(api, make, xid):
    cards = make(functions(KEY, lingers="1h", stores_refusals=True, answers={"402": "refused"}))
    cards.script("lost", 400, 402)  # only a listed status is a refusal
    begin(api, xid, step(cards, pivot=True))
    saga = ended(api, xid)
    assert (saga["reason"], saga["detail"], len(cards.calls)) == ("participant_refused", f"{cards.name}: status 402", 3)
