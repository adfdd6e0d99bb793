"""What a program holds, and how it learns of the loss."""

from __future__ import annotations

import math
import threading
import time

from ._errors import GrantLostError, log
from ._scope import Scope
from ._transport import Request
from ._values import Json, decode_data, url

EXPIRED = "the cluster hasn't confirmed it in time"
LOOK_EVERY = 0.05  # seconds


class _ThisThread(threading.local):
    stopped: threading.Event | None = None  # while it runs a function for aio.to_thread


this_thread = _ThisThread()


class Loss(threading.Event):
    """An event that reads the clock itself: after a pause, the work may run before any timer.

    A thread of aio.to_thread also finds it set when only that thread must stop. A real loss would
    replace the block's own error, and spare a job that has timed out its attempt.
    """

    deadline = math.inf
    cause = ("", "")
    overdue = False  # the cause is a job's time limit
    trouble = ""  # why the last renewal has failed
    loop_thread = 0  # of the event loop that runs the block
    block_ended = False  # on that loop
    wake: threading.Event | None = None  # is set too, for a thread that waits for more

    def __init__(self, scope: Scope) -> None:
        super().__init__()
        self._scope = scope
        self._acquirer = this_thread.stopped  # of the call, because the pool reuses threads

    def happen(self, code: str, detail: str) -> None:
        if not super().is_set():
            self.cause = (code, detail)
            self.set()
            if self.wake:
                self.wake.set()

    def renewable(self) -> bool:
        """A grant that was only told to stop is still held."""
        held = self.overdue or self.cause[0] in ("", "closed")
        return held and time.monotonic() < self.deadline

    def expired(self) -> bool:
        """Returns whether the clock has ended the grant, and not a response."""
        return self.is_set() and self.cause[1].startswith(EXPIRED)

    def happened(self) -> bool:
        if time.monotonic() >= self.deadline:
            # A child's copy isn't renewed. If it just stopped, its parent would report success.
            self._scope.check_process()
            detail = f"{EXPIRED} ({self.trouble})" if self.trouble else EXPIRED
            self.happen("session_expired", detail)
        return super().is_set()

    def is_set(self) -> bool:
        return self.happened() or self._stops_this_thread()

    def _stops_this_thread(self) -> bool:
        """The thread's own grants are exempt, because their recipes would acquire them for ever."""
        stopped = this_thread.stopped
        if not stopped or stopped is self._acquirer or threading.get_ident() == self.loop_thread:
            return False
        return stopped.is_set() or self.block_ended

    __bool__ = is_set  # or `if grant.lost` would always be true

    def wait(self, timeout: float | None = None) -> bool:
        if self.loop_thread == threading.get_ident():
            raise RuntimeError(
                "lost.wait() would block the event loop. A loss cancels the block, "
                "so await asyncio.sleep(SECONDS), or asyncio.Future() to wait for the loss."
            )

        end = math.inf if timeout is None else time.monotonic() + timeout
        longest = LOOK_EVERY if this_thread.stopped else math.inf
        while not self.is_set() and (now := time.monotonic()) < end:
            super().wait(min(end, self.deadline, now + longest) - now)
        return self.is_set()


class Held:
    token: int
    """The fencing token. Each later holder has a higher one."""
    lost: threading.Event
    """Is set when the work must stop, and stays set."""

    def __init__(self, scope: Scope, what: str, response: Json) -> None:
        self._scope, self._what, self._response = scope, what, response
        self._loss, self._finished = Loss(scope), False
        self.lost = self._loss
        self.token = int(response.get("token") or response["term"])

    def check(self) -> None:
        """Raises GrantLostError if the work must stop. It sends no request."""
        self._scope.check_process()
        if self.lost.is_set():
            raise self._lost_error()

    def _lost_error(self) -> GrantLostError:
        code, detail = self._loss.cause
        if not code:
            code, detail = "closed", "this call of to_thread was cancelled, or its block has ended"
        if self._loss.overdue:
            hint = "Stop the job. If it needs more time, raise job_timeout."
            return GrantLostError(code, f"{self._what}: {detail}", hint)

        hint = "Stop the work that needs it, and acquire it again."
        return GrantLostError(code, f"lost {self._what}: {detail}", hint)

    def _log_loss(self) -> None:
        """Logs a loss, but not a stop that the program has asked for."""
        if (
            not self._scope.inherited()
            and self._loss.happened()
            and self._loss.cause[0] != "closed"
        ):
            log.warning("coord: %s", self._lost_error()._summary)

    def _finish(self) -> None:
        """Decides, once, if the work counts: after a signal, it may have returned undone."""
        self._scope.check_process()
        with self._scope.mutex:  # the work may have seen another signal of the same close
            if not self._finished:
                self.check()
                self._finished = True


class Grant(Held):
    """A lock, or a leader's term. Pass it to writes as `fence`."""

    _fence = ""


class Run(Held):
    """A run of a job that runs once in a period."""


class Item(Held):
    """An item of a queue. `attempts` counts its deliveries, including this one."""

    def __init__(self, scope: Scope, what: str, response: Json) -> None:
        super().__init__(scope, f"item {response['id']} of {what}", response)
        self.id: str = response["id"]
        self.data: bytes = decode_data(response).get("data", b"")
        self.attempts: int = response["attempts"]

    def _failure(self, reason: str) -> Request:
        return Request("POST", url(self._response["ack"].replace("?", "/fail?"), reason=reason))
