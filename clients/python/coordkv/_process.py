"""What a client needs anew in each process, because a fork copies sockets but no threads."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")


def process_name() -> str:
    return f"{socket.gethostname()}:{os.getpid()}"


class PerProcess(Generic[T]):
    """A value that each process creates at its first use, from its parent's value if there is one.

    It compares pids, because servers that fork in C may skip the handlers of `register_at_fork`.
    It has no mutex, which a fork could copy while it is locked; so `create` may be called in vain.
    """

    def __init__(self, create: Callable[[T | None], T]) -> None:
        self._create = create
        # A parent's value stays: collecting it would close descriptors that a daemon has reused.
        self._values = {os.getpid(): create(None)}

    def get(self) -> T:
        pid = os.getpid()
        if pid not in self._values:
            self._values.setdefault(pid, self._create(list(self._values.values())[-1]))
        return self._values[pid]
