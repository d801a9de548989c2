"""An HTTPS client that keeps its connections, as those of services do.

With a handshake for each attempt, the clients that wait out an outage would occupy both cores.
"""

import contextlib
import http.client
import json

from stack import Answer

TIMEOUT = 60
MOST_IDLE = 50


class KeptConnections:
    """The connections to one server. Any thread may call it."""

    def __init__(self, host, port, tls):
        self._host, self._port, self._tls, self._idle = host, port, tls, []

    def call(self, method, path, body, headers=None):
        """The request must be safe to repeat. The status 0 means that no answer came."""
        request = (method, path, json.dumps(body).encode(), {"Content-Type": "application/json", **(headers or {})})
        with contextlib.suppress(IndexError):
            if (answer := self._exchange(self._idle.pop(), request)).status:
                return answer  # Otherwise the server may have closed it long ago.
        connection = http.client.HTTPSConnection(self._host, self._port, timeout=TIMEOUT, context=self._tls)
        return self._exchange(connection, request)

    def _exchange(self, connection, request):
        try:
            connection.request(*request)
            response = connection.getresponse()
            answer = Answer(response.status, {}, response.read().decode())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Answer(0, {}, str(error))
        if len(self._idle) < MOST_IDLE:
            self._idle.append(connection)
        else:
            connection.close()
        return answer
