"""Keeps a client from using endpoints of two clusters, where a lock would have a holder in each.

No id is kept, because a running client must follow a restore. docs/clients/failover.md has the
rule.
"""

from __future__ import annotations

import threading
import time
from collections import Counter
from functools import partial

from ._errors import CoordError, log
from ._pool import Pool
from ._scope import Scope, start_thread

SURVEY_TIME = 1.0  # seconds for which a survey waits for a silent endpoint
MAJORITY_TIME = 0.1  # the same, once more than half of the list agrees
CHECK_EVERY = 0.05  # seconds after which a waiting call notices that it is cancelled
HINT = "Give the client, or COORD_ENDPOINTS, only members of one cluster."


class Survey:
    """Asks all endpoints for their clusters. It outlives the call that has started it."""

    def __init__(self, pools: list[Pool], root: Scope, limit: float, final: bool) -> None:
        self.final = final
        self.scope = Scope(root)
        self.ids: dict[int, str] = {}  # "" from some proxies, and from members of release 0.11
        self._pools = pools
        self._ended: set[int] = set()
        self._over = threading.Event()
        self._end = time.monotonic() + limit

    def start(self) -> None:
        for member in range(len(self._pools)):
            if not start_thread("coordkv survey", partial(self._ask, member)):
                self._ask(member)

    def wait(self, scope: Scope) -> None:
        while (left := self._end - time.monotonic()) > 0:
            if self._over.wait(min(left, CHECK_EVERY)):
                break
            scope.check()
        scope.check()

    def _ask(self, member: int) -> None:
        try:
            cluster = self._pools[member].ask_cluster(self.scope, SURVEY_TIME, keep=member == 0)
            if cluster is not None:
                self.ids[member] = cluster
            if _majority(self.ids.copy(), len(self._pools)) is not None:
                self._end = min(self._end, time.monotonic() + MAJORITY_TIME)
        finally:
            self._ended.add(member)
            if len(self._ended) == len(self._pools):
                self._over.set()


class Members:
    """The indexes of the endpoints that a client uses, in the order to try."""

    def __init__(self, pools: list[Pool], root: Scope) -> None:
        self.order = list(range(len(pools)))
        self._pools, self._root = pools, root
        self._turn = 0
        self._mutex = threading.RLock()  # a signal handler may make a call
        self._survey: Survey | None = None
        self._compared = len(pools) == 1
        self._mixed = ""

    @property
    def current(self) -> int:
        with self._mutex:
            return self.order[self._turn]

    def leave(self, member: int) -> None:
        with self._mutex:
            if self.current == member:
                self._turn = (self._turn + 1) % len(self.order)

    def compare(self, scope: Scope, left: float, reached: bool = False) -> bool:
        """Raises an error if the endpoints belong to different clusters.

        It returns False if none has responded. The caller must then wait for a member with a
        request that has no effect, and call it again with `reached`. That survey is final.
        """
        if not self._compared:
            scope.check()
            with self._mutex:
                survey = self._survey
                if not survey or (reached and not survey.final and not self._compared):
                    limit = min(SURVEY_TIME, max(left / 2, MAJORITY_TIME))  # the call needs time
                    survey = self._survey = Survey(self._pools, self._root, limit, reached)
                    survey.start()

            survey.wait(scope)
            with self._mutex:
                if not self._compared and not survey.scope.cancelled.is_set():
                    self._apply(survey.ids.copy(), survey.final)
                    survey.scope.cancel()

        if self._mixed:
            raise CoordError("mixed_clusters", self._mixed, HINT)
        if not self._compared:
            self._root.check()  # closing the client ends a survey
        return self._compared

    def _apply(self, ids: dict[int, str], final: bool) -> None:
        if not ids and not final:
            return

        urls = [pool.url for pool in self._pools]
        named = [member for member in sorted(ids) if ids[member]]
        agreed = _majority(ids, len(urls))
        others = [member for member in named if ids[member] != (agreed or ids[named[0]])]
        if others and not agreed:
            one, other = (f"{urls[member]} to {ids[member]}" for member in (named[0], others[0]))
            self._mixed = f"the endpoints belong to different clusters: {one}, and {other}"
        elif ids:  # a silent endpoint comes last, because its cluster is unknown
            kept = [member for member in range(len(urls)) if member not in others]
            self._turn, self.order = 0, sorted(kept, key=lambda member: member not in ids)
        self._compared = True

        if others and agreed:
            what = "ignoring endpoints of another cluster than most of the list; remove them"
            log.warning("coord: %s: %s", what, " ".join(urls[member] for member in others))


def _majority(ids: dict[int, str], listed: int) -> str | None:
    return next((each for each, votes in Counter(ids.values()).items() if 2 * votes > listed), None)
