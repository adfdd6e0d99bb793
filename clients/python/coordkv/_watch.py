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


def complete(event: Json, newest: Json) -> Event:
    kind, path, zxid = event["type"], event["path"], int(event["zxid"])
    if "data" in event or kind == "deleted" or "data" not in newest:
        return Event(kind, path, event.get("data"), zxid)

    newer = int(newest["zxid"]) > zxid or newest["version"] != event["version"]
    return Event(kind, path, newest["data"], zxid, newer)


class Watch(Closing):
    """An iterator of changes, for one thread. It ends when it, or its client, is closed."""

    def __init__(self, transport: Transport, parent: Scope, path: str, recursive: bool) -> None:
        self._transport, self._scope = transport, Scope(parent)
        self._backoff = Backoff(self._scope, f"the watch of {path}")
        self._target = url(f"/v1/watch{escape_path(path)}", recursive=recursive)
        self._fetch(Request("GET", url(self._target, wait="0s")))

    def _fetch(self, request: Request) -> None:
        response = self._transport.call(self._scope, request)
        events = [decode_data(event) for event in response["events"]]
        newest = {event["path"]: event for event in events}
        if "latest" in response:  # members of release 0.11 don't send it
            newest.update((change["path"], decode_data(change)) for change in response["latest"])
            newest = {path: self._newest(event) for path, event in newest.items()}
        self._events = deque(complete(event, newest[event["path"]]) for event in events)
        self._since = response["next"]
        self._backoff.reset()

    def _newest(self, event: Json) -> Json:
        """Returns the data, zxid and version of the event's node, at the event or later.

        It reads a node whose latest value didn't fit into the response.
        """
        if "data" in event or event["type"] == "deleted":
            return event

        request = Request("GET", f"/v1/nodes{escape_path(event['path'])}")
        try:
            node = decode_data(self._transport.call(self._scope, request))
        except CoordError as error:
            if error.code in ("no_node", "denied"):
                return event
            raise
        stat = node["stat"]
        return {"data": node["data"], "zxid": stat["mzxid"], "version": stat["version"]}

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        self._fill()
        if self._scope.cancelled.is_set():
            raise StopIteration

        return self._events.popleft()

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
