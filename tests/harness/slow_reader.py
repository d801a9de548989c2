"""A client that works through a large result steadily, so that its receive buffer stays full for 15 seconds."""

import time

SMALL_ROWS, LARGE_ROWS, PAUSE_MS = 1500, 30, 10
# The small rows fit into one read of libpq's. The large ones behind them fill the buffers of any kernel.
QUERY = (
    f"SELECT repeat('x', CASE WHEN n > {SMALL_ROWS} THEN 1000000 ELSE 1 END)"
    f" FROM generate_series(1, {SMALL_ROWS + LARGE_ROWS}) AS n"
)


def read_slowly(connection):
    """Takes a connection of psycopg, which raises OperationalError if the server ends the session."""
    rows = 0
    for _ in connection.cursor().stream(QUERY):
        time.sleep(PAUSE_MS / 1000)
        rows += 1
    assert rows == SMALL_ROWS + LARGE_ROWS
