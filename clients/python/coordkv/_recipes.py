"""Locks, elections, jobs and registrations: when a program's code runs under a grant."""

from __future__ import annotations

import inspect
import math
import shlex
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from contextlib import AbstractContextManager, contextmanager
from typing import Any, TypeVar

from ._blocks import Blocks
from ._confirm import confirm, unlock
from ._errors import CoordError, GrantLostError, from_signal_handler, log
from ._grant import Grant, Held, Item, Run
from ._grantlease import GrantLease, H
from ._holder import Holder, LimitWait
from ._lease import ENDED
from ._scope import Backoff, Closing, end_if_interrupted
from ._spares import SpareLeases
from ._transport import Request
from ._values import escape_name, url

T = TypeVar("T")

NOT_PLAIN = "{!r} must be a plain function, without async or yield; coordkv.aio takes async ones"


def synchronous(function: Callable[[T], object]) -> Callable[[T], object]:
    """Refuses a function whose call does no work: a worker would acknowledge items undone."""
    lazy = inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
    if lazy or not callable(function):
        raise TypeError(NOT_PLAIN.format(function))
    return lambda argument: _unless_lazy(function, function(argument))


def _unless_lazy(function: object, result: object) -> object:
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(NOT_PLAIN.format(function))
    return result


def to_its_end(holder: Holder[H], function: Callable[[H], object]) -> Callable[[H], None]:
    """Makes a Future that the function returns a part of its block."""
    checked = synchronous(function)

    def call(held: H) -> None:
        result = checked(held)
        while isinstance(result, futures.Future):
            _await(holder, result)
            result = _unless_lazy(function, result.result())

    return call


def _await(holder: Holder[H], future: futures.Future[object]) -> None:
    """This never cancels the future, which could then be done before its work has stopped."""
    lease = holder.lease
    try:
        while not future.done() and time.monotonic() < lease.grace_end:
            futures.wait([future], 0.1)
    except BaseException as error:  # a signal handler has interrupted the wait, but not the work
        if not (_is_orderly(error) or lease.cancelled.is_set()):
            lease.parting = None  # the attempt counts
        lease.cancel()
        futures.wait([future], lease.begin_grace(time.monotonic()) - time.monotonic())
        raise
    finally:
        if not (future.done() or isinstance(lease.held, Item)):
            holder.release_after(future)

    # Its event loop may have ended, and a longer wait would keep the process alive.
    if not future.done():
        lease.check()


@contextmanager
def hold(
    holder: Holder[Grant],
    name: str,
    wait: float,
    spares: SpareLeases | None = None,
    **sharing: object,
) -> Iterator[Grant]:
    """Holds a lock, or without `spares` a term, whose resignation wouldn't tell of a transfer."""
    end = math.inf
    try:
        in_demand = spares and spares.in_demand()
        if spares:
            spares.lend(holder)

        endless_lock = spares and wait == math.inf
        grant = holder.acquire(wait, LimitWait(holder.transport) if endless_lock else None)
        grant._fence = f"{'' if spares else 'term:'}{escape_name(name)}={grant.token}"
        try:
            yield grant
        except GeneratorExit:  # the block's generator is abandoned, so no caller can get an error
            grant._log_loss()
            raise
        grant._finish()

        # An operator may have ended the grant since the last renewal.
        check = {"op": "holder" if spares else "term", "dir": name, "token": str(grant.token)}
        end = time.monotonic() + holder.transport.timeout
        if not (spares and in_demand and holder.lease.reusable()):
            confirm(holder, grant, {**check, **sharing}, end)
        elif unlock(holder, grant, {**check, **sharing}, end):
            spares.keep(holder)
    finally:
        holder.release(end)
        if spares:
            spares.note_end()


class Lock:
    """Each `with` acquires anew, so threads can share one of these, like any lock."""

    def __init__(self, new_block: Callable[[], AbstractContextManager[Grant]]) -> None:
        self._new_block = new_block
        self._blocks: Blocks[AbstractContextManager[Grant]] = Blocks()

    def __enter__(self) -> Grant:
        block = self._new_block()
        grant = block.__enter__()
        self._blocks.add(block)
        return grant

    def __exit__(self, *error: Any) -> None:
        self._blocks.pop().__exit__(*error)


def elect(holder: Holder[Grant], name: str, lead: Callable[[Grant], None]) -> None:
    while not holder.cancelled.is_set():
        grant = None
        try:
            with hold(holder, name, math.inf) as grant:
                lead(grant)
            return
        except CoordError as error:
            ended = grant and (error._temporary or isinstance(error, GrantLostError))
            if not ended and not holder.cancelled.is_set():
                raise
            Backoff(holder, holder.what).wait(error)


def once(holder: Holder[Run], job: Callable[[Run], None], endpoints: str) -> bool:
    try:
        if not (run := _begin(holder, endpoints)):
            return False

        try:
            job(run)
        except Exception as error:
            if not run.lost.is_set():
                target = run._response["release"].replace("/end?", "/fail?")
                holder.lease.parting = Request("POST", url(target, status=_reason(error)))
            raise

        run._finish()
        _record(holder, run)
        return True
    finally:
        holder.release()


