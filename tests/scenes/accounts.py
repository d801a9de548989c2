"""An account whose balance the requests of a scene change and read."""

from stack import wait_until
from stage import new_id


def account(store):
    key = new_id()
    store.sql(f"INSERT INTO account VALUES ('{key}', 100)")
    return key


def debit(key):
    return ["sql", f"UPDATE account SET v = v - 10 WHERE k = '{key}'"]


def look(key):
    """A read whose result the scene can see."""
    return ["sql", f"INSERT INTO fact SELECT k, concat(v) FROM account WHERE k = '{key}'"]


def books(store, key):
    """The balance, and what each `look` has seen."""
    seen = sorted((int(one) for (one,) in store.sql(f"SELECT v FROM fact WHERE k = '{key}'")), reverse=True)
    return store.sql(f"SELECT v FROM account WHERE k = '{key}'")[0][0], seen


def is_free(store, key):
    return bool(store.sql(f"SELECT k FROM account WHERE k = '{key}' FOR UPDATE SKIP LOCKED"))


def assert_rolled_back(store, node, chain, key):
    assert node.outcome(chain.xid) == "aborted"
    wait_until(lambda: is_free(store, key), "the row is free")
    assert (books(store, key), store.prepared()) == ((100, []), [])
