"""An address that leads to one server now and to another later, as a load balancer's or a service's does.

    with MovableAddress(primary.port) as address:
        address.point_to(standby.port)      # connections that are there stay where they are
        address.cut()                       # … unless they are cut

Threads: two for each connection, which end with it; the methods may be called from any.
"""

from __future__ import annotations

import contextlib
import itertools
import socket
import threading
from collections.abc import Callable
from typing import Self

Hear = Callable[[int, bytes], None]


class MovableAddress:
    def __init__(self, target: int | str, listener: socket.socket | None = None, hear: Hear = lambda *_: None) -> None:
        """`target`: a port on 127.0.0.1, or the path of a socket. `listener`: else a free port on 127.0.0.1. `hear` gets what
        clients send, before the server has it, with a number for each connection."""
        self._target = target
        self._hear = hear
        self._numbers = itertools.count(1)
        self._open: set[socket.socket] = set()
        self._lock = threading.Lock()
        self._listener = listener or socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def point_to(self, target: int | str) -> None:
        """Where new connections end."""
        self._target = target

    def cut(self) -> None:
        """Ends the connections that are there."""
        with self._lock:
            for end in self._open:
                _shut_down(end)

    def close(self) -> None:
        _shut_down(self._listener)  # wakes accept(), which close() does not
        self._accepting.join()
        self._listener.close()
        self.cut()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                try:
                    server = _connect(self._target)
                except ConnectionRefusedError:
                    client.close()
                    continue
                threading.Thread(target=self._carry, args=(client, server), daemon=True).start()

    def _carry(self, client: socket.socket, server: socket.socket) -> None:
        with self._lock:
            self._open |= {client, server}
        back = threading.Thread(target=_copy, args=(server, client, lambda _: None), daemon=True)
        back.start()
        number = next(self._numbers)
        _copy(client, server, lambda received: self._hear(number, received))
        back.join()
        with self._lock:
            self._open -= {client, server}
        client.close()
        server.close()


def _connect(target: int | str) -> socket.socket:
    if isinstance(target, int):
        return socket.create_connection(("127.0.0.1", target))
    server = socket.socket(socket.AF_UNIX)
    server.connect(target)
    return server


def _copy(source: socket.socket, sink: socket.socket, hear: Callable[[bytes], None]) -> None:
    with contextlib.suppress(OSError):
        while received := source.recv(65536):
            hear(received)
            sink.sendall(received)
    _shut_down(source)
    _shut_down(sink)


def _shut_down(end: socket.socket) -> None:
    with contextlib.suppress(OSError):  # the other side was faster
        end.shutdown(socket.SHUT_RDWR)
