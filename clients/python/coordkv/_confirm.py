"""Finds out whether a lock or term was still held when its block ended."""

from __future__ import annotations

import json
import time
from contextlib import suppress

from ._errors import CoordError, log
from ._grant import Grant
from ._holder import Holder
from ._transport import PATIENCE, Request
from ._values import Json


def confirm(
    holder: Holder[Grant], grant: Grant, check: Json, end: float, release: CoordError | None = None
) -> None:
    """Raises GrantLostError if the check fails, unless a `release` that failed has taken effect."""
    body = json.dumps({"checks": [check]}).encode()
    try:
        holder.transport.call(holder, Request("POST", "/v1/txn", body), end)
        return
    except CoordError as failure:
        error = failure

    # Both a break and our own release make the token stale, and only the history tells them apart.
    # Without a record there, a refused release counts as a loss, and one without a response as a
    # success with a warning.
    if error.code == "stale_token":
        how = _recorded_end(holder, grant, end) if release else None
        if how == "released":
            return
        if how or not (release and release._outcome == "unknown"):
            grant._loss.happen("not_holder", error.args[1])
            grant._loss.cause = ("not_holder", error.args[1])  # `unlock` has given another
            grant.check()

    if error.code != "closed":
        log.warning("coord: can't tell if %s was broken: %s", holder.what, error._summary)


def unlock(holder: Holder[Grant], grant: Grant, check: Json, end: float) -> bool:
    """Like `confirm`, but releases the lock instead. Returns whether that has emptied its lease."""
    # A lock with several holders also grants a proxy's copy of the request, and its history can be
    # too short for one block. A read of the lease replaces its check, and finds such a copy.
    exclusive = not (check["shared"] or check["slots"])
    if not exclusive and holder.lease.count_nodes(min(end, time.monotonic() + PATIENCE)) != 1:
        confirm(holder, grant, check, end)
        return False

    grant._loss.happen("closed", "its block has ended")  # for threads that it has left behind
    request = Request("DELETE", grant._response["release"], None, holder.lease.headers)
    try:
        holder.transport.send(holder, request, min(PATIENCE, max(end - time.monotonic(), 0.1)))
        return True
    except CoordError as error:
        failure = error

    if exclusive:
        confirm(holder, grant, check, end, failure)
    return False


def _recorded_end(holder: Holder[Grant], grant: Grant, end: float) -> str | None:
    """Returns how a grant has ended, if the lock's history still has it and can be read."""
    with suppress(CoordError):
        read = Request("GET", grant._response["release"].partition("?")[0])
        for past in holder.transport.call(holder, read, end).get("history", []):
            if int(past["token"]) == grant.token:
                return str(past["released"])
    return None
