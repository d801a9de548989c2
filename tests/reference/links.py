"""The links between the machines of a test: each can be delayed or silenced.

A silenced link drops packets where they arrive, so the sender learns nothing, not even from ARP. A delayed link leads
through programs/delay_line.cpp, which needs access to /dev/net/tun. All other links stay in the kernel.
"""

import fcntl
import itertools
import mmap
import os
import struct
import subprocess

from stack import program

_TUNSETIFF, _TUN_WITHOUT_HEADERS = 0x400454CA, 0x1001
_ADDRESSES = 256  # as in delay_line.cpp


def _configure(machine, command, lines):
    with machine.inside():
        subprocess.run(command, input="\n".join(lines) + "\n", text=True, check=True)


class Links:
    """`machines` maps names to machines whose addresses end in 1, 2 and so on."""

    def __init__(self, machines, folder):
        self._machines, self._folder = machines, folder
        self._unheard = {name: set() for name in machines}
        self._delays = None

    def silence(self, some, others=None):
        """Nothing passes between `some` and `others` any more. By default the others are all remaining machines."""
        others = set(self._machines) - set(some) if others is None else others
        for here, there in ((some, others), (others, some)):
            for name in here:
                self._ignore(name, self._unheard[name] | set(there))

    def restore(self):
        """Ends every silence. Delays stay."""
        for name, unheard in self._unheard.items():
            if unheard:
                self._ignore(name, set())

    def delay(self, milliseconds, some=None, others=None):
        """Sets the time of a round trip between `some` and `others`. Each is all machines by default."""
        self._delays = self._delays or self._start_line()
        numbers = {name: number for number, name in enumerate(self._machines, 1)}
        pairs = itertools.product(some or self._machines, others or self._machines)
        routes = {name: [] for name in self._machines}
        for here, there in {way for pair in pairs for way in (pair, pair[::-1]) if pair[0] != pair[1]}:
            cell = numbers[here] * _ADDRESSES + numbers[there]
            struct.pack_into("I", self._delays, 4 * cell, round(milliseconds * 1000 / 2))
            to, source = self._machines[there].address, self._machines[here].address
            routes[here].append(f"route replace {to} dev {'delayed' if milliseconds else 'eth0'} src {source}")
        for name, lines in routes.items():
            _configure(self._machines[name], ["ip", "-batch", "-"], lines)

    def _ignore(self, name, senders):
        self._unheard[name] = senders
        rules = "".join(f"ip saddr {self._machines[sender].address} drop; " for sender in senders)
        table = f"table ip silence {{ chain input {{ type filter hook input priority 0; {rules}}}; }}"
        _configure(self._machines[name], ["nft", "-f", "-"], ["add table ip silence", "delete table ip silence", table])

    def _start_line(self):
        devices = []
        for machine in self._machines.values():
            with machine.inside():
                devices.append(os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK))
                fcntl.ioctl(devices[-1], _TUNSETIFF, struct.pack("16sH22x", b"delayed", _TUN_WITHOUT_HEADERS))
            _configure(machine, ["ip", "-batch", "-"], ["link set delayed txqueuelen 10000 up"])
        table = self._folder / "delays"
        table.write_bytes(bytes(4 * _ADDRESSES**2))
        command = ["setpriv", "--pdeathsig", "KILL", program("delay_line"), table, *map(str, devices)]
        self._line = subprocess.Popen(command, pass_fds=devices)
        with table.open("r+b") as file:
            return mmap.mmap(file.fileno(), 0)
