"""Locks, elections, workers and registrations: when a program's code runs under a grant."""

from __future__ import annotations

import inspect
import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from ._errors import CoordError, GrantLostError, log
from ._grant import Grant, Held, Item
from ._holder import Holder
from ._scope import Backoff, Closing
from ._transport import Request
from ._values import escape_name, url

T = TypeVar("T")


def synchronous(function: Callable[[T], object]) -> Callable[[T], None]:
    """Refuses a function whose call does no work: a worker would acknowledge items undone."""
    problem = f"{function!r} must be a plain function, without async or yield"
    lazy = inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
    if lazy or not callable(function):
        raise TypeError(problem)

    def call(argument: T) -> None:
        result = function(argument)
        if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
            raise TypeError(problem)

    return call


@contextmanager
def hold(holder: Holder[Grant], name: str, wait: float) -> Iterator[Grant]:
    try:
        grant = holder.acquire(wait)
        is_term = "term" in grant._response
        grant._fence = f"{'term:' if is_term else ''}{escape_name(name)}={grant.token}"
        yield grant
        grant.check()

        # An operator may have broken the lock since the last renewal. A release would tell as
        # well, but its retry can't tell that from its own first attempt.
        check = {"op": "term" if is_term else "holder", "dir": name, "token": str(grant.token)}
        try:
            body = json.dumps({"checks": [check]}).encode()
            holder.transport.call(holder, Request("POST", "/v1/txn", body))
        except CoordError as error:
            if error.code == "stale_token":
                grant._loss.happen("not_holder", error.args[1])
                grant.check()
            if error.code != "closed":
                log.warning("coord: can't tell if %s was broken: %s", holder.what, error._summary)
    finally:
        holder.release()


class Lock(threading.local):
    """Each `with` acquires anew, so threads can share one of these, like any lock."""

    def __init__(self, holder: Callable[[], Holder[Grant]], name: str, wait: float) -> None:
        self._holder, self._name, self._wait = holder, name, wait

    def __enter__(self) -> Grant:
        block = hold(self._holder(), self._name, self._wait)
        grant = block.__enter__()
        self._block = block
        return grant

    def __exit__(self, *error: Any) -> None:
        self._block.__exit__(*error)


def elect(holder: Holder[Grant], name: str, lead: Callable[[Grant], None]) -> None:
    while not holder.cancelled.is_set():
        grant = None
        try:
            with hold(holder, name, float("inf")) as grant:
                lead(grant)
            return
        except CoordError as error:
            ended = grant and (error._temporary or isinstance(error, GrantLostError))
            if not ended and not holder.cancelled.is_set():
                raise
            Backoff(holder, holder.what).wait(error)


def work(holder: Holder[Item], job: Callable[[Item], None]) -> None:
    try:
        while True:
            item = holder.acquire()
            try:
                holder.report(_run(job, item))
                item._end()
            except CoordError as error:
                item._end()
                holder.check()
                log.warning("coord: %s may be delivered again: %s", item._what, error._summary)
                holder.release()
    except CoordError as error:
        if error.code != "closed":
            raise
    finally:
        holder.release()


def _run(job: Callable[[Item], None], item: Item) -> Request:
    """Runs a job, and returns the request that reports its result."""
    report = Request("DELETE", item._response["ack"])
    try:
        job(item)
    except SystemExit as error:
        if error.code:  # no orderly stop
            item._end()
        raise
    except Exception as error:
        if not (item.lost.is_set() and isinstance(error, CoordError)):
            log.warning("coord: %s has failed", item._what, exc_info=True)
        reason = repr(error).encode(errors="replace")[:256].decode(errors="ignore")
        report = Request("POST", url(report.target.replace("?", "/fail?"), reason=reason))

    item.check()  # a job that has seen the loss returns with its work undone
    return report


class Registration(Closing):
    """An instance that is kept registered until it, or its client, is closed."""

    def __init__(self, holder: Holder[Held]) -> None:
        self._scope = self._holder = holder
        try:
            held = holder.acquire()
            threading.Thread(target=self._keep, args=[held], daemon=True).start()
        except BaseException:
            holder.release()
            raise

    def _keep(self, held: Held | None) -> None:
        backoff = Backoff(self._scope, self._holder.what)
        while held or not self._scope.cancelled.is_set():
            try:
                if not held:
                    held = self._holder.acquire()
                    log.warning("coord: registered %s again", self._holder.what)
                backoff.reset()
                held.lost.wait()
                held.check()
            except CoordError as error:
                held = None
                self._holder.release()
                backoff.wait(error)
