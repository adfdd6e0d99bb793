"""The response to a request that waits in line: signs of progress, and then the result."""

from __future__ import annotations

import json
from http.client import HTTPResponse, IncompleteRead

from ._values import Json

PREFERENCE = "coord-progress"
EVENTS = "application/x-ndjson"


def read_last_line(response: HTTPResponse) -> bytes:
    """Keeps no other line, because a wait may last for years. `readline` would hide a cut."""
    line = b""
    try:
        while more := response.read(1024):
            line += more
            line = line[line.rfind(b"\n", 0, -1) + 1 :]
    except IncompleteRead:
        raise ConnectionError("the connection has ended during the wait") from None
    return line


def result_of(line: bytes) -> tuple[int, Json]:
    """Returns the status and the body of an ordinary response, or raises ValueError."""
    event = json.loads(line)
    name = event.get("event") if isinstance(event, dict) else None
    if name in ("acquired", "elected"):
        return 201, event
    if name == "failed":
        return event["problem"]["status"], event["problem"]
    raise ValueError("a proxy has ended the stream")
