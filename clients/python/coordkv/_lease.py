"""A lease, with the thread that tends and closes it."""

from __future__ import annotations

import json
import os
import socket
import threading
import time
from collections.abc import Callable

from ._errors import CoordError, log
from ._scope import Scope
from ._transport import Request, Transport
from ._values import seconds

ENDED = ("session_expired", "no_session", "not_holder")


def process_name() -> str:
    return f"{socket.gethostname()}:{os.getpid()}"


class Lease(Scope):
    """Each lease closes itself, so all close at once, and no signal interrupts a release."""

    interrupted_item = ""  # URL of its release
    left_over = False  # it couldn't be closed
    _thread: threading.Thread | None = None

    def __init__(self, transport: Transport, parent: Scope, ttl: float, end: float = 0) -> None:
        super().__init__(parent)
        self.transport = transport
        self.idle = threading.Event()  # the program doesn't rely on the lease just now
        self.idle.set()

        # This needs no key: a lease whose response is lost stays empty, and expires.
        body = json.dumps({"ttl": f"{ttl:.3f}s", "name": process_name()}).encode()
        opened = transport.call(self, Request("POST", "/v1/leases", body), end)
        self.path = f"/v1/leases/{opened['id']}"
        self.headers = {"coord-session": opened["id"], "coord-session-secret": opened["secret"]}
        self.ttl = seconds(opened["ttl"])  # the cluster's limits may have changed it

    def start(self, tend: Callable[[], None]) -> None:
        def run() -> None:
            tend()
            self.release()

        thread = threading.Thread(target=run, name="coordkv lease", daemon=True)
        thread.start()
        self._thread = thread

    def release(self) -> None:
        end = time.monotonic() + self.transport.timeout
        if self.interrupted_item:  # closing the lease alone would cost the item an attempt
            self._end("POST", self.interrupted_item, end)
        self._end("DELETE", self.path, end)

    def _end(self, method: str, target: str, end: float) -> None:
        try:
            self.transport.call(Scope(), Request(method, target, None, self.headers), end)
        except CoordError as error:
            if error.code not in ENDED:
                self.left_over = True
                log.warning("coord: a lease is left to expire: %s", error._summary)

    def join(self) -> None:
        if self._thread:  # the limit is for a signal handler, which may block that thread
            self._thread.join(2 * self.transport.timeout)
