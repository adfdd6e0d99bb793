"""Runs the blocking library for asyncio: a thread runs a recipe, and the loop only its block."""

from __future__ import annotations

import asyncio
import inspect
import math
import threading
import time
import weakref
from collections.abc import Callable
from concurrent import futures
from contextlib import suppress
from contextvars import ContextVar, copy_context
from typing import Any, Generic, TypeVar

from ._client import Client
from ._errors import CoordError, GrantLostError, log
from ._grant import Held, this_thread
from ._grantlease import GrantLease
from ._scope import RELEASE_WAIT

T = TypeVar("T")

# wait_for and TaskGroup can drop a cancellation. That looks like a slow cleanup, so it is repeated
# only when the time to stop is almost over.
CLEANUP = 0.8  # share of the time to stop
CANCEL_EVERY = 0.05  # seconds

USUAL_GRACE = 3.0  # seconds, for a thread outside any block


def in_thread(function: Callable[[], T]) -> futures.Future[T]:
    """Gives a wait its own thread. In a pool, waiters would keep out the holder's calls."""
    future: futures.Future[T] = futures.Future()
    future.set_running_or_notify_cancel()
    thread = threading.Thread(target=_settle, args=[future, function], name="coordkv wait")
    thread.daemon = True
    thread.start()
    return future


def _settle(future: futures.Future[T], function: Callable[[], T]) -> None:
    try:
        future.set_result(function())
    except BaseException as error:
        future.set_exception(error)


async def call_to_its_end(function: Callable[[T], object], argument: T) -> None:
    """Also awaits a task or future that the function returns, because its work isn't done."""
    result = function(argument)
    while inspect.isawaitable(result) or isinstance(result, futures.Future):
        result = await (_outlast(result) if isinstance(result, futures.Future) else result)
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(f"{function!r} must be a function without yield")


async def _outlast(future: futures.Future[T]) -> T:
    """This never cancels the future, which could then be done before its work has stopped."""
    await _Until(asyncio.wrap_future(future), lambda: None)
    return future.result()


class ThreadCall(Generic[T]):
    """A function in the loop's pool. A cancellation and the blocks around it wait for its end."""

    def __init__(self, function: Callable[[], T], name: str) -> None:
        self._function, self._name = function, name
        self._blocks = [block for block in Block._entered.get() if block._task]
        self._stopped, self._expected = threading.Event(), False
        self._stopped_by: Held | None = None  # the grant of a block that has failed
        self._outcome: futures.Future[T] = futures.Future()  # decides between start and cancel
        self._loop = asyncio.get_running_loop()

    async def run(self) -> T:
        def cancel() -> None:
            if self._outcome.cancel():
                running.cancel()
            else:
                self.stop()

        running = self._loop.run_in_executor(None, copy_context().run, self._run_in_thread)
        running.add_done_callback(lambda _: self._outcome.cancel())  # if the pool has dropped it
        for block in self._blocks:
            block.threads.add(self)
        this = weakref.ref(self)  # a cycle would keep the arguments and the result until a GC
        self._outcome.add_done_callback(lambda _: ThreadCall._leave_blocks(this()))

        try:
            await _Until(running, cancel)
        except asyncio.CancelledError:
            if self._outcome.done() and not self._outcome.cancelled():
                _log_unseen(self._outcome.exception(), None)
            raise

        running.result()
        result = self._outcome.result()
        if self._stopped_by:  # the function may have returned early, which must not count as done
            raise self._stopped_by._lost_error()
        return result

    def _run_in_thread(self) -> None:
        if self._outcome.set_running_or_notify_cancel():
            this_thread.stopped = self._stopped
            _settle(self._outcome, self._function)
            this_thread.stopped = None

    @staticmethod
    def _leave_blocks(call: ThreadCall[Any] | None) -> None:
        if call:  # otherwise no block has it
            for block in call._blocks:
                block.threads.discard(call)
                block.wake.set()

    def stop(self, by: Held | None = None) -> None:
        """Makes the function's checks fail. Any thread may call this."""
        self._stopped_by = by
        self._stopped.set()
        self.expect_end()

    def expect_end(self) -> None:
        """Logs a warning if the function outlasts the grace."""
        if self._expected:
            return

        self._expected = True
        grace = min((block.lease.transport.grace for block in self._blocks), default=USUAL_GRACE)
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._loop.call_later, grace, self._warn, grace)

    def _warn(self, grace: float) -> None:
        if self._outcome.running():
            text = "coord: still waiting for %s, which to_thread told to stop %g s ago"
            log.warning(text, self._name, grace)


