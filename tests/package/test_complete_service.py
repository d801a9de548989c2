"""Builds the programs of docs/guides/cpp-service.md against the installed SDK, and runs them."""

import os
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import manual
import pytest
from postgres import UNSYNCED, PostgresCluster
from stack import Cluster, Program, call, free_ports, program, wait_until

ORDERS, CHECK_OUT, EMBEDDED = manual.blocks("docs/guides/cpp-service.md", "cpp")
ARGUMENTS = {
    "main()": "main(int, char** argv)",
    '"dbname=sales"': "argv[1]",
    '"http://127.0.0.1:8700"': "argv[2]",
    "8080": "std::stoi(argv[3])",
    "8081": "std::uint16_t(std::stoi(argv[4]))",
}
ONLY_STEPS = ".tables = tables, .postgres = {.needs_prepared_transactions = false},"
CHECKOUT_ROUTE = """if (request.method == "PUT") {
    const auto done = check_out(service, request.target.substr(1), {.branches = {{"inventory", request.body}}});
    return respond(text(200, done ? std::string(name_of(done->outcome.value())) : done.error().detail));
} """
MORE_CMAKE = """find_package(PkgConfig)
pkg_check_modules(httplib REQUIRED IMPORTED_TARGET cpp-httplib)
add_executable(embedded embedded.cpp)
target_link_libraries(embedded PRIVATE concordat::service PkgConfig::httplib)
"""


@pytest.fixture(scope="module")
def built(installed, tmp_path_factory):
    folder, embedded = tmp_path_factory.mktemp("complete-service"), EMBEDDED
    for constant, argument in ARGUMENTS.items():
        assert constant in embedded
        embedded = embedded.replace(constant, argument)
    (folder / "embedded.cpp").write_text(embedded)
    orders = ORDERS.replace(".tables = tables,", ONLY_STEPS).replace("void route(", CHECK_OUT + "void route(")
    (folder / "main.cpp").write_text(orders.replace("    if (request.method", CHECKOUT_ROUTE + "if (request.method", 1))
    cmake = manual.blocks("docs/sdk/cpp.md", "cmake")[0].replace("inventory", "orders")
    (folder / "CMakeLists.txt").write_text(cmake + MORE_CMAKE)
    options = ["-GNinja", f"-DCMAKE_PREFIX_PATH={installed}", "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache"]
    subprocess.run(["cmake", *options, "."], cwd=folder, check=True)
    subprocess.run("ninja", cwd=folder, check=True, env=os.environ | {"CCACHE_BASEDIR": str(folder.parent)})
    return folder


class Site:
    """A node, the shop's inventory, and the page's service on a server without prepared transactions."""

    def __init__(self, stack, folder):
        self.stack, self.folder = stack, folder
        self.server = stack.enter_context(PostgresCluster(settings=UNSYNCED))
        self.plain = stack.enter_context(PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED))
        nodes = stack.enter_context(Cluster(1, folder))
        nodes.start()
        self.node = nodes.urls[0]
        self.serve(program("inventory-service"), self.server)
        self.orders = self.serve(folder / "orders", self.plain)
        self.server.execute("postgres", "INSERT INTO stock VALUES ('desk', 2), ('chair', 9), ('lamp', 64)")

    def serve(self, executable, server):
        [port] = free_ports(1)
        flags = ["--listen", f"127.0.0.1:{port}", "--coordinator", self.node, "--database", server.url()]
        return self.start([executable, *flags], port)

    def start(self, command, port):
        process = Program(command[0].name, command, self.folder / f"{port}.log")
        self.stack.callback(process.kill)
        process.start()
        process.wait_for_url(f"http://127.0.0.1:{port}/readyz")
        return f"http://127.0.0.1:{port}"

    def submit(self, **body):
        return call("PUT", f"{self.node}/v1/transactions/{uuid.uuid4()}", body | {"wait_for": "completion"})

    def left(self, sku):
        wait_until(lambda: not self.server.prepared_transactions(), "the branches end")
        return self.server.execute("postgres", "SELECT quantity FROM stock WHERE sku = %s", (sku,))[0][0]


@pytest.fixture(scope="module")
def site(built):
    with ExitStack() as stack:
        yield Site(stack, built)


@pytest.fixture
def balance(site):
    site.plain.execute("postgres", "DELETE FROM account; INSERT INTO account VALUES ('ada', 10)")
    return lambda: site.plain.execute("postgres", "SELECT balance FROM account")[0][0]


def paying(amount, operation="pay"):
    payment = {"customer": "ada", "amount": amount}
    return {"participant": "orders", "payload": {"operation": operation, "payload": payment}}


def test_a_local_payment_commits_or_says_why_not(site, balance):
    answers = [call("POST", f"{site.orders}/payments", {"customer": "ada", "amount": one}) for one in (7, 7, -1)]
    assert ([one.status for one in answers], answers[1].text, balance()) == ([200, 409, 400], "out of money", 3)


def test_an_order_returns_its_number_also_to_a_retry(site):
    order = {"customer": "ada", "lines": [{"sku": "desk", "quantity": 1}, {"sku": "chair", "quantity": 2}]}
    answers = [call("POST", f"{site.orders}/orders", order | {"id": name}) for name in "abac"]
    assert [(one.status, one.text) for one in answers[:3]] == [(201, "1"), (201, "2"), (201, "1")]
    assert (answers[3].status, "out of stock" in answers[3].text, site.left("desk")) == (409, True, 0)
    lines = site.plain.execute("postgres", "SELECT * FROM purchase_line WHERE purchase = 2 ORDER BY sku")
    assert lines == [(2, "chair", 2), (2, "desk", 1)]


def test_a_refused_checkout_can_be_tried_again_and_commits_once(site):
    def check_out(_=None):
        return call("PUT", f"{site.orders}/cart", {"sku": "sofa", "quantity": 1}).text

    site.plain.execute("postgres", "CREATE TABLE checkout (cart text PRIMARY KEY, refusals bigint)")
    assert [check_out(), check_out()] == ["aborted"] * 2
    site.server.execute("postgres", "INSERT INTO stock VALUES ('sofa', 5)")
    with ThreadPoolExecutor(8) as customers:
        assert (set(customers.map(check_out, range(8))), site.left("sofa")) == ({"committed"}, 4)


def test_an_operation_has_its_own_undo(site, balance):
    steps = [paying(amount) | {"name": f"pay-{amount}", "compensation": {}} for amount in (4, 7)]
    assert (site.submit(protocol="saga", steps=steps).member("outcome"), balance()) == ("aborted", 10)
    assert (site.submit(protocol="saga", steps=steps[:1]).member("outcome"), balance()) == ("committed", 6)


def test_what_the_service_cannot_do_is_refused_with_the_cause(site, balance):
    assert "this service has: enter, pay" in site.submit(branches=[paying(1, "steal")]).member("detail")
    assert "max_prepared_transactions" in site.submit(branches=[paying(1), paying(2)]).member("detail")
    assert balance() == 10


def test_orders_that_fill_the_threads_of_an_existing_server_commit(site):
    own, second = free_ports(2)
    site.server.create_database("sales")
    site.start([site.folder / "embedded", site.server.url("sales"), site.node, own, second], second)

    def buy(number):
        return wait_until(lambda: call("PUT", f"http://127.0.0.1:{own}/lamps/{number}", {}).status, "an answer")

    with ThreadPoolExecutor(16) as customers:
        assert set(customers.map(buy, range(64))) == {201}
    assert (site.left("lamp"), site.server.execute("sales", "SELECT count(*) FROM sale")) == (0, [(64,)])
