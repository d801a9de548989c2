"""Gives each worker of gunicorn an address of its own. Import `post_fork` in gunicorn.conf.py."""

from __future__ import annotations

import os
import socket
from typing import Any

from concordat_sdk._internal.joining.instance import worker_ports


def post_fork(_server: Any, worker: Any) -> None:
    """Lets the worker also listen on a free port, which replaces the port of `instance_url`.

    The port is on the first TCP address of `bind`, and other replicas must reach it. Raises RuntimeError without one.
    """
    model = next((one for one in worker.sockets if one.family in (socket.AF_INET, socket.AF_INET6)), None)
    if model is None:
        raise RuntimeError("other replicas must reach each worker at instance_url: add a TCP address to `bind`")
    with socket.socket(model.family) as own:
        own.bind((model.getsockname()[0], 0))
        address = own.getsockname()[:2]
        worker.sockets = [*worker.sockets, type(model)(address, worker.cfg, worker.log, fd=own.detach())]
    worker_ports[os.getpid()] = address[1]
