"""A lease, with the thread that tends and closes it."""

from __future__ import annotations

import json
import math
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from ._errors import CoordError, log
from ._process import process_name
from ._scope import Scope
from ._transport import Request, Transport
from ._values import seconds

ENDED = ("session_expired", "no_session", "not_holder")

LENIENT = {"prefer": "handling=lenient"}  # session_max lowers the ttl, and doesn't refuse it


class Lease(Scope):
    """Each lease closes itself, so all close at once, and no signal interrupts a release."""

    released = False
    release_limit = math.inf  # seconds, if its release deserves less than the client's timeout
    _optional = False  # as in a Request
    _thread: threading.Thread | None = None

    def __init__(self, transport: Transport, parent: Scope, ttl: float, end: float) -> None:
        self.transport = transport
        self.idle = threading.Event()  # the program doesn't rely on the lease just now
        self.idle.set()
        super().__init__(parent)  # last, because other threads can then find it

        # This needs no key: a lease whose response is lost stays empty, and expires.
        body = json.dumps({"ttl": f"{ttl:.3f}s", "name": process_name()}).encode()
        request = Request("POST", "/v1/leases", body, LENIENT, optional=self._optional)
        opened = transport.call(self, request, end)
        self.path = f"/v1/leases/{opened['id']}"
        self.headers = {"coord-session": opened["id"], "coord-session-secret": opened["secret"]}
        self.ttl = seconds(opened["ttl"])  # the cluster's limits may have changed it

    def start(self, tend: Callable[[], None]) -> None:
        def run() -> None:
            tend()
            self.release(time.monotonic() + min(self.release_limit, self.transport.timeout))

        thread = threading.Thread(target=run, name="coordkv lease", daemon=True)
        thread.start()
        self._thread = thread

    def release(self, end: float) -> None:
        if self.released or self.inherited():
            return

        try:
            self._before_release(end)
        except CoordError as error:
            if error._temporary:  # a later release can still do both
                self._leave_to_expire(error)
                return
            if error.code not in (*ENDED, "no_node"):
                text = "coord: couldn't report the end of a job, so it counts as unfinished: %s"
                log.warning(text, error._summary)

        try:
            self._call(Request("DELETE", self.path), end)
        except CoordError as error:
            if error.code not in ENDED:
                self._leave_to_expire(error)
                return
        self.released = True

    def _leave_to_expire(self, error: CoordError) -> None:
        self.transport.left_lease = True
        log.warning("coord: a lease is left to expire: %s", error._summary)

    def _before_release(self, end: float) -> None:
        """Sends what must arrive while the lease exists."""

    def _call(self, request: Request, end: float) -> Any:
        headers = {**self.headers, **LENIENT}
        return self.transport.call(self.transport.lasting, replace(request, headers=headers), end)

    def join(self, end: float = math.inf) -> None:
        if self._thread:  # there is always a limit, because a signal handler may block that thread
            self._thread.join(min(end - time.monotonic(), self.transport.timeout))