class _Until(asyncio.Future[None]):
    """Lets a task wait for the end of some work. Only then does the task get its cancellation.

    `stop` is called within `Task.cancel`. One turn of the loop later, as with `shield`, it would
    interrupt the cleanup of work that `asyncio.run` has cancelled too.
    """

    def __init__(self, work: asyncio.Future[Any], stop: Callable[[], object]) -> None:
        super().__init__()
        self._work, self._stop = work, stop
        work.add_done_callback(lambda _: self.set_result(None))

    def cancel(self, msg: object = None) -> bool:
        if not self._work.done():
            self._stop()
        return False


class Block:
    """The loop's use of one grant. A loss cancels the task that has entered it."""

    _of_task: weakref.WeakKeyDictionary[asyncio.Task[Any], list[Block]]
    _of_task = weakref.WeakKeyDictionary()  # outermost first
    _entered: ContextVar[tuple[Block, ...]] = ContextVar("blocks", default=())  # also by parents

    def __init__(self, held: Held) -> None:
        assert isinstance(held._scope, GrantLease)
        self.held, self.lease = held, held._scope
        self.wake = held._loss.wake = threading.Event()
        self.ended = False
        self.error: BaseException | None = None
        self.told = False  # some cancellation is unwinding it, and another would cut its cleanup
        self._task: asyncio.Task[Any] | None = None
        self._cancels = 0
        self._timer: asyncio.TimerHandle | None = None
        self._insist_at = math.inf
        self._around: tuple[Block, ...] = ()
        self.owns_task = False
        self._failed = False
        self.threads: set[ThreadCall[Any]] = set()  # begun under it, and not yet ended

    def __enter__(self) -> None:
        self.held.check()  # the loop may have been blocked since the grant
        self.held._loss.loop_thread = threading.get_ident()
        if not (task := asyncio.current_task()):
            raise RuntimeError("coordkv.aio needs a task of asyncio")

        self._task = task
        self._cancels_before = getattr(task, "cancelling", int)()  # counted since Python 3.11
        self._of_task.setdefault(task, []).append(self)
        self._around = tuple(block for block in self._entered.get() if block._task)
        self._entered.set((*self._around, self))

    def signal(self) -> None:
        """Cancels the task once, for the outermost of its lost blocks."""
        if not self._task:
            return

        if self._task.done():
            text = "coord: can't cancel the work under %s: the task that acquired it has ended"
            log.warning(text, self.held._what)

        # A task can be outside its block, which a generator holds. It then gets no GrantLostError.
        if not self.owns_task:
            self.held._log_loss()

        self._plan_insisting()
        if self.told:
            return

        blocks = self._of_task[self._task]
        with self.held._scope.mutex:  # a close may be in the middle of its signals
            first = next(block for block in blocks if block.held.lost.is_set() and not block.told)
        first._cancels += self._task.cancel()
        for block in blocks[blocks.index(first) :]:
            block.told = True

    def _plan_insisting(self) -> None:
        loop = asyncio.get_running_loop()

        # A loss may follow a close. And a TaskGroup passes on only the first cancellation, so a
        # worker in it must mind the limits of the blocks around it.
        limits = [block._insist_at for block in (*self._around, self) if block._task]
        self._insist_at = min(loop.time() + CLEANUP * self.lease.time_to_stop(), *limits)
        if loop.time() + CANCEL_EVERY < self._insist_at:
            self._timer = loop.call_later(CANCEL_EVERY, self._plan_insisting)
        else:
            self._timer = loop.call_later(CANCEL_EVERY, self._insist, True)

    def _insist(self, first: bool) -> None:
        if self._task and self._task.cancel():
            self._cancels += 1
            self._timer = self._task.get_loop().call_later(CANCEL_EVERY, self._insist, False)
            if first:
                log.warning("coord: cancelling the work under %s again", self.held._what)

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        task, self._task = self._task, None
        assert task
        self._of_task[task].remove(self)
        self._around = ()
        self.held._loss.block_ended, self._failed = True, error is not None
        if self._timer:
            self._timer.cancel()

        for _ in range(self._cancels):
            getattr(task, "uncancel", int)()
        others = getattr(task, "cancelling", int)() > self._cancels_before
        ours = self.owns_task or (self._cancels and not others)

        # Libraries may turn the cancellation into an error of their own.
        stopped = (
            ours if isinstance(error, asyncio.CancelledError) else isinstance(error, Exception)
        )
        if error is None:
            self.held._finish()
        elif stopped and self.held.lost.is_set():
            if not isinstance(_ungrouped(error), (asyncio.CancelledError, CoordError)):
                log.warning("coord: %s has stopped with an error", self.held._what, exc_info=error)
            raise self.held._lost_error() from error

    def outlast_threads(self) -> None:
        """Runs in the recipe's thread, which keeps the grant; an item only for a close's grace.

        `gather` leaves threads behind when one of its children fails or is cancelled.
        """
        while self.threads and not self.lease.renewals.cancelled.is_set():
            for thread in self.threads.copy():
                if self._failed or self.held._loss.happened():
                    thread.stop(self.held)  # it may check only an outer grant
                else:
                    thread.expect_end()  # only this grant's check fails; others are still held
            self.wake.wait(CANCEL_EVERY)
            self.wake.clear()

    def end(self, error: BaseException | None = None) -> None:
        """Lets the recipe go on."""
        self.error, self.ended = error, True
        self.wake.set()


