"""Writes that take effect once.

An account may send only 28 idempotency keys a second, because each stays for an hour. The keys of
a lease end with it, so writes go into a lease that holds nothing else, and is soon replaced.
"""

from __future__ import annotations

import re
import threading
import time
import uuid
from dataclasses import replace
from typing import Any

from ._errors import CoordError
from ._lease import Lease
from ._scope import Scope
from ._transport import Request, Transport

LEASE_SECONDS = 60
LEASE_KEYS = 10_000
KEYS_END_WITH_LEASE = 8  # the state version; before it, these leases would fill the cluster

# The routes that take a key, and mean the same in any session.
DATA_ROUTE = re.compile(r"/v1/(nodes|txn|counters|config|queues/[^/?]+/(items|failed))\b")


class KeyLease(Lease):
    """It needs no keep-alives, because its ttl outlasts the last retry of its last write."""

    def __init__(self, transport: Transport, end: float) -> None:
        opened = time.monotonic()
        super().__init__(transport, transport.root, LEASE_SECONDS + 6 * transport.timeout, end)
        self._until = opened + min(LEASE_SECONDS, self.ttl / 2)
        self._keys = self._writing = 0
        self.start(self._tend)

    def _tend(self) -> None:
        self.cancelled.wait(self._until - time.monotonic())
        self.cancel()
        self.idle.wait(self.transport.timeout)

    def enter(self) -> bool:
        with self.mutex:
            if self._keys >= LEASE_KEYS or self.cancelled.is_set():
                self.cancel()
                return False
            self._keys += 1
            self._writing += 1
            self.idle.clear()
            return True

    def leave(self) -> None:
        with self.mutex:
            self._writing -= 1
            if not self._writing:
                self.idle.set()


class Writer:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._scope = Scope()  # never cancelled: that would make the outcome of a write unknown
        self._mutex = threading.RLock()
        self._lease: KeyLease | None = None
        self._next_version_check = 0.0

    def write(self, request: Request, *, again: bool = True) -> Any:
        self._transport.root.check()
        end = time.monotonic() + self._transport.timeout
        lease = None if _needs_own_session(request) else self._enter(end)
        try:
            headers = {**request.headers, **(lease.headers if lease else {})}
            headers["idempotency-key"] = uuid.uuid4().hex
            keyed = replace(request, headers=headers, writes=True)
            return self._transport.call(self._scope, keyed, end)
        except CoordError as error:
            # No attempt is in doubt here. In a replaced cluster, the lease's secret is wrong.
            ended = error.code in ("session_expired", "no_session", "unauthenticated")
            if not (lease and ended and again):
                raise
            lease.cancel()
        finally:
            if lease:
                lease.leave()

        return self.write(request, again=False)

    def _enter(self, end: float) -> KeyLease | None:
        with self._mutex:
            while not (self._lease and self._lease.enter()):
                if not self._lease and not self._keys_end_with_lease(end):
                    return None
                self._lease = KeyLease(self._transport, end)
            return self._lease

    def _keys_end_with_lease(self, end: float) -> bool:
        if time.monotonic() < self._next_version_check:
            return False

        try:
            status = self._transport.call(self._transport.root, Request("GET", "/v1/cluster"), end)
            if status["state_level"] >= KEYS_END_WITH_LEASE:
                return True
        except CoordError as error:
            # A caller without an account may be allowed to write, but not to read the status.
            if error.code not in ("denied", "unauthenticated"):
                raise
        self._next_version_check = time.monotonic() + 10
        return False


def _needs_own_session(request: Request) -> bool:
    """An ephemeral node would silently end with the lease of the keys."""
    if "coord-session" in request.headers or re.search(r"[?&]ephemeral\b", request.target):
        return True
    return request.target == "/v1/txn" and b'"ephemeral"' in (request.body or b"")
