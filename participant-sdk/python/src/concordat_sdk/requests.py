"""Passes joined transactions on through requests."""

from __future__ import annotations

from typing import Any, TypeVar
from urllib.parse import urlsplit

import requests

from concordat_sdk._internal.shared.coordinators.scope import outgoing_call
from concordat_sdk._internal.shared.doubts import check_switch

Session = TypeVar("Session", bound=requests.Session)
DIVERTED = "_concordat_diverted"  # the attribute of a request that a redirect has led to another origin


def instrument(session: Session, *, strict: bool = True) -> Session:
    """Makes the calls of a Session part of the running transaction, and returns the session.

    Without a transaction a call raises NoTransaction, except in `outside()` and in a request that has passed the
    middleware. A participant's handler may also send GET and HEAD. The session keeps its adapters, also those that
    are mounted later. `strict` has no effect, and False raises ValueError.
    """
    check_switch(strict)
    get_adapter, rebuild_auth = session.get_adapter, session.rebuild_auth

    def redirect(request: requests.PreparedRequest, response: requests.Response) -> None:
        leaves = urlsplit(request.url or "")[:2] != urlsplit(response.request.url or "")[:2]
        setattr(request, DIVERTED, leaves or getattr(response.request, DIVERTED, False))
        rebuild_auth(request, response)

    vars(session).update(get_adapter=lambda url: _Adapter(get_adapter(url)), rebuild_auth=redirect)
    return session


class _Adapter:
    def __init__(self, adapter: Any) -> None:
        self._adapter = adapter

    def __getattr__(self, name: str) -> Any:
        return getattr(self._adapter, name)

    def send(self, request: requests.PreparedRequest, **options: Any) -> Any:
        """Only a copy gets the headers, so that neither a redirect nor a later use inherits them."""
        sent, is_diverted = request.copy(), getattr(request, DIVERTED, False)
        setattr(sent, DIVERTED, is_diverted)
        with outgoing_call(sent.method or "", sent.path_url, sent.headers, is_diverted=is_diverted) as answered:
            response = self._adapter.send(sent, **options)
            answered(response.status_code, response.headers)
        return response
