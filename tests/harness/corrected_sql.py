"""A copy of the SQL sources, in which a test corrects functions as a later version would."""

import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from sql_generator.outputs import outdated
from stack import wait_until

MIGRATIONS = Path(__file__).resolve().parents[2] / "migrations"


class CorrectedSql:
    def __init__(self, root):
        self.root = root
        self.folder = root / "migrations"
        shutil.copytree(MIGRATIONS, self.folder)

    def edit(self, file, old, new):
        path = self.folder / "functions" / file
        text = path.read_text(encoding="utf-8")
        assert text.count(old) == 1, f"{file} has {old} {text.count(old)} times"
        path.write_text(text.replace(old, new), encoding="utf-8")
        return self

    def plant(self, bug):
        bug.plant(self.root)
        return self

    def revert(self):
        shutil.copytree(MIGRATIONS / "functions", self.folder / "functions", dirs_exist_ok=True)
        return self

    def generate(self, name=None):
        """Returns the texts of the new migrations, PostgreSQL's first. By default each call adds a migration."""
        files = outdated(self.root, name or f"corrections_{len(list(self.folder.glob('*/*.up.sql')))}")
        for path, text in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return [text for path, text in files.items() if path.name[0].isdigit()]

    def bundle(self, suffix=""):
        return (self.folder / f"participant{suffix}.sql").read_text(encoding="utf-8")


@contextmanager
def under_load(transact):
    """Three threads call `transact(xid)` before, during and after the block. Yields the list of their xids."""
    xids, stop = [], threading.Event()

    def work(thread):
        while not stop.is_set():
            xid = f"load-{thread}-{len(xids)}"
            transact(xid)
            xids.append(xid)

    def wait_for_more():
        wanted = len(xids) + 9
        wait_until(lambda: len(xids) >= wanted or any(one.done() for one in threads), "transactions go on")

    with ThreadPoolExecutor(3) as pool:
        threads = [pool.submit(work, thread) for thread in range(3)]
        try:
            wait_for_more()
            yield xids
            wait_for_more()
        finally:
            stop.set()
            for thread in threads:  # A failed thread may have left a prepared branch, for which the block has waited.
                thread.result()
