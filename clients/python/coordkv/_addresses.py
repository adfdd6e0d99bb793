"""The addresses of one endpoint, which outlast a failure of DNS."""

from __future__ import annotations

import math
import socket
import threading
import time
from typing import Any

from ._scope import start_thread

DNS_WAIT = 0.2  # seconds, before the last answer is used
MAX_AGE = 600  # seconds; without TLS, the next owner of an address would get the token

Address = tuple[str, int]


class Addresses:
    def __init__(self, host: str, port: int) -> None:
        self._host, self._port = host, port
        self._is_name = ":" not in host and not host.replace(".", "").isdigit()
        self._mutex = threading.RLock()  # a signal handler may make a call
        self._known: list[Address] = []
        self._expires = -math.inf  # by the wall clock, which goes on while the machine sleeps
        self._lookup: threading.Thread | None = None
        self._failure = ""

    def get(self, timeout: float | None) -> list[Address]:
        """Returns them in the order to try. With no timeout, DNS may take as long as it needs."""
        if timeout is None or not (lookup := self.refresh()):
            self._look_up()
            return self._known

        lookup.join(DNS_WAIT if time.time() < self._expires else timeout)
        if time.time() >= self._expires:
            raise OSError("no answer from DNS in time" if lookup.is_alive() else self._failure)
        return self._known

    def several(self) -> bool:
        return len(self._known) > 1

    def failed(self, address: Address) -> None:
        with self._mutex:
            self._known = sorted(self._known, key=lambda each: each == address)

    def refresh(self) -> threading.Thread | None:
        """Begins a lookup unless one runs. It needs a thread: getaddrinfo has no timeout."""

        def run() -> None:
            try:
                self._look_up()
            except (OSError, UnicodeError) as error:
                self._failure = str(error)

        with self._mutex:
            if self._is_name and not (self._lookup and self._lookup.is_alive()):
                self._lookup = start_thread("coordkv DNS", run)
            return self._lookup

    def _look_up(self) -> None:
        # Even "no such name" keeps the last answer: with search domains, it can hide a failed zone.
        answer = socket.getaddrinfo(self._host, self._port, 0, socket.SOCK_STREAM)

        # Known addresses keep their order, because DNS may shuffle its answers.
        found = list(dict.fromkeys(_address(*record[4]) for record in answer))
        with self._mutex:
            places = {address: i for i, address in enumerate(self._known)}
            self._known = sorted(found, key=lambda each: places.get(each, -1))
            self._expires = time.time() + MAX_AGE


def _address(host: Any, port: Any, _flow: int = 0, zone: int = 0) -> Address:
    return f"{host}%{zone}" if zone else host, port
