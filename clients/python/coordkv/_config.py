"""Live configurations."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from typing import Any, NoReturn

from ._errors import CoordError, log
from ._process import PerProcess
from ._scope import Backoff, Closing, Scope
from ._transport import Transport
from ._values import escape_name
from ._watch import poll

FIRST_READ = 1.0  # seconds for which a forked child waits for newer values than its parent's

OnChange = Callable[[Mapping[str, str]], object]


class Values(dict[str, str]):
    """A read-only dict. Unlike a MappingProxyType, json and pickle accept it."""

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        raise TypeError("the values of a configuration are read-only; change a copy")

    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = setdefault = update = _refuse

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class Config(Closing):
    """A configuration that is kept current until it, or its client, is closed."""

    def __init__(
        self, where: Callable[[], tuple[Transport, Scope]], app: str, on_change: OnChange | None
    ) -> None:
        self._followers = PerProcess[Follower](lambda old: Follower(*where(), app, on_change, old))
        self._followers.get().start()

    @property
    def values(self) -> Mapping[str, str]:
        """The newest version. A mapping that you have got never changes."""
        return self._followers.get().start().values

    @property
    def error(self) -> CoordError | None:
        """Why the values may be out of date, or None."""
        return self._followers.get().start().error

    @error.setter
    def error(self, error: CoordError | None) -> None:  # for tests that imitate an outage
        self._followers.get().error = error

    @error.deleter
    def error(self) -> None:
        self.error = None

    def close(self) -> None:
        """Ends it. Any thread may call this, also more than once."""
        self._followers.get().close()


class Follower(Scope):
    """Follows a configuration in one process. A forked child begins with its parent's values."""

    def __init__(
        self,
        transport: Transport,
        parent: Scope,
        app: str,
        on_change: OnChange | None,
        inherited: Follower | None,
    ) -> None:
        self.values: Values = inherited.values if inherited else Values()
        self.error: CoordError | None = None
        self._transport, self._on_change = transport, on_change
        self._what, self._target = f"configuration {app}", f"/v1/config/{escape_name(app)}"
        self._since: str | None = None
        self._changed = threading.Event()
        self._starting, self._started = threading.RLock(), False
        super().__init__(parent)

        if not inherited:
            self._fetch()
        elif inherited.cancelled.is_set():
            self.cancel()

    def start(self) -> Follower:
        with self._starting:
            if not (self._started or self.cancelled.is_set()):
                reported = self.values
                if not self._since:  # the fork may have been long ago
                    self._try_fetch(time.monotonic() + FIRST_READ)
                self._started = True
                threading.Thread(target=self._follow, daemon=True).start()
                if self._on_change:
                    threading.Thread(target=self._report, args=[reported], daemon=True).start()
        return self

    def _fetch(self, end: float = 0) -> None:
        response = self._transport.call(self, poll(self._target, self._since), end)
        if self.values and not response["values"] and not response["version"]:
            raise CoordError("no_node", "it was deleted, so its last values stay")

        self.values = Values(response["values"])
        self.error, self._since = None, response["next"]
        self._changed.set()

    def _try_fetch(self, end: float = 0) -> None:
        try:
            self._fetch(end)
        except CoordError as error:
            self.error, self._since = error, None  # the cluster may have been replaced

    def _follow(self) -> None:
        backoff = Backoff(self, self._what)
        while not (self.cancelled.is_set() or self.inherited()):  # greenlets survive a fork
            self._try_fetch()
            if self.error:
                backoff.wait(self.error)
            else:
                backoff.reset()
        self._changed.set()

    def _report(self, reported: Values) -> None:
        """Has its own thread, so that a slow callback doesn't delay the values."""
        while self._on_change and self._changed.wait():
            self._changed.clear()
            if self.cancelled.is_set():
                return

            before, reported = reported, self.values
            try:
                if reported != before:
                    self._on_change(reported)
            except BaseException:  # sys.exit would end only this thread
                log.exception("coord: on_change of %s has failed", self._what)
