#!/bin/sh
# keep-backups.sh PREFIX COUNT: gives PREFIX-latest.state a second name with the time, and deletes all such names but the newest COUNT.
#
# Other files stay. Among them is the last backup of a lost group, which `concordat cluster save` keeps as
# PREFIX-latest.state.GROUP-ENTRY.
set -eu

prefix=$1
count=$2
dated="$prefix-$(date -u +%Y%m%dT%H%M%SZ).state"
ln -f "$prefix-latest.state" "$dated" || cp "$prefix-latest.state" "$dated"
sync "$dated"

# The shell sorts the names, so the oldest comes first.
set -- "$prefix"-[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z.state
while [ "$#" -gt "$count" ]; do
    rm -f "$1"
    shift
done
ls -l "$prefix"-*
