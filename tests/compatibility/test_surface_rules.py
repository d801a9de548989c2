"""Each reader lets compatible changes of a small example pass, and names those that break programs.

A case has a text of the example, its replacement, and a part of the expected break, or None if it is compatible.
"""

import json

import pytest
import surface_cpp
import surface_metrics
import surface_programs
import surface_schemas
import surface_sql
from deliberate_changes import complaints
from postgres import UNSYNCED, PostgresCluster
from released_manual import own_name, shown
from surface import Surface, breaks


def check(read, example, before, after, expected):
    assert example.count(before) == 1
    found = breaks(read(example), read(example.replace(before, after)))
    assert any(expected in line for line in found) if expected else not found, found


HEADER = """namespace concordat {
enum class Vote { yes, no };
struct Options {
    int port = 80;
    int workers{4};
};
class Store {
public:
    Store(int size);
    int read(int key, bool stale = false) const;
    virtual void close();
private:
    int size_;
};
namespace typing { int helper(); }
}
"""


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("{4};", " = 4; ///< a comment\n int added{};", None),
        ("key, bool stale = false) const", "id,\n bool stale = false, int tries = 1) const noexcept", None),
        ("no }", "no, maybe }", None),
        ("int size_;", "virtual void flush();", None),
        ("namespace typing { int helper(); }", "struct Added { virtual void run() = 0; };", None),
        ("int port", "int added;\n int port", "port is member 1"),
        ("{4};", "{5};", "workers defaults to 4"),
        ("{4};", "{4};\n Options();", "needs no constructor"),
        ("int port", "long port", "port has type int"),
        ("yes, no", "no, yes", "yes is enumerator 1"),
        ("= false", "= true", "false by default"),
        (" = false", "", "read(int) const"),
        ("int read", "void read", "returns int"),
        ("Store(int", "explicit Store(int", "is explicit"),
        ("size);", "size) = delete;", "Store(int)"),
        ("close()", "close(int how = 0)", "close() can be overridden"),
        ("close()", "close() = 0", "requires an override"),
        ("int size_;", "virtual void flush() = 0;", "requires an override"),
    ],
)
def test_declarations(before, after, expected, tmp_path):
    def read(text):
        (tmp_path / "store.hpp").write_text(text)
        return surface_cpp.declarations(tmp_path)

    check(read, HEADER, before, after, expected)


def test_a_declaration_may_move_only_to_an_included_header(tmp_path):
    def read(first, second):
        (tmp_path / "first.hpp").write_text(first)
        (tmp_path / "second.hpp").write_text(second)
        return surface_cpp.declarations(tmp_path)

    old = read(HEADER, "")
    assert breaks(old, read("#include <second.hpp>\n", HEADER)) == []
    assert "lost: concordat::Vote is in <first.hpp>" in breaks(old, read("", HEADER))


API = """
paths:
  /orders:
    post:
      tags: [TAG]
      operationId: order
      parameters: [{in: query, name: wait}]
      requestBody: {content: {json: {schema: {$ref: '#/components/schemas/Order'}}}}
      responses: {200: {content: {json: {schema: {$ref: '#/components/schemas/Receipt'}}}}}
components:
  schemas:
    Order: {required: [sku], properties: {sku: {enum: [lamp, desk]}, count: {minimum: 1, maximum: 9, default: 2}}}
    Receipt: {required: [id], properties: {id: {type: string}, state: {enum: [paid]}, why: {x-known-values: [late]}}}
"""


@pytest.mark.parametrize(
    ("tag", "before", "after", "expected"),
    [
        ("locks", "count:", "gift: {required: [text]}, count:", None),
        ("locks", "[sku]", "[]", None),
        ("locks", "[id]", "[id, state]", None),
        ("locks", "desk", "desk, chair", None),
        ("locks", "[late]", "[late, lost]", None),
        ("locks", "1, maximum: 9", "0, maximum: 10", None),
        ("locks", "[sku]", "[sku, count]", "new: sent Order requires count"),
        ("locks", "[id]", "[]", "lost: received Receipt always has id"),
        ("locks", "desk", "chair", "stricter: sent Order.sku"),
        ("locks", "paid", "paid, open", "state has enum paid"),
        ("locks", "[late]", "[]", "knows late"),
        ("locks", "string", "[string, 'null']", "id has type string"),
        ("locks", "minimum: 1", "minimum: 2", "has a minimum"),
        ("locks", "maximum: 9", "maximum: 8", "has a maximum"),
        ("locks", "default: 2", "default: 3", "has default 2"),
        ("locks", "[sku]", "[sku], additionalProperties: false", "restricts additionalProperties"),
        ("locks", "wait", "wait, required: true", "requires query wait"),
        ("locks", "post", "put", "lost: POST /orders"),
        ("participant", "[sku]", "[sku, count]", None),
        ("participant", "[sku]", "[]", "always has sku"),
        ("participant", "[id]", "[id, state]", "requires state"),
    ],
)
def test_operations(tag, before, after, expected):
    check(surface_schemas.api, API.replace("TAG", tag), before, after, expected)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [('"pods": 3', '"pods": 3, "zone": ""', None), (": 3", ": 1", "pods defaults to 3"), ("1, ", "", "stricter")],
)
def test_values(before, after, expected, tmp_path):
    def read(text):
        for name, content in zip(("values.yaml", "values.schema.json"), json.loads(text), strict=True):
            (tmp_path / "shop" / name).write_text(json.dumps(content))
        return surface_schemas.charts(tmp_path)

    (tmp_path / "shop").mkdir()
    check(read, '[{"pods": 3}, {"properties": {"pods": {"enum": [1, 3]}}}]', before, after, expected)


