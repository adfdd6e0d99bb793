"""Long polls: watches and live configurations."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Mapping
from types import MappingProxyType

from ._errors import CoordError, log
from ._scope import Backoff, Closing, Scope
from ._transport import Request, Transport
from ._values import Event, Json, decode_data, escape_name, escape_path, url

POLL = 10  # seconds; a frozen member delays a change by as many

OnChange = Callable[[Mapping[str, str]], object]


def _poll(target: str, since: str | None) -> Request:
    return Request("GET", url(target, since=since), wait=POLL if since else 0)


class Watch(Closing):
    """An iterator of changes, for one thread. It ends when it, or its client, is closed."""

    def __init__(self, transport: Transport, path: str, recursive: bool) -> None:
        self._transport, self._scope = transport, Scope(transport.root)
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
        while not self._scope.cancelled.is_set():
            if self._events:
                event = decode_data(self._events.popleft())
                return Event(event["type"], event["path"], event.get("data"), int(event["zxid"]))
            try:
                self._fetch(_poll(self._target, self._since))
            except CoordError as error:
                if not error._temporary and error.code != "closed":
                    raise
                self._backoff.wait(error)
        raise StopIteration


class Config(Closing):
    """A configuration that is kept current until it, or its client, is closed."""

    error: CoordError | None = None
    """Why the values may be out of date, or None."""

    def __init__(self, transport: Transport, app: str, on_change: OnChange | None) -> None:
        self._transport, self._scope = transport, Scope(transport.root)
        self._what, self._target = f"configuration {app}", f"/v1/config/{escape_name(app)}"
        self._on_change = on_change
        first = transport.call(self._scope, Request("GET", self._target))
        self._values: dict[str, str] = first["values"]
        threading.Thread(target=self._follow, args=[first["next"]], daemon=True).start()

    @property
    def values(self) -> Mapping[str, str]:
        """The newest version. A mapping that you have got never changes."""
        self._scope.check_process()
        return MappingProxyType(self._values)

    def _follow(self, since: str | None) -> None:
        backoff = Backoff(self._scope, self._what)
        while not self._scope.cancelled.is_set():
            try:
                response = self._transport.call(self._scope, _poll(self._target, since))
                if self._values and not response["values"] and not response["version"]:
                    raise CoordError("no_node", "it was deleted, so its last values stay")
            except CoordError as error:
                self.error, since = error, None  # the cluster may have been replaced
                backoff.wait(error)
                continue

            backoff.reset()
            changed = response["values"] != self._values
            self._values, self.error, since = response["values"], None, response["next"]
            try:
                if changed and self._on_change:
                    self._on_change(self.values)
            except (Exception, SystemExit):  # sys.exit would end only this thread
                log.exception("coord: on_change of %s has failed", self._what)
