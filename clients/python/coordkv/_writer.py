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

from ._errors import CoordError, unreachable
from ._lease import Lease
from ._scope import Scope
from ._transport import Request, Transport

LEASE_SECONDS = 60
LEASE_KEYS = 10_000

# The routes that take a key, and mean the same in any session.
DATA_ROUTE = re.compile(r"/v1/(nodes|txn|counters|config|queues/[^/?]+/(items|failed))\b")


class KeyLease(Lease):
    """It needs no keep-alives, because its ttl outlasts the last retry of its last write."""

    _optional = True

    def __init__(self, transport: Transport, end: float) -> None:
        opened, ttl = time.monotonic(), LEASE_SECONDS + 6 * transport.timeout
        super().__init__(transport, transport.root, ttl, end)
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
        self._mutex = threading.Lock()
        self._lease: KeyLease | None = None
        self._no_lease_until = 0.0

    def write(
        self, caller: Scope, attempts: Scope, request: Request, end: float, *, again: bool = True
    ) -> Any:
        """Once the write has begun, only `attempts` ends it: a close would hide its outcome."""
        caller.check()
        lease = None if _needs_own_session(request) else self._enter(caller, end)
        try:
            headers = {**request.headers, **(lease.headers if lease else {})}
            headers["idempotency-key"] = uuid.uuid4().hex
            keyed = replace(request, headers=headers)
            return self._transport.call(attempts, keyed, end)
        except CoordError as error:
            # No attempt is in doubt here. In a replaced cluster, the lease's secret is wrong.
            ended = error.code in ("session_expired", "no_session", "unauthenticated")
            if not (lease and ended and again):
                raise
            lease.cancel()
        finally:
            if lease:
                lease.leave()

        end = time.monotonic() + self._transport.timeout
        return self.write(caller, attempts, request, end, again=False)

    def _enter(self, caller: Scope, end: float) -> KeyLease | None:
        with self._mutex:
            while not (self._lease and self._lease.enter()):
                if self._transport.exiting or time.monotonic() < self._no_lease_until:
                    return None
                if time.monotonic() >= end:
                    raise unreachable("not sent, because earlier calls got no response")
                caller.check()
                self._open(end)
            return self._lease

    def _open(self, end: float) -> None:
        """No caller can cancel this, or writes with a short timeout would never get a lease."""
        try:
            self._lease = KeyLease(self._transport, end)
            return
        except CoordError as error:
            # A caller may be allowed to write, but not to open another lease.
            forbidden = error.code in ("denied", "unauthenticated", "quota_exceeded")
            if not (forbidden or error._at_limit):
                raise
        self._no_lease_until = time.monotonic() + 10


def _needs_own_session(request: Request) -> bool:
    """An ephemeral node would silently end with the lease of the keys."""
    if "coord-session" in request.headers or re.search(r"[?&]ephemeral\b", request.target):
        return True
    return request.target == "/v1/txn" and b'"ephemeral"' in (request.body or b"")
