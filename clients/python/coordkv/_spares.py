"""Leases that pass from one lock to the next, which saves two of a lock's four writes."""

from __future__ import annotations

import math
import sys
import time
import weakref

from ._grant import Grant
from ._grantlease import GrantLease
from ._holder import EXIT_TIMEOUT, Holder
from ._scope import Scope

SOON = 0.25  # seconds from the end of one lock to the start of the next


class SpareLeases:
    """The empty leases of a client in one process.

    A lease has one holder, or none. One without a holder isn't `wanted`, so its own thread closes
    it at the next tick. The steps below keep that true, wherever an exception interrupts them.
    """

    def __init__(self, root: Scope) -> None:
        self._root = root
        self._leases: list[GrantLease] = []  # some may have been closed
        self._last_end = -math.inf
        self._minds_exit = False

    def in_demand(self) -> bool:
        """A lone lock saves nothing, and a sudden exit would leave its lease to expire."""
        return time.monotonic() - self._last_end < SOON

    def note_end(self) -> None:
        self._last_end = time.monotonic()

    def lend(self, holder: Holder[Grant]) -> None:
        """Gives a new holder a lease, if there is one."""
        with self._root.mutex:
            holder.check()
            while self._leases:
                lease = self._leases.pop()
                if lease.reusable():
                    lease.move(holder)
                    holder.take(lease)
                    return

    def keep(self, holder: Holder[Grant]) -> None:
        """Takes the lease of a holder whose release a member has confirmed."""
        self._mind_exit()
        with self._root.mutex:
            if holder.lease.reusable():
                lease = holder.give_up()
                lease.move(self._root)
                self._leases.append(lease)

    def _mind_exit(self) -> None:
        """A child of multiprocessing runs only that module's exit handlers, not those of atexit."""
        if not self._minds_exit and (util := sys.modules.get("multiprocessing.util")):
            self._minds_exit = True
            util.Finalize(self, self._close, [weakref.ref(self)], exitpriority=0)

    @staticmethod
    def _close(reference: weakref.ref[SpareLeases]) -> None:
        if not (spares := reference()):  # its client is garbage, and a collection mustn't wait
            return

        with spares._root.mutex:
            leases = [lease for lease in spares._root.below(GrantLease) if not lease.wanted]
            for lease in leases:
                lease.cancel()

        end = time.monotonic() + EXIT_TIMEOUT
        for lease in leases:
            lease.join(end)