HELP = """Options:
  -o,--output TEXT:{table,json}=table (Env:OUTPUT)
                              The format
  --slots UINT:INT in [1 - 10]
  --try                       Do not wait
"""


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("The format", "How to print", None),
        ("json", "json,yaml", None),
        ("--try", "--new Excludes: --try\n  --try Excludes: --new", None),
        ("--try", "--new TEXT REQUIRED\n  --try", "requires --new"),
        ("--try", "--try Excludes: --slots", "excludes --slots"),
        ("--try", "--try TEXT", "is a switch"),
        ("-o,", "", "-o means --output"),
        (",json", "", "has choices"),
        ("=table", "=json", "defaults to table"),
        ("OUTPUT", "FORMAT", "reads OUTPUT"),
        ("10", "9", "has a maximum"),
    ],
)
def test_flags(before, after, expected):
    def read(text):
        surface_programs.add_help(surface := Surface(), "run", text)
        return surface

    check(read, HELP, before, after, expected)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [("Help", "More; help", None), ("Gauge", "Counter", "is a gauge"), ("state", "kind", "label state")],
)
def test_families(before, after, expected):
    def read(text):
        surface_metrics.add_cpp(surface := Surface(), "node", text)
        return surface

    code = 'out.family("concordat_claims", "Help.", MetricType::Gauge); out.value(1, {{"state", name}});'
    check(read, code, before, after, expected)


def test_functions():
    function = "CREATE FUNCTION f(a int, b int = 1) RETURNS int LANGUAGE sql AS 'SELECT a';"
    sql = function + "CREATE TABLE concordat_outbox (topic text);"
    with PostgresCluster(settings=UNSYNCED) as server:
        for case in (
            ("= 1", "= 1, c int = 2", None),
            ("= 1", "= 2", "1 by default"),
            ("b int", "c int", "f(a int4, b int4)"),
            (function, function + function.replace("= 1", "= 1, c int = 2"), "is ambiguous"),
            ("topic text", "topic text, kind text NOT NULL", "requires kind"),
        ):
            check(lambda text: surface_sql.postgresql(server, text), sql, *case)


@pytest.mark.parametrize(
    ("changed", "passes"),
    [
        ({}, True),
        ({"upgrade_step": "Set b"}, False),
        ({"gain": ""}, False),
        ({"upgrade_step": ""}, False),
        ({"upgrade_step": "Set c"}, False),
        ({"breaks": []}, False),
        ({"breaks": ["lost: a", "lost: b"]}, False),
    ],
)
def test_a_deliberate_change_needs_its_gain_and_upgrade_step(changed, passes):
    changelog = "### Upgrading from 1.0.0\nSet a\n### Added\nSet c\n### Upgrading from 0.9.0\nSet b\n"
    entry = {"breaks": ["lost: a"], "gain": "No data is lost.", "upgrade_step": "Set a"} | changed
    assert (complaints(["lost: a"], [entry], "1.0.0", changelog) == []) == passes


@pytest.mark.parametrize(
    ("subject", "name"),
    [
        ("concordat::Store::read(concordat::Key) const returns int", "read"),
        ("concordat::Store::~Store() is noexcept", "Store"),
        ("concordat::Store::operator==(Store) const", "Store"),
        ("concordat_publish(topic text) returns uuid", "concordat_publish"),
        ("concordat_sdk.saga.Saga.stop(self, reason: str) -> NoReturn", "stop"),
        ("concordat_sdk.saga.Saga.__init__(self) -> None", "Saga"),
        ("concordat.Rehearsal$Step: final class concordat.Rehearsal$Step", "Step"),
        ("concordat.Group.new: concordat.Group(String)", "Group"),
        ("concordat.Client.Status pointer method func(context.Context)", "Status"),
        ("concordat-sdk Lock > readonly token: number", "token"),
        ("concordat-sdk/kafka Consumer > constructor(store: Store<Tx>)", "Consumer"),
        ("concordat-sdk/pg PgStore: class", "PgStore"),
    ],
)
def test_a_subject_has_an_own_name(subject, name):
    assert own_name(subject) == name


def test_only_the_names_of_the_released_manual_are_guarded():
    """Only the internals name `concordat_seen`."""
    of_the_manual = ["lost: concordat_publish(topic text)", "new: concordat::Service is final"]
    assert (
        shown([*of_the_manual, "lost: concordat_seen(text)", "lost: concordat::Service::unheard_of"]) == of_the_manual
    )
