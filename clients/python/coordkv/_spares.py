"""Leases that pass from one lock to the next, which saves two of a lock's four writes."""

from __future__ import annotations

import math
import sys
import time

from ._grant import Grant
from ._grantlease import GrantLease
from ._holder import Holder
from ._scope import Scope
from ._transport import PATIENCE

SOON = 0.25  # seconds from the end of one lock to the start of the next

# An empty lease gets past one silent member, but isn't worth a longer delay of a close.
RELEASE_LIMIT = PATIENCE + 1


def _skips_atexit() -> bool:
    """multiprocessing ends a forked child with os._exit, and a daemon with SIGTERM."""
    module = sys.modules.get("multiprocessing")
    try:
        if not (module and module.parent_process()):
            return False
        return bool(module.current_process().daemon or module.get_start_method() != "spawn")
    except AttributeError:  # another thread is importing it, so this isn't its child
        return False


class SpareLeases:
    """The empty leases of a client in one process.

    A lease has one holder, or none. One without a holder isn't `wanted`, so its own thread closes
    it at the next tick. The steps below keep that true, wherever an exception interrupts them.
    """

    def __init__(self, root: Scope) -> None:
        self._root = root
        self._leases: list[GrantLease] = []  # some may have been closed
        self._last_end = -math.inf

    def in_demand(self) -> bool:
        """A lone lock saves nothing, and a sudden exit would leave its lease to expire."""
        return time.monotonic() - self._last_end < SOON and not _skips_atexit()

    def note_end(self) -> None:
        self._last_end = time.monotonic()

    def lend(self, holder: Holder[Grant]) -> None:
        """Gives a new holder a lease, if there is one."""
        with self._root.mutex:
            holder.check()
            while self._leases:
                lease = self._leases.pop()
                if lease.reusable():
                    lease.release_limit = math.inf
                    lease.move(holder)
                    holder.take(lease)
                    return

    def keep(self, holder: Holder[Grant]) -> None:
        """Takes the lease of a holder whose release a member has confirmed."""
        with self._root.mutex:
            if holder.lease.reusable():
                lease = holder.give_up()
                lease.release_limit = RELEASE_LIMIT
                lease.move(self._root)
                self._leases.append(lease)
