"""An address in front of a MySQL server that counts round trips, and can lose a request, its answer, or the rest of
the answer after the first packet.

Connections must not be encrypted. A packet has three bytes of length and a number, which is 0 for a command.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from typing import Self

QUIT = b"\x01\x00\x00\x00\x01"


class Wiretap:
    def __init__(self, target: int) -> None:
        self.commands: list[bytes] = []
        self.connections: list[list[bytes]] = []  # the commands of each
        self.loss: tuple[int, str] | None = None  # index in `commands`, and "request", "answer" or "rest"
        self.rewrite = lambda command: command
        self._target = target
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._accepting.join()
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._carry, args=(self._listener.accept()[0],), daemon=True).start()

    def _carry(self, client: socket.socket) -> None:
        lost: list[str] = []
        own: list[bytes] = []
        self.connections.append(own)
        with (contextlib.suppress(OSError), client, client.makefile("rb") as packets,
              socket.create_connection(("127.0.0.1", self._target)) as server):
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            answers = threading.Thread(target=self._answer, args=(server, client, lost), daemon=True)
            answers.start()
            while len(head := packets.read(4)) == 4:
                packet = head + packets.read(int.from_bytes(head[:3], "little"))
                if head[3] == 0 and packet != QUIT:
                    self.commands.append(packet[5:])
                    own.append(packet[5:])
                    body = packet[4:5] + self.rewrite(packet[5:])
                    packet = len(body).to_bytes(4, "little") + body
                    if self.loss and self.loss[0] == len(self.commands) - 1:
                        lost.append(self.loss[1])
                        server.sendall(b"" if lost == ["request"] else packet)
                        self.loss = None
                        break
                server.sendall(packet)
            server.sendall(QUIT)  # the server closes after it has run what came before
            answers.join()

    @staticmethod
    def _answer(server: socket.socket, client: socket.socket, lost: list[str]) -> None:
        with contextlib.suppress(OSError):
            while received := server.recv(65536):
                if not lost:
                    client.sendall(received)
                elif lost == ["rest"]:
                    lost[0] = "answer"
                    client.sendall(received[:4 + int.from_bytes(received[:3], "little")])
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
