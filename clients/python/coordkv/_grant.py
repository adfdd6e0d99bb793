"""What a program holds, and how it learns of the loss."""

from __future__ import annotations

import math
import threading
import time

from ._errors import GrantLostError
from ._scope import Scope
from ._values import Json, decode_data


class Loss(threading.Event):
    """An event that reads the clock itself: after a pause, the work may run before any timer."""

    deadline = math.inf
    cause = ("", "")

    def happen(self, code: str, detail: str) -> None:
        if not super().is_set():
            self.cause = (code, detail)
            self.set()

    def is_set(self) -> bool:
        if time.monotonic() >= self.deadline:
            self.happen("session_expired", "the cluster hasn't confirmed it in time")
        return super().is_set()

    __bool__ = is_set  # or `if grant.lost` would always be true

    def wait(self, timeout: float | None = None) -> bool:
        end = math.inf if timeout is None else time.monotonic() + timeout
        while not self.is_set() and (now := time.monotonic()) < end:
            super().wait(min(end, self.deadline) - now)
        return self.is_set()


class Held:
    token: int
    """The fencing token. Each later holder has a higher one."""
    lost: threading.Event
    """Is set when the work must stop, and stays set."""

    def __init__(self, scope: Scope, what: str, response: Json) -> None:
        self._scope, self._what, self._response = scope, what, response
        self._loss = Loss()
        self.lost = self._loss
        self.token = int(response.get("token") or response["term"])

    def check(self) -> None:
        """Raises GrantLostError if the work must stop. It sends no request."""
        self._scope.check_process()
        if self.lost.is_set():
            code, detail = self._loss.cause
            hint = "Stop the work that needs it, and acquire it again."
            raise GrantLostError(code, f"lost {self._what}: {detail}", hint)


class Grant(Held):
    """A lock, or a leader's term. Pass it to writes as `fence`."""

    _fence = ""


class Item(Held):
    """An item of a queue. `attempts` counts its deliveries, including this one."""

    def __init__(self, scope: Scope, what: str, response: Json) -> None:
        super().__init__(scope, f"item {response['id']} of {what}", response)
        self.id: str = response["id"]
        self.data: bytes = decode_data(response).get("data", b"")
        self.attempts: int = response["attempts"]

    def _end(self) -> None:
        """Ends the renewals. The attempt counts, unless closing has already interrupted it."""
        self._loss.happen("closed", "its job has ended")
