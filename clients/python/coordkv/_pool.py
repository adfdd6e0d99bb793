"""The connections to one member."""

from __future__ import annotations

import ssl
import threading
import time
from collections import deque
from contextlib import suppress
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import SplitResult

from ._settings import Settings

MAX_IDLE = 30  # seconds; a NAT may have forgotten an older connection

# Hundreds of handshakes at once would all time out, begin again, and so starve the renewals.
HANDSHAKES = 8


class Pool:
    def __init__(self, settings: Settings, endpoint: SplitResult) -> None:
        self._settings, self._endpoint = settings, endpoint
        self._idle: deque[tuple[HTTPConnection, float]] = deque()
        self._turns = threading.Semaphore(HANDSHAKES)
        self._turns_of_renewals = threading.Semaphore(HANDSHAKES)  # never behind new waiters
        self._failure: OSError | None = None

    def take(self, timeout: float, renews: bool) -> HTTPConnection:
        if connection := self._reuse():
            return connection

        before = self._failure
        with self._turns_of_renewals if renews else self._turns:
            if self._failure is not before:  # or each turn would wait for a frozen member anew
                raise OSError(str(self._failure))
            try:
                return self._reuse() or self._connect(timeout)
            except OSError as error:
                self._failure = OSError(str(error))  # without the traceback, which has the last one
                raise

    def put(self, connection: HTTPConnection) -> None:
        self._idle.append((connection, time.monotonic()))

    def close_idle(self, age: float = MAX_IDLE) -> None:
        with suppress(IndexError):
            while self._idle and time.monotonic() - self._idle[0][1] >= age:
                self._idle.popleft()[0].close()

    def _reuse(self) -> HTTPConnection | None:
        with suppress(IndexError):
            while not _is_open(connection := self._idle.pop()[0]):
                connection.close()
            return connection
        return None

    def _connect(self, timeout: float) -> HTTPConnection:
        address = self._endpoint.netloc
        connection = HTTPConnection(address, timeout=timeout)
        if self._endpoint.scheme == "https":
            connection = HTTPSConnection(address, timeout=timeout, context=self._settings.tls())
        connection.connect()
        return connection


def _is_open(connection: HTTPConnection) -> bool:
    """A write on a connection that the member has closed would have an unknown outcome."""
    try:
        connection.sock.settimeout(0)
        connection.sock.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False
