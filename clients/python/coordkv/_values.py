"""The plain results of calls, and how values are written in URLs and JSON."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

Json = dict[str, Any]


@dataclass(frozen=True)
class Node:
    """A node. Pass `etag` as `if_match` to write only if the node hasn't changed."""

    path: str
    data: bytes
    etag: str


@dataclass(frozen=True)
class Event:
    """A change. If the node has changed again, `data` is the newer value, and `newer` is true.

    `data` is None only if the node is deleted or hidden, by this change or by a later one.
    """

    type: str
    path: str
    data: bytes | None
    zxid: int
    newer: bool = False


@dataclass(frozen=True)
class Leader:
    """The leader of an election, with the value that it has published."""

    candidate: str
    value: str
    token: int


@dataclass(frozen=True)
class Instance:
    """An instance of a service."""

    id: str
    address: str
    port: int
    tags: list[str]
    meta: dict[str, str]


def to_bytes(data: bytes | str) -> bytes:
    if not isinstance(data, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"data must be bytes or str, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else bytes(data)


def encode_data(operation: Mapping[str, Any]) -> Json:
    if not isinstance(operation, Mapping):
        raise TypeError("operations and checks must be lists of dicts")

    fields = dict(operation)
    for condition in ("if_match", "version", "absent"):
        if fields.get(condition, "") is None:  # the member would take null for "no condition"
            raise TypeError(f"{condition} must not be None; for no condition, leave it out")
    if "data" in fields:
        fields["data_base64"] = base64.b64encode(to_bytes(fields.pop("data"))).decode()
    return fields


def decode_data(fields: Json) -> Json:
    """Turns the data of a response, and of the nodes in it, into bytes."""
    if "data_base64" in fields:
        fields["data"] = base64.b64decode(fields.pop("data_base64"))
    elif "data" in fields:
        fields["data"] = (fields["data"] or "").encode()

    for node in fields.get("children") or fields.get("nodes") or ():
        decode_data(node)
    return fields


def escape_path(path: str) -> str:
    if not isinstance(path, str) or not path.startswith("/"):
        raise ValueError(f"a path must be a str that begins with a slash, not {path!r}")
    return quote(path)


def escape_name(name: str) -> str:
    if not isinstance(name, str) or not name:
        raise ValueError(f"a name or id must be a str that isn't empty, not {name!r}")
    return quote(name, safe="")


def url(path: str, /, **query: object) -> str:
    """Adds parameters. True is a flag without a value, a list repeats, and None is left out."""
    for name, values in query.items():
        for value in values if isinstance(values, (list, tuple)) else [values]:
            if value is not None:
                if not isinstance(value, (str, int, float)):
                    raise TypeError(f"{name} must be a str or a number, not {value!r}")
                text = "false" if value is False else quote(str(value), safe="")
                path += ("&" if "?" in path else "?") + quote(name)
                path += "" if value is True else f"={text}"
    return path


def seconds(duration: str) -> float:
    """Converts a duration such as 1m30s."""
    units = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}
    return sum(float(n) * units[unit] for n, unit in re.findall(r"([\d.]+)(ms|[hms])", duration))
