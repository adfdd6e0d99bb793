"""The connections to one endpoint. docs/clients/failover.md has the rules."""

from __future__ import annotations

import math
import socket
import ssl
import threading
import time
from collections import deque
from concurrent.futures import Future, InvalidStateError, wait
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import NamedTuple
from urllib.parse import SplitResult

from ._addresses import Address, Addresses
from ._errors import from_signal_handler
from ._scope import Scope, start_thread
from ._settings import Settings

MAX_IDLE = 30  # seconds; a NAT may have forgotten an older connection

# Hundreds of handshakes at once would all time out, begin again, and so starve the renewals.
HANDSHAKES = 8

RECENT = 1.0  # seconds; a connection that has responded since doesn't lead to the failed member
DOUBT = 60  # seconds for which a balancer may still offer a silent member
DIAL_EVERY = 1.0  # seconds between the dials of a search
REFUSALS = 8  # in a row, before we assume that no member can serve
CLUSTER_HEADER = "coord-cluster"


class Connection(NamedTuple):
    http: HTTPConnection
    address: Address
    probed: bool = False  # a search has found it for this request


class Pool:
    def __init__(self, settings: Settings, endpoint: SplitResult) -> None:
        self.url = endpoint.geturl()
        self.addresses = Addresses(endpoint.hostname or "", endpoint.port or 0)
        self.lag = 0.0  # the shortest round trip since the last search, which may find a slow link
        self._settings, self._endpoint = settings, endpoint
        self._alone = len(settings.endpoints) == 1  # only a new connection can change the member
        self._idle: deque[tuple[Connection, float]] = deque()
        self._turns = threading.Semaphore(HANDSHAKES)
        self._turns_of_renewals = threading.Semaphore(HANDSHAKES)  # never behind new waiters
        self._failure: OSError | None = None
        self._search_from = self._search_until = -math.inf
        self._refusals = 0

    def take(self, scope: Scope, timeout: float, renews: bool, reached: bool) -> Connection:
        if connection := self._reuse():
            return connection

        before = self._failure
        with self._turns_of_renewals if renews else self._turns:
            if connection := self._reuse():
                return connection
            if self._failure is not before:  # or each turn would wait for a frozen member anew
                raise OSError(str(self._failure))

            try:
                addresses = self.addresses.get(timeout if reached else None)
                in_doubt = self._search_from <= time.monotonic() < self._search_until
                found = self._search(scope, addresses, timeout) if in_doubt else None
                return found or self._connect(addresses, timeout)
            except OSError as error:
                self._failure = OSError(str(error))  # without the traceback, which has the last one
                raise

    def ask_cluster(self, scope: Scope, timeout: float, keep: bool) -> str | None:
        """Returns the cluster that the endpoint names, or None if no member responds.

        It sends no token, because that may be another cluster's. With `keep`, the connection stays
        for the next request.
        """
        try:
            connection = self._connect(self.addresses.get(None), timeout)
        except (OSError, ValueError):  # the call's own attempt reports it
            return None

        sock, reusable = connection.http.sock, False
        try:
            scope.sockets.add(sock)
            if scope.cancelled.is_set():
                return None
            connection.http.request("GET", f"{self._endpoint.path}/livez")
            response = connection.http.getresponse()
            response.read()
            reusable = keep and not response.will_close
            return response.headers.get(CLUSTER_HEADER, "") if response.status < 500 else None
        except (OSError, HTTPException):
            return None
        finally:
            scope.sockets.discard(sock)
            if reusable and not scope.cancelled.is_set():
                self.put(connection)
            else:
                connection.http.close()

    def put(self, connection: Connection) -> None:
        if connection.probed:
            connection = connection._replace(probed=False)
        self._idle.append((connection, time.monotonic()))

    def served(self, round_trip: float) -> None:
        self._refusals = 0
        self.lag = min(self.lag, round_trip)

    def unanswered(self, connection: Connection, error: Exception) -> None:
        self._leave(connection.address)
        if self._alone and isinstance(error, socket.timeout):
            self._search_until = time.monotonic() + DOUBT
            if connection.probed:  # an HTTP proxy chooses a member for each request
                self._pause_searches(DOUBT)

    def _pause_searches(self, seconds: float) -> None:
        self._search_from = max(self._search_from, time.monotonic() + seconds)

    def _leave(self, address: Address) -> None:
        self.addresses.failed(address)
        self.close_idle(RECENT)

    def leaves(self, connection: Connection) -> bool:
        """Records that a member can't serve, and returns whether to close the connection.

        Without a quorum, a handshake for each retry would only burden the members.
        """
        self.addresses.failed(connection.address)
        self._refusals += 1
        leaves = (self._alone and self._refusals < REFUSALS) or self._refusals % REFUSALS == 0
        if leaves:
            self.close_idle(RECENT)
        return leaves

    def close_idle(self, age: float = MAX_IDLE) -> None:
        with suppress(IndexError):
            while self._idle and time.monotonic() - self._idle[0][1] >= age:
                self._idle.popleft()[0].http.close()

    def _reuse(self) -> Connection | None:
        with suppress(IndexError):
            while not _is_open((connection := self._idle.pop()[0]).http):
                connection.http.close()
            return connection
        return None

    def _search(self, scope: Scope, addresses: list[Address], timeout: float) -> Connection | None:
        """Overlaps dials until one gets a response, or the first has failed.

        It returns None if no thread can start, or if the endpoint keeps no connection open.
        """
        winner: Future[Connection] = Future()

        def dial(first: bool = False) -> None:
            try:
                connection = self._probe(scope, addresses, timeout)
                winner.set_result(connection)
            except InvalidStateError:
                connection.http.close()
            except Exception as error:
                if first:
                    with suppress(InvalidStateError):
                        winner.set_exception(error)

        if not start_thread("coordkv dial", lambda: dial(first=True)):
            return None

        for _ in range(math.ceil(timeout / DIAL_EVERY) - 1):
            if wait([winner], DIAL_EVERY + self.lag).done or scope.cancelled.is_set():
                break
            start_thread("coordkv dial", dial)

        if winner.exception():  # a proxy may drop only the probes
            self._pause_searches(DIAL_EVERY)
        return winner.result() if winner.result().http.sock else None

    def _probe(self, scope: Scope, addresses: list[Address], timeout: float) -> Connection:
        """A frozen member accepts connections, and so may a balancer in front of a dead one."""
        connection = self._connect(addresses, timeout)
        sock, sent = connection.http.sock, time.monotonic()
        try:
            scope.sockets.add(sock)
            connection.http.request("GET", f"{self._endpoint.path}/livez")
            connection.http.getresponse().read()
        except (OSError, HTTPException) as error:
            connection.http.close()
            scope.check()
            self._leave(connection.address)
            raise OSError(str(error)) from None
        finally:
            scope.sockets.discard(sock)

        self.lag = time.monotonic() - sent
        return connection._replace(probed=True)

    def _connect(self, addresses: list[Address], timeout: float) -> Connection:
        tls = self._settings.tls() if self._endpoint.scheme == "https" else None
        name = self._endpoint.netloc
        http = HTTPSConnection(name, context=tls) if tls else HTTPConnection(name)

        for address in addresses:
            try:
                http.sock = socket.create_connection(address, timeout)
                http.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if tls:
                    http.sock = tls.wrap_socket(http.sock, server_hostname=http.host)
                break
            except OSError as error:
                if from_signal_handler(error):
                    raise
                self.unanswered(Connection(http, address), error)
                # The error of another address would hide one of TLS.
                if http.sock or address == addresses[-1]:
                    http.close()
                    raise
        return Connection(http, address)


def _is_open(connection: HTTPConnection) -> bool:
    """A write on a connection that the member has closed would have an unknown outcome."""
    try:
        connection.sock.settimeout(0)
        connection.sock.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False
