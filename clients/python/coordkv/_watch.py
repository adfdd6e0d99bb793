"""Watches, as long polls."""

from __future__ import annotations

from collections import deque

from ._errors import CoordError
from ._scope import Backoff, Closing, Scope
from ._transport import Request, Transport
from ._values import Event, Json, decode_data, escape_path, url

POLL = 10  # seconds; a frozen member delays a change by as many


def poll(target: str, since: str | None) -> Request:
    return Request("GET", url(target, since=since), wait=POLL if since else 0)


class Watch(Closing):
    """An iterator of changes, for one thread. It ends when it, or its client, is closed."""

    def __init__(self, transport: Transport, parent: Scope, path: str, recursive: bool) -> None:
        self._transport, self._scope = transport, Scope(parent)
        self._backoff = Backoff(self._scope, f"the watch of {path}")
        self._target = url(f"/v1/watch{escape_path(path)}", recursive=recursive)
        self._fetch(Request("GET", url(self._target, wait="0s")))

    def _fetch(self, request: Request) -> None:
        response = self._transport.call(self._scope, request)
        self._events: deque[Json] = deque(response["events"])
        self._since = response["next"]
        self._backoff.reset()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        self._fill()
        if self._scope.cancelled.is_set():
            raise StopIteration

        event = decode_data(self._events.popleft())
        return Event(event["type"], event["path"], event.get("data"), int(event["zxid"]))

    def _ready(self) -> bool:
        return bool(self._events) or self._scope.cancelled.is_set()

    def _fill(self) -> None:
        while not self._ready():
            try:
                self._fetch(poll(self._target, self._since))
            except CoordError as error:
                if not error._temporary and error.code != "closed":
                    raise
                self._backoff.wait(error)
