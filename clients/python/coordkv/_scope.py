"""Cancellation: a client, its recipes and their leases form a tree that ends from the top."""

from __future__ import annotations

import math
import os
import random
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from ._errors import CoordError, from_signal_handler, log

RELEASE_WAIT = 1.0  # seconds for which a cancelled call waits; its lease then closes alone

_Self = TypeVar("_Self", bound="Closing")
_S = TypeVar("_S", bound="Scope")


class Scope:
    def __init__(self, parent: Scope | None = None) -> None:
        self.pid: int = parent.pid if parent else os.getpid()
        self.check_process()
        self.cancelled = threading.Event()
        self.sockets: set[socket.socket] = set()  # of the requests that end with this scope

        # A scope stays in the tree as long as a thread or the program refers to it or to a child.
        self._parent = parent
        self._children: weakref.WeakSet[Scope] = weakref.WeakSet()
        # Reentrant, because cancel calls itself for the children.
        self.mutex: threading.RLock = parent.mutex if parent else threading.RLock()
        if parent:
            with self.mutex:
                parent._children.add(self)
                if parent.cancelled.is_set():
                    self.cancelled.set()

    def move(self, parent: Scope) -> None:
        """The caller has the mutex, and has checked that the new parent isn't cancelled."""
        assert self._parent
        self._parent._children.discard(self)
        parent._children.add(self)
        self._parent = parent

    def inherited(self) -> bool:
        return self.pid != os.getpid()

    def check_process(self) -> None:
        if self.inherited():
            hint = "Acquire it, or begin the watch, after the fork."
            raise CoordError("forked", "the grant or watch belongs to the parent process", hint)

    def check(self) -> None:
        self.check_process()
        if self.cancelled.is_set():
            raise CoordError("closed", "the client is closed", "Create a new client.") from None

    def cancel(self) -> None:
        if self.inherited():  # a forked child must not end what its parent holds
            return

        with self.mutex:
            self.cancelled.set()
            for child in list(self._children or ()):
                child.cancel()

        for each in self.sockets.copy():
            # The method of an SSLSocket would also drop the TLS state under the reading thread.
            with suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)

    def below(self, kind: type[_S]) -> list[_S]:
        """Returns the topmost scopes of a kind."""
        found = []
        with self.mutex:
            for child in list(self._children):
                found += [child] if isinstance(child, kind) else child.below(kind)
        return found

    def join(self, end: float = math.inf) -> None:
        """Waits until all leases below a cancelled scope are closed, but not beyond `end`."""
        for child in self.below(Scope):
            child.join(end)

    def close(self, end: float = math.inf) -> None:
        if not self.inherited():
            self.cancel()
            self.join(end)


def end_if_interrupted() -> float:
    """Returns when to stop waiting for a release, given the exception that is under way."""
    error = sys.exc_info()[1]
    if error is None:
        return math.inf

    from_outside = not isinstance(error, (Exception, SystemExit, GeneratorExit))
    interrupted = from_outside or from_signal_handler(error)
    return time.monotonic() + RELEASE_WAIT if interrupted else math.inf


def start_thread(name: str, run: Callable[[], None]) -> threading.Thread | None:
    """Returns None if no thread can start, as at the exit of Python 3.12."""
    if sys.is_finalizing():  # earlier versions would wait for ever
        return None

    thread = threading.Thread(target=run, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError:
        return None
    return thread


class Closing:
    _scope: Scope

    def close(self) -> None:
        """Ends it. Any thread may call this, also more than once."""
        self._scope.close()

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Backoff:
    """The pauses of a loop that never gives up. It logs each new cause of failure once."""

    def __init__(self, scope: Scope, what: str) -> None:
        self._scope, self._what = scope, what
        self.reset()

    def reset(self) -> None:
        self._code, self._pause = "", 0.1

    def wait(self, error: CoordError, end: float = math.inf) -> None:
        if error.code not in (self._code, "lock_held") and not self._scope.cancelled.is_set():
            log.warning("coord: %s: %s; trying again", self._what, error._summary)
        pause = self._pause * random.uniform(0.5, 1)
        self._scope.cancelled.wait(min(pause, end - time.monotonic()))
        self._code, self._pause = error.code, min(2 * self._pause, 2)