class Recipe(Generic[T]):
    """Runs `recipe(client, body)` in a thread. Each call of `body` waits for a Block to end."""

    def __init__(
        self, client: Client, recipe: Callable[[Client, Callable[[Held], None]], T]
    ) -> None:
        client, self._scope = client._cancellable()
        self._loop = asyncio.get_running_loop()
        self._blocks: asyncio.Queue[Block | None] = asyncio.Queue()
        self._left = False  # the loop enters no more blocks
        self._block: Block | None = None

        self.ended = asyncio.wrap_future(in_thread(lambda: recipe(client, self._body)))
        self.ended.add_done_callback(lambda _: self._blocks.put_nowait(None))

    def _body(self, held: Held) -> None:
        block = self._block = Block(held)
        self._post(self._blocks.put_nowait, block)

        loss, signalled = held._loss, False
        while not block.ended:
            if self._left or self._loop.is_closed():
                self._scope.cancel()
                break

            if not signalled and loss.is_set():
                signalled = True
                self._post(block.signal)
            block.wake.wait(1 if signalled else min(1, loss.deadline - time.monotonic()))
            block.wake.clear()

        block.outlast_threads()
        if block.error:
            raise block.error

    def _post(self, function: Callable[..., object], *arguments: object) -> None:
        with suppress(RuntimeError):  # the loop is closed, which ends the recipe
            self._loop.call_soon_threadsafe(function, *arguments)

    async def next(self) -> Block | None:
        """Returns None at the recipe's end, or raises its error."""
        block = await self._blocks.get()
        if not block:
            self.ended.result()
        return block

    async def run(self, function: Callable[[Any], object]) -> T:
        """Calls a function in each block."""
        async with self:
            while block := await self.next():
                await self._run_in(block, function)
            return self.ended.result()

    async def _run_in(self, block: Block, function: Callable[[Any], object]) -> None:
        """The function has its own task, which tells its CancelledError from the caller's."""

        async def call() -> None:
            try:
                with block:
                    await call_to_its_end(function, block.held)
            except BaseException as error:
                block.error = _ungrouped(error)

        def stop() -> None:
            self._scope.cancel()  # first, so that a job that returns isn't acknowledged
            for each in Block._of_task.get(task, []):
                each.told = True
            task.cancel()

        block.owns_task = True
        task = asyncio.ensure_future(call())
        await _Until(task, stop)
        block.end(asyncio.CancelledError() if task.cancelled() else block.error)

    async def __aenter__(self) -> Recipe[T]:
        return self

    async def __aexit__(self, _: object, error: BaseException | None, __: object) -> None:
        self._scope.cancel()
        self._left = True
        if self._block:
            self._block.wake.set()

        self.ended.add_done_callback(lambda ended: _log_unseen(ended.exception(), error))
        if self.ended.done() or isinstance(error, GeneratorExit):
            return

        while self._block and self._block.threads and not self.ended.done():
            await asyncio.wait([self.ended], timeout=CANCEL_EVERY)

        try:
            await asyncio.wait([self.ended], timeout=RELEASE_WAIT)
        finally:  # after a gather, asyncio.run cancels once more
            if self._block and self._block.lease.owes_result() and not self.ended.done():
                await _Until(self.ended, lambda: None)


def _ungrouped(error: BaseException) -> BaseException:
    """A TaskGroup wraps the errors by which `elect` knows an outage or a loss."""
    group = type(error).__name__ == "ExceptionGroup"
    parts = [_ungrouped(part) for part in getattr(error, "exceptions", ())] if group else []
    return parts[0] if parts and all(isinstance(part, CoordError) for part in parts) else error


def _log_unseen(error: BaseException | None, seen: BaseException | None) -> None:
    stopped = isinstance(error, GrantLostError) or getattr(error, "code", "") == "closed"
    if isinstance(error, Exception) and error is not seen and not stopped:
        log.warning("coord: a cancelled call has failed", exc_info=error)