def _begin(holder: Holder[Run], endpoints: str) -> Run | None:
    try:
        return holder.acquire(0)
    except CoordError as error:
        if error.code in ("not_due", "already_running"):
            return None
        if error.code != "overdue":
            raise

        command = f"coord once ls --endpoints {shlex.quote(endpoints)}"
        hint = f"If that run hangs, `{command}` shows how to stop it."
        raise CoordError(error.code, f"{holder.what}: {error.args[1]}", hint) from None


def _record(holder: Holder[Run], run: Run) -> None:
    try:
        holder.report(run, Request("POST", url(run._response["release"], status="ok")))
    except CoordError as error:
        if error.code in ENDED and not run._loss.expired():  # so by force
            run._loss.happen(error.code, error.args[1])
            run.check()
        if not (error._temporary or error.code in ENDED):
            raise
        log.warning("coord: %s may run again in this period: %s", holder.what, error._summary)
        holder.release(time.monotonic())


def work(holder: Holder[Item], job: Callable[[Item], None], limit: float | None) -> None:
    try:
        while True:
            item = holder.acquire()
            try:
                with time_limit(item, limit):
                    result = _run(holder, job, item)
                holder.report(item, result)
            except CoordError as error:
                if item._loss.cause[0] != "closed":  # only a stop keeps the attempt
                    holder.lease.parting = None
                holder.check()
                log.warning("coord: %s may be delivered again: %s", item._what, error._summary)
                holder.release()
    except CoordError as error:
        if error.code != "closed":
            raise
    finally:
        holder.release()

    holder.outlast_drain()


@contextmanager
def time_limit(item: Item, limit: float | None) -> Iterator[None]:
    """Signals the job at its limit. The lease is still renewed until its function has ended.

    The lease's thread can't keep this time, because an outage blocks it for seconds.
    """
    if limit is None:
        yield
        return

    lease = item._scope
    assert isinstance(lease, GrantLease)

    def time_out() -> None:
        reason = f"not finished within {limit:.10g}s"
        with lease.mutex:  # the first of the job's end, a stop and the limit decides
            if item._finished or item._loss.happened():
                return
            lease.parting = item._failure(reason)  # a later stop doesn't spare the attempt
            item._loss.overdue = True
            item._loss.happen("timeout", reason)

        text = "coord: %s: %s; the job was told to stop, and keeps the item until it returns"
        log.warning(text, item._what, reason)

    timer = threading.Timer(limit, time_out)
    timer.name, timer.daemon = "coordkv time limit", True
    try:
        timer.start()
        yield
    finally:
        if not lease.inherited():  # a fork may have copied the timer's mutex while it was locked
            timer.cancel()


def _run(holder: Holder[Item], job: Callable[[Item], None], item: Item) -> Request:
    """Runs a job, and returns the request that reports its result."""
    report = Request("DELETE", item._response["ack"])
    try:
        job(item)
    except BaseException as error:
        # Going by names saves importing asyncio and greenlet.
        cancelled = type(error).__name__ == "CancelledError"
        if not (cancelled or isinstance(error, Exception)):
            if not (_is_orderly(error) or item._loss.cause[0] == "closed"):
                holder.lease.parting = None  # or the item could end one worker after the other
            raise

        if not (item.lost.is_set() and (cancelled or isinstance(error, CoordError))):
            log.warning("coord: %s has failed", item._what, exc_info=True)
        report = item._failure(_reason(error))

    try:
        item._finish()
    except GrantLostError:
        if not item._loss.overdue:
            raise
        return item._failure(item._loss.cause[1])
    return report


def _is_orderly(error: BaseException) -> bool:
    """Returns whether the program is being stopped from outside, so that its job isn't to blame."""
    if isinstance(error, SystemExit) and error.code:  # another signal may be that of a watchdog
        return from_signal_handler(error, signal.SIGTERM)
    if isinstance(error, SystemExit):
        earlier = error.__context__
        if from_signal_handler(error):
            return True
        stops = (signal.SIGTERM, signal.SIGINT)  # a handler may raise the program's own exception
        return earlier is not None and (
            _is_orderly(earlier) or any(from_signal_handler(earlier, stop) for stop in stops)
        )
    return isinstance(error, KeyboardInterrupt) or type(error).__name__ == "GreenletExit"


def _reason(error: BaseException) -> str:
    return repr(error).encode(errors="replace")[:256].decode(errors="ignore")


class Registration(Closing):
    """An instance that is kept registered until it, or its client, is closed."""

    def __init__(self, holder: Holder[Held]) -> None:
        self._scope = self._holder = holder
        try:
            held = holder.acquire()
            threading.Thread(target=self._keep, args=[held], daemon=True).start()
        except BaseException as error:
            holder.release()
            if isinstance(error, CoordError):
                holder.outlast_drain()
            raise

    def __exit__(self, *_: object) -> None:
        self._scope.close(end_if_interrupted())

    def _keep(self, held: Held | None) -> None:
        backoff = Backoff(self._scope, self._holder.what)
        while held or not (self._scope.cancelled.is_set() or self._scope.inherited()):
            try:
                if not held:
                    held = self._holder.acquire()
                    log.warning("coord: registered %s again", self._holder.what)
                backoff.reset()
                self._holder.lease.leave()  # no block needs time to stop
                held.lost.wait()
                held.check()
            except CoordError as error:
                held = None
                self._holder.release()
                backoff.wait(error)
