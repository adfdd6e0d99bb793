"""The lease of a grant: its renewals, the signal to stop, and its release."""

from __future__ import annotations

import json
import math
import threading
import time
from contextlib import suppress
from dataclasses import replace
from typing import TypeVar

from ._errors import CoordError
from ._grant import Grant, Held, Item
from ._lease import ENDED, Lease
from ._scope import Scope
from ._transport import PATIENCE, Request, Transport
from ._values import Json, escape_path, url

VALID = 0.8  # share of the ttl for which a grant is relied on; the rest is the time to stop
RENEW_EVERY = 1.0  # seconds
PROBE_EVERY = 6.0  # longer than the poll of a worker, which needs no probe
LINGER = 0.25  # seconds; a younger request for an item may be claiming one just now

H = TypeVar("H", bound=Held)


class GrantLease(Lease):
    """A lease for one grant at a time. Closing it also frees a grant that has never arrived.

    Cancelling it only signals the block. It is renewed until `renewals` is cancelled: when it is
    both cancelled and idle. The end of a grace makes only an item's lease idle.
    """

    held: Held | None = None
    parting: Request | None = None  # to be sent before the lease is closed
    result: Request | None = None  # of the last finished job
    wanted = True  # False closes it at the next tick: it is spare, or `end` may be interrupted
    grace_end = math.inf  # when nothing waits for the block any longer
    _waiting: tuple[int, float] | None = None  # the member that has the request, and since when
    _claimed_at: float | None = None  # when a request for an item was sent that has no response

    def __init__(
        self, transport: Transport, parent: Scope, kind: type[Held], end: float, optional: bool
    ) -> None:
        self._optional = optional
        self.renewals = Scope()
        self._asking = Scope() if kind is Item else self.renewals
        self._answered = threading.Event() if kind is Item else None
        opened = time.monotonic()
        super().__init__(transport, parent, transport.session_ttl, end)
        self._reusable_until = opened + min(RENEW_EVERY, self.ttl / 3)
        self.start(self._tend)

    def ask(self, request: Request, patience: float) -> Json | None:
        """Requests a grant. It returns None if the wait is over."""
        with self.mutex:
            self.check()
            member, self._sent = self._waiting = (self.transport.member, time.monotonic())
            if self._answered:
                self._claimed_at = self._sent
                self._answered.clear()

        try:
            request = replace(request, headers=self.headers)
            response: Json | None = self.transport.send(self._asking, request, patience, member)
            if response and self._claimed_at:  # closing the lease alone would cost it an attempt
                self.parting = Request("POST", response["release"])
            self._waiting = self._claimed_at = None
        finally:
            if self._answered:
                self._answered.set()

        if not response:
            self.cancelled.wait(self._sent + 1 - time.monotonic())  # if the poll has ended early
        return response

    def keep_if_empty(self, end: float) -> bool:
        """Renews the lease after a refusal, and returns whether it can serve the next request.

        Unlike a new lease, this costs no write. A proxy may have sent the request twice, so the
        refusal alone doesn't rule out a grant.
        """
        end = min(end, time.monotonic() + self.transport.timeout)
        renew = Request("PUT", f"{self.path}/keepalive", None, self.headers)
        try:
            self.transport.call(self, renew, end)
        except CoordError:
            return False  # the release reports any trouble that lasts
        return self.count_nodes(end) == 0

    def count_nodes(self, end: float) -> int | None:
        """Returns None if no member tells."""
        read = Request("GET", self.path, None, self.headers)
        try:
            return len(self.transport.call(self, read, end).get("nodes") or ())
        except CoordError:
            return None

    def reusable(self) -> bool:
        """Only a young lease serves another lock. It needs no keep-alive in between, and it is too
        young for a proxy to have timed out and repeated one of its requests.
        """
        return not self.cancelled.is_set() and time.monotonic() < self._reusable_until

    def enter(self, held: H, patience: float) -> H:
        """Begins the block of the grant that `ask` has returned."""
        # A grant renews its lease, but all we know is that it came after the request.
        held._loss.deadline = self._sent + VALID * self.ttl
        if time.monotonic() - self._sent > self.ttl / 3:
            held._loss.deadline = self._renew(held, patience)
        held.check()

        with self.mutex:
            self.check()
            self.held = held
            self.idle.clear()
        return held

    def leave(self) -> None:
        with self.mutex:
            self.idle.set()
            if self.cancelled.is_set():
                self.renewals.cancel()

    def end(self) -> None:
        self.idle.set()
        self.cancel()

    def cancel(self) -> None:
        with self.mutex:
            if self.held and not self.held._loss.happened():
                self.held._loss.happen("closed", "its block has ended, or was told to stop")
            super().cancel()
            if self.idle.is_set():
                self.renewals.cancel()

    def begin_grace(self, began: float) -> float:
        """Returns the end of the grace. A second close, or the exit, doesn't begin it again."""
        self.grace_end = min(self.grace_end, began + self.transport.grace)
        return self.grace_end

    def join(self, end: float = math.inf) -> None:
        if self.idle.is_set():  # otherwise the end of its block releases it
            super().join(end)

    def owes_result(self) -> bool:
        """Even a cancelled call waits for a result. An exit would lose it, and repeat the job."""
        return self.parting is not None and self.parting is self.result

    def time_to_stop(self) -> float:
        """Returns the seconds until the grant may pass on, or a close stops waiting for it."""
        grace = self.transport.grace if self.transport.root.cancelled.is_set() else math.inf
        lost = self.held and not self.held._loss.renewable()
        return min(grace, (1 - VALID) * self.ttl if lost else math.inf)

    def _renew(self, held: Held, patience: float) -> float:
        """Returns the new deadline. A plain keep-alive wouldn't notice a broken lock."""
        sent = time.monotonic()
        method = "POST" if isinstance(held, Grant) else "PUT"
        request = Request(method, held._response["renew"], None, self.headers, renews=True)
        self.transport.send(self.renewals, request, patience)
        return sent + VALID * self.ttl

    def _has_holder(self) -> bool:
        """A renewal must not wait for the mutex, which a signal handler can keep for long."""
        if self.wanted:
            return True
        with self.mutex:  # a holder may be taking it; afterwards it is too old for that
            return self.wanted

    def _tend(self) -> None:
        failures, probed = 0, 0.0
        due = time.monotonic() + RENEW_EVERY
        while not self.renewals.cancelled.wait(due - time.monotonic()) and self._has_holder():
            due = time.monotonic() + RENEW_EVERY
            held, waiting = self.held, self._waiting
            patience = PATIENCE + failures / 2
            try:
                if held and held._loss.renewable():
                    deadline = self._renew(held, patience)
                    if held._loss.renewable():
                        held._loss.deadline, held._loss.trouble = deadline, ""
                elif waiting and time.monotonic() > max(probed, waiting[1]) + PROBE_EVERY:
                    # A long wait keeps its place in line, but must notice a frozen member. This
                    # is no keep-alive: behind a proxy, only the lease's expiry reveals the freeze.
                    probe = Request("GET", self.path, None, self.headers)
                    self.transport.send(self.renewals, probe, patience, waiting[0])
                    probed = time.monotonic()
                failures = 0
            except CoordError as error:
                failures += 1
                due = time.monotonic() + min(0.1 * failures, RENEW_EVERY)
                silent = error.code == "unreachable" and failures >= 3
                if waiting and waiting == self._waiting and (silent or error.code in ENDED):
                    self.cancel()
                elif held and error._temporary:
                    held._loss.trouble = error._summary
                elif held:
                    held._loss.happen(error.code, error.args[1])
                    held._loss.deadline = -math.inf

        if not self.renewals.cancelled.is_set():  # it is spare, or a release was interrupted
            self.end()
        if self._answered:
            self._answered.wait((self._claimed_at or -math.inf) + LINGER - time.monotonic())
            self._asking.cancel()

    def _before_release(self, end: float) -> None:
        if self._claimed_at:
            # A read could overtake a claim that is committing, but this write can't. If it fails,
            # the read is still worth a try, and reports the trouble.
            with suppress(CoordError):
                unchanged = json.dumps({"ttl": f"{self.ttl:.3f}s"}).encode()
                self._call(Request("PATCH", self.path, unchanged), end)

            for claim in self._call(Request("GET", self.path), end).get("nodes", []):
                node = self._call(Request("GET", f"/v1/nodes{escape_path(claim)}"), end)
                if node["stat"].get("ephemeral_owner") != self.headers["coord-session"]:
                    continue  # the member has returned the item, and another worker has it

                queue, _, item = escape_path(claim).rpartition("/claims/")
                target = url(f"/v1{queue}/items/{item}/release", token=node["stat"]["mzxid"])
                self.parting = Request("POST", target)

        if parting := self.parting:
            self._call(parting, end)
