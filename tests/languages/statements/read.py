"""Prints what the Python library reads from each statement. ../test_statement_readers.py describes the format."""

import sys

from concordat_sdk._internal.inner.statements import read_statement

for record in sys.stdin.buffer.read().decode().split("\x1e"):
    dialect, sql, *values = record.split("\x1f")
    read = read_statement(sql, values, is_mysql=dialect == "mysql")
    print(
        read.effect.name.lower(),
        *(f"local:{name}" for name in (*read.local, *read.unclear)),
        *(f"session:{name}" for name in read.session),
        "hides_setting" if read.hides_setting else "",
        *(flag for flag in ("unlocks", "notifies", "locks_table") if getattr(read, flag)),
    )
