"""One article on sale at the reference installation, across zones, with each shape of an order in turns.

    build/venv/bin/python tests/bench/sale.py [--seconds 3] [--rounds 3]

README.md in this folder has the method, and publish.py lists the programs to build.
"""

import argparse
import json
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

from distances import PLACES, Bench

# isort: split
from machines import in_own_network
from orders import ROWS
from reference_installation import DATABASES, ReferenceInstallation, fetch_packages
from stack import call

BUYERS, OTHERS, SLOTS = 32, 2, 12
GOODS = {"participant": "inventory", "payload": {"sku": "sku-0", "quantity": 1}}
ORDER = {"participant": "order", "payload": {"customer": "buyer-{row}", **GOODS["payload"], "amount": 1}}
TWO_PHASES = {"branches": [ORDER, GOODS]}
PIVOT = {
    "protocol": "saga",
    "steps": [ORDER | {"name": "order", "hold": True}, GOODS | {"name": "goods", "pivot": True}],
}
# The article and the customers of these orders are not those of the sale.
OTHER_GOODS = json.dumps(TWO_PHASES).replace("sku-0", "other-{row}").replace("buyer", "customer")
# The inventory's program, and the transaction.
SHAPES = {
    "2pc": ("inventory-service", TWO_PHASES),
    "lock": ("inventory-service", TWO_PHASES | {"locks": [{"name": "sku:sku-0"}]}),
    "pivot": ("inventory-service", PIVOT),
    "pivot with slots": ("inventory-service", PIVOT | {"locks": [{"name": "sku:sku-0", "slots": SLOTS}]}),
    "reservation": ("reserving_inventory", TWO_PHASES),
}


class Sale(Bench):
    def __init__(self, site: ReferenceInstallation, seconds: float) -> None:
        super().__init__(site, seconds, 8)
        self.inventory = "inventory-service"
        numbers = f"FROM generate_series(0, {ROWS - 1}) n"
        site.sql("order", f"INSERT INTO customer_balance SELECT 'buyer-' || n, 1e9 {numbers}")
        site.sql("inventory", f"INSERT INTO stock SELECT 'other-' || n, 1e9 {numbers}")
        site.links.delay(PLACES["zones"][0])
        site.slow_syncs(PLACES["zones"][1])

    def use_inventory(self, name: str) -> None:
        if name == self.inventory:
            return
        self.inventory = name
        self.site.hosts.switch_off("inventory-1")
        self.site.hosts.start("inventory-1", f"set -a; . /etc/concordat/services/inventory/service.env; exec {name}")
        self.site.wait(lambda: call("GET", "https://inventory-1:8080/readyz").status == 200, "it is ready")
        self.load(BUYERS, "--transaction", OTHER_GOODS, seconds=0.5)  # It opens its connections.
        self.wait_until_settled()

    def sell(self, shape: str) -> tuple[float, float]:
        """Returns the rate of the sale, and that of the orders for other goods at the same time."""
        inventory, transaction = SHAPES[shape]
        self.use_inventory(inventory)
        # Beside plain 2PC, an order for other goods takes over a second, and a window without a commit is an error.
        window = {"seconds": self.seconds * (2 if shape == "2pc" else 1), "warm_up": 1.5}
        with ThreadPoolExecutor() as threads:
            sale = threads.submit(self.load, BUYERS, "--transaction", json.dumps(transaction), **window)
            others = threads.submit(self.load, OTHERS, "--transaction", OTHER_GOODS, **window)
        self.wait_until_settled()
        return sale.result()["per_second"], others.result()["per_second"]

    def without_sale(self) -> tuple[float, float]:
        """Returns the rate of a bare UPDATE of one row, and then that of the orders for other goods."""
        command = [self.site.hosts.postgres_programs / "pgbench", "--no-vacuum", "--client=8", "--file=-"]
        command += [f"--time={round(self.seconds)}", f"postgresql://postgres:secret@db-1/{DATABASES['inventory']}"]
        update = "UPDATE stock SET quantity = quantity - 1 WHERE sku = 'sku-1'"
        printed = subprocess.run(command, input=update, text=True, capture_output=True, check=True).stdout
        others = self.load(OTHERS, "--transaction", OTHER_GOODS, seconds=self.seconds / 2)
        return float(re.findall(r"tps = ([\d.]+)", printed)[0]), others["per_second"]

    def check_books(self) -> None:
        taken = self.site.sql("inventory", "SELECT 1e9 - quantity FROM stock WHERE sku = 'sku-0'")
        assert taken == self.site.sql("order", "SELECT count(*) FROM order_line WHERE sku = 'sku-0'")


def measure(folder: Path, seconds: float, rounds: int) -> dict[str, dict[str, float]]:
    """Returns the medians for each shape, and under "bare" those without a sale."""

    @in_own_network
    def play() -> None:
        with ReferenceInstallation(folder, replicas=1) as site:
            sale = Sale(site, seconds)
            runs = [{"bare": sale.without_sale()} | {one: sale.sell(one) for one in SHAPES} for _ in range(rounds)]
            sale.check_books()
            results.write_text(json.dumps(runs))

    results = folder / "results.json"
    fetch_packages()
    play()
    runs = json.loads(results.read_text())
    return {
        shape: {
            "sale": median(run[shape][0] for run in runs),
            "share": median(run[shape][0] / run["bare"][0] for run in runs),
            "others": median(run[shape][1] for run in runs),
        }
        for shape in runs[0]
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--rounds", type=int, default=3)
    chosen = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        for shape, run in measure(Path(folder), chosen.seconds, chosen.rounds).items():
            print(f"{shape}: {run['sale']:.0f}/s, {run['share']:.0%} of the UPDATE; other goods {run['others']:.0f}/s")


if __name__ == "__main__":
    main()
