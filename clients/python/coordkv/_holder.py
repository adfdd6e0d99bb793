"""The rules for holders, which are the same for locks, terms, instances and items."""

from __future__ import annotations

import math
import time
from dataclasses import replace
from typing import Generic, TypeVar

from ._errors import CoordError, unreachable
from ._grant import Grant, Held, Item
from ._lease import ENDED, Lease
from ._scope import Backoff, Scope
from ._transport import PATIENCE, Request, Transport
from ._values import url

VALID = 0.8  # share of the ttl for which a grant is relied on; the rest is the time to stop
RENEW_EVERY = 1.0  # seconds
PROBE_EVERY = 6.0  # longer than the poll of a worker, which needs no probe
GRACE = 0.25  # seconds between the signal to stop and the release, if the work goes on
TAKEN = ("lock_held", "node_exists", "no_space", "quota_exceeded")

H = TypeVar("H", bound=Held)


class GrantLease(Lease):
    """A lease for one grant at a time. Closing it also frees a grant that has never arrived."""

    _held: Held | None = None
    _waiting: tuple[int, float] | None = None  # the member that has the request, and since when

    def __init__(self, transport: Transport, parent: Scope) -> None:
        super().__init__(transport, parent, transport.session_ttl)
        self.start(self._tend)

    def acquire(self, kind: type[H], what: str, request: Request, patience: float) -> H | None:
        member, sent = self._waiting = (self.transport.member, time.monotonic())
        request = replace(request, headers=self.headers)
        response = self.transport.send(self, request, patience, member)
        self._waiting = None
        if not response:
            self.cancelled.wait(sent + 1 - time.monotonic())  # if the poll has ended early
            return None

        # A grant renews its lease, but all we know is that it came after the request.
        held = kind(self, what, response)
        held._loss.deadline = sent + VALID * self.ttl
        if time.monotonic() - sent > self.ttl / 3:
            held._loss.deadline = self._renew(held, patience)
        held.check()

        with self.mutex:
            self._held = held
            self.idle.clear()
            self.check()
        return held

    def cancel(self) -> None:
        with self.mutex:
            if self._held and not self._held.lost.is_set():
                if isinstance(self._held, Item):
                    self.interrupted_item = self._held._response["release"]
                self._held._loss.happen("closed", "its block has ended, or the client is closed")
            super().cancel()

    def _renew(self, held: Held, patience: float) -> float:
        """Returns the new deadline. A plain keep-alive wouldn't notice a broken lock."""
        sent = time.monotonic()
        method = "POST" if isinstance(held, Grant) else "PUT"
        request = Request(method, held._response["renew"], None, self.headers)
        self.transport.send(self, request, patience)
        return sent + VALID * self.ttl

    def _tend(self) -> None:
        failures, probed = 0, 0.0
        while not self.cancelled.wait(min(0.1 * failures or RENEW_EVERY, RENEW_EVERY)):
            held, waiting = self._held, self._waiting
            patience = PATIENCE + failures / 2
            try:
                if held and not held.lost.is_set():
                    deadline = self._renew(held, patience)
                    if not held.lost.is_set():
                        held._loss.deadline = deadline
                elif waiting and time.monotonic() > max(probed, waiting[1]) + PROBE_EVERY:
                    # A long wait keeps its place in line, but must notice a frozen member. This
                    # is no keep-alive: behind a proxy, only the lease's expiry reveals the freeze.
                    probe = Request("GET", self.path, None, self.headers)
                    self.transport.send(self, probe, patience, waiting[0])
                    probed = time.monotonic()
                failures = 0
            except CoordError as error:
                failures += 1
                silent = error.code == "unreachable" and failures >= 3
                if waiting and waiting == self._waiting and (silent or error.code in ENDED):
                    self.cancel()
                elif held and not error._temporary:
                    held._loss.happen(error.code, error.args[1])

        self.idle.wait(GRACE)


class Holder(Scope, Generic[H]):
    """Acquires one thing, as often as needed. After any trouble, it takes a new lease."""

    def __init__(self, transport: Transport, kind: type[H], what: str, request: Request) -> None:
        super().__init__(transport.root)
        self.transport = transport
        self.what = what
        self._kind, self._request = kind, request
        self._lease: GrantLease | None = None
        self._previous: GrantLease | None = None

    def acquire(self, wait: float = math.inf) -> H:
        began = time.monotonic()
        backoff, patience = Backoff(self, self.what), PATIENCE
        while True:
            try:
                if held := self._attempt(began + wait, patience):
                    return held
                backoff.reset()
                continue
            except CoordError as failure:
                error = failure

            self.release()
            self.check()
            if error.code == "closed":  # only the lease was
                error = unreachable("the member doesn't respond")
            trouble = (error._temporary and self.transport.reached) or error.code in ENDED
            limit = max(wait, self.transport.timeout) if trouble else wait
            if not (trouble or error.code in TAKEN) or time.monotonic() >= began + limit:
                raise error
            patience = min(1.5 * patience, max(PATIENCE, self.transport.timeout))
            backoff.wait(error)

    def _attempt(self, end: float, patience: float) -> H | None:
        self._lease = self._lease or GrantLease(self.transport, self)
        self._lease.idle.set()
        if self._previous and self._previous.left_over:  # or we would wait for our own old grant
            self._previous.release()
        self._previous = None

        request, left = self._request, max(end - time.monotonic(), 0)
        if left < request.wait:  # the transport rounds a wait up to whole seconds
            exact = f"{math.ceil(1000 * left)}ms" if left < 10 else None
            request = replace(request, target=url(request.target, wait=exact), wait=left)
        return self._lease.acquire(self._kind, self.what, request, patience)

    def report(self, request: Request) -> None:
        """Sends the result of a job, through any outage. The item's token makes retries safe."""
        request.headers = self._lease.headers if self._lease else {}
        backoff, failures = Backoff(self, self.what), 0
        while True:
            try:
                self.transport.send(Scope(), request, PATIENCE + min(failures, 8))
                return
            except CoordError as error:
                if failures and error.code == "not_holder":  # the response to an attempt was lost
                    return
                if not error._temporary or self.cancelled.is_set():
                    raise
                failures += 1
                backoff.wait(error)

    def release(self) -> None:
        lease, self._lease = self._lease, None
        if lease:
            lease.idle.set()
            lease.close()
            self._previous = lease
