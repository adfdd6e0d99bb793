"""The client for asyncio. It has the calls of the blocking client, which does their work."""

from __future__ import annotations

import asyncio
import inspect
import ssl
import time
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Generator,
    Iterable,
    Mapping,
    Sequence,
)
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TYPE_CHECKING, Any, TypeVar

from . import _client, _config, _watch
from ._blocks import Blocks
from ._bridge import Recipe, ThreadCall, call_to_its_end, in_thread
from ._client import UNGUARDED
from ._config import OnChange
from ._errors import CoordError
from ._grant import Grant, Held, Item, Run
from ._process import PerProcess
from ._recipes import time_limit
from ._scope import RELEASE_WAIT, Closing, Scope
from ._values import Event, Instance, Json, Leader, Node

__all__ = ["Client", "Config", "Registration", "Watch", "to_thread"]

if TYPE_CHECKING:
    from typing_extensions import ParamSpec  # Python 3.9 has none

    _P = ParamSpec("_P")

_T = TypeVar("_T")
_C = TypeVar("_C", bound="_Closing")

_CALLS = 32  # at once, so that one `gather` can't use up the member's connections


async def to_thread(function: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> _T:
    """Like asyncio.to_thread, but a cancellation and the end of a block wait for the function.

    Call `grant.check()` before each step, because nothing else ends the function. The check fails
    after a loss and after `close()`. In these cases it also fails, and `grant.lost` is set, but
    only in the function's thread:

    - The grant's own block has ended.
    - This call is cancelled. That affects each lock, term, item and run that the function gets
      from outside. So a timeout around the call stops the function, and raises TimeoutError as
      usual. A block that catches that error keeps its grant, and a job that doesn't catch it loses
      an attempt.
    - Any block around this call fails or is lost. That affects the same grants, and the call then
      raises GrantLostError even if the function returns.

    A block keeps its grant until all functions that it or its tasks have begun with `to_thread`
    have ended, such as those that `asyncio.gather` leaves behind after an error. Only a loss cuts
    that short, or for an item the grace of `close()`. A job's time limit ends when the job returns,
    so it doesn't limit this wait.

    A cancellation doesn't reach a function that never checks, the threads that it starts, or a
    grant that it acquires itself. The wait for such a function has no limit, so the library logs a
    warning after the grace.
    """
    name = getattr(function, "__qualname__", type(function).__name__)
    return await ThreadCall(lambda: function(*args, **kwargs), name).run()


class _Closing:
    def __init__(self, blocking: Closing) -> None:
        self._blocking = blocking

    async def close(self) -> None:
        """Ends it, as in the blocking client. That goes on if this call is cancelled."""
        await asyncio.wrap_future(in_thread(self._blocking.close))

    async def __aenter__(self: _C) -> _C:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Client(_Closing):
    """Has the arguments of coordkv.Client. Tasks, loops and forked children can share it."""

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 10,
        session_ttl: float = 15,
        grace: float = 3,
    ) -> None:
        self._client = _client.Client(
            endpoints, token=token, tls=tls, timeout=timeout, session_ttl=session_ttl, grace=grace
        )
        self._pool = PerProcess(lambda _: ThreadPoolExecutor(_CALLS, "coordkv call"))
        super().__init__(self._client)

    async def close(self) -> None:
        """Lets draining jobs finish, cancels all blocks, and releases each when it has ended."""
        await super().close()
        self._pool.get().shutdown(wait=False)

    async def get(self, path: str) -> Node | None:
        """Reads a node, or returns None if it doesn't exist."""
        return await self._call(lambda c: c.get(path))

    async def children(self, path: str) -> list[str]:
        """Lists the names of a node's children, in byte order."""
        return await self._call(lambda c: c.children(path))

    async def set(
        self,
        path: str,
        data: bytes | str,
        *,
        if_match: str = UNGUARDED,
        parents: bool = False,
        ttl: float | None = None,
        fence: Grant = UNGUARDED,
    ) -> Node:
        """Sets a node's data. Without `if_match`, it creates a missing node.

        A node with a `ttl` is deleted when it hasn't been set for that many seconds.
        """
        return await self._call(
            lambda c: c.set(path, data, if_match=if_match, parents=parents, ttl=ttl, fence=fence)
        )

    async def create(
        self,
        path: str,
        data: bytes | str = b"",
        *,
        sequence: bool = False,
        parents: bool = False,
        ttl: float | None = None,
        fence: Grant = UNGUARDED,
    ) -> Node:
        """Creates a node, or raises node_exists. `sequence` appends the next number to the path."""
        return await self._call(
            lambda c: c.create(path, data, sequence=sequence, parents=parents, ttl=ttl, fence=fence)
        )

    async def delete(
        self,
        path: str,
        *,
        if_match: str = UNGUARDED,
        recursive: bool = False,
        fence: Grant = UNGUARDED,
    ) -> bool:
        """Deletes a node, and returns whether it existed. With `if_match`, it must exist."""
        return await self._call(
            lambda c: c.delete(path, if_match=if_match, recursive=recursive, fence=fence)
        )

    async def txn(
        self,
        ops: Iterable[Mapping[str, Any]],
        *,
        checks: Iterable[Mapping[str, Any]] = (),
        fence: Grant = UNGUARDED,
    ) -> list[Json]:
        """Executes all operations or none. They are those of the HTTP API, with bytes as data."""
        return await self._call(lambda c: c.txn(ops, checks=checks, fence=fence))

    def watch(self, path: str, *, recursive: bool = False) -> _Opening[Watch]:
        """Returns every change after this call, once and in order."""
        return _Opening(self._open(lambda c: c.watch(path, recursive=recursive), Watch))

    def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        limit: int | None = None,
        shared: bool = False,
        at_least: float = 0,
        scheme: str | None = None,
    ) -> AbstractAsyncContextManager[Grant]:
        """Holds a lock during an `async with` block. A loss cancels it, with GrantLostError."""

        def hold(c: _client.Client, body: Callable[[Held], None]) -> None:
            with c.lock(
                name, wait=wait, limit=limit, shared=shared, at_least=at_least, scheme=scheme
            ) as grant:
                body(grant)

        return _Lock(lambda: _hold(Recipe(self._client, hold)))

    async def once(
        self, name: str, job: Callable[[Run], Awaitable[object]], *, every: float
    ) -> bool:
        """Calls `job` unless it is running, or has run in this period. Returns whether it did.

        `every` is the interval of your schedule in seconds, such as 24 * 3600 for a daily job.
        A failed run doesn't count. If a run has lasted almost that long, the call raises overdue.
        """
        return await self._run(lambda c, body: c.once(name, body, every=every), job)

    async def elect(
        self,
        name: str,
        lead: Callable[[Grant], Awaitable[object]],
        *,
        candidate: str | None = None,
        value: str = "",
        scheme: str | None = None,
    ) -> None:
        """Calls `lead` in each term, until it returns as the leader or the client is closed."""
        await self._run(
            lambda c, body: c.elect(name, body, candidate=candidate, value=value, scheme=scheme),
            lead,
        )

    async def leader(self, name: str) -> Leader | None:
        """Returns the leader of an election, if there is one."""
        return await self._call(lambda c: c.leader(name))

    def register(
        self,
        service: str,
        *,
        id: str,
        address: str,
        port: int,
        tags: Sequence[str] = (),
        meta: Mapping[str, str] | None = None,
    ) -> _Opening[Registration]:
        """Registers an instance, and again after each loss. While the id is taken, it waits."""
        return _Opening(
            self._open(
                lambda c: c.register(
                    service, id=id, address=address, port=port, tags=tags, meta=meta
                ),
                Registration,
            )
        )

    async def instances(self, service: str, *, tags: Sequence[str] = ()) -> list[Instance]:
        """Lists the instances with all the tags: the passing ones, or else those with a warning."""
        return await self._call(lambda c: c.instances(service, tags=tags))

    def config(self, app: str, *, on_change: OnChange | None = None) -> _Opening[Config]:
        """Reads a configuration, and follows it. The loop calls `on_change` after changes."""
        if on_change is not None:
            _check_function(on_change)

        async def follow() -> Config:
            report = on_change and _on_loop(on_change)
            return await self._open(lambda c: c.config(app, on_change=report), Config)

        return _Opening(follow())

    async def push(
        self,
        queue: str,
        data: bytes | str,
        *,
        delay: float = 0,
        priority: int = 0,
        fence: Grant = UNGUARDED,
    ) -> str:
        """Adds an item to a queue, and returns its id. The highest priority, up to 99, is first."""
        return await self._call(
            lambda c: c.push(queue, data, delay=delay, priority=priority, fence=fence)
        )

    async def work(
        self,
        queue: str,
        job: Callable[[Item], Awaitable[object]],
        *,
        drain: float = 0,
        job_timeout: float | None = None,
    ) -> None:
        """Calls `job` for each item. `close` lets it drain, but a cancellation stops it at once.

        After `job_timeout` seconds, a job is cancelled. When its function has ended, its attempt
        fails and the item passes on. So use coordkv.aio.to_thread, and wait for child processes.
        """
        _check_function(job)
        _client.check_job_timeout(job_timeout)

        # The blocking client's limit would include the wait for a busy loop.
        async def limited(item: Item) -> None:
            with time_limit(item, job_timeout):
                await call_to_its_end(job, item)

        await self._run(lambda c, body: c.work(queue, body, drain=drain), limited)

    async def request(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, object] | None = None,
        body: bytes | str | Mapping[str, Any] | None = None,
        headers: Mapping[str, str] | None = None,
        fence: Grant = UNGUARDED,
    ) -> Any:
        """Calls any route, by its percent-encoded path. Returns parsed JSON, bytes or None."""
        request = _client.new_request(method, path, query, body, headers)
        return await self._call(lambda c: c._send(request, fence), waits=bool(request.wait))

    async def _call(self, call: Callable[[_client.Client], _T], waits: bool = False) -> _T:
        client, scope = self._client._cancellable()
        scope.check()
        client._queued_at = time.monotonic()
        attempts = client._attempts = Scope()

        future = None
        if not waits:  # pools close when the main thread ends, but a loop in another may go on
            try:
                future = self._pool.get().submit(call, client)
            except RuntimeError as error:
                if "cannot schedule" not in str(error):
                    scope.cancel()  # no thread could start, but the call is in the pool's queue
                    raise

        try:
            return await asyncio.wrap_future(future or in_thread(lambda: call(client)))
        except asyncio.CancelledError:
            scope.cancel()  # also ends a watch or registration that nobody will get
            attempts.cancel()  # a retry could overwrite what the program writes next
            raise

    async def _open(self, call: Callable[[_client.Client], _T], wrap: Callable[[_T], _C]) -> _C:
        return wrap(await self._call(call, waits=True))

    async def _run(
        self,
        recipe: Callable[[_client.Client, Callable[[Held], None]], _T],
        function: Callable[[Any], object],
    ) -> _T:
        _check_function(function)
        return await Recipe(self._client, recipe).run(function)


class Registration(_Closing):
    """An instance that is kept registered until it, or its client, is closed."""

    async def __aexit__(self, *error: object) -> None:
        limit = RELEASE_WAIT if error[0] is asyncio.CancelledError else None
        closing = asyncio.wrap_future(in_thread(self._blocking.close))
        await asyncio.wait([closing], timeout=limit)


class Config(_Closing):
    """A configuration that is kept current until it, or its client, is closed."""

    _blocking: _config.Config

    @property
    def values(self) -> Mapping[str, str]:
        """The newest version. A mapping that you have got never changes."""
        return self._blocking.values

    @property
    def error(self) -> CoordError | None:
        """Why the values may be out of date, or None."""
        return self._blocking.error


class Watch(_Closing):
    """An iterator of changes, for one task. It ends when it, or its client, is closed."""

    _blocking: _watch.Watch
    _filling: Future[None]
    _poll: asyncio.Future[None] | None = None  # _filling, for the loop

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> Event:
        # The thread only fills the buffer, and outlives a timeout, so no event is lost.
        while not self._blocking._ready():
            if not self._poll:
                self._filling = in_thread(self._blocking._fill)
            if not self._poll or self._poll.get_loop() is not asyncio.get_running_loop():
                self._poll = asyncio.wrap_future(self._filling)

            poll = self._poll
            await asyncio.wait([poll])
            if self._poll is poll:
                self._poll = None
            poll.result()

        if event := next(self._blocking, None):
            return event
        raise StopAsyncIteration


class _Opening(Coroutine[Any, Any, _C]):
    """A coroutine that `async with` accepts too, to close its result at the end."""

    def __init__(self, coroutine: Coroutine[Any, Any, _C]) -> None:
        self._coroutine = coroutine

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, _C]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> _C:
        self._opened = await self
        return self._opened

    async def __aexit__(self, *error: object) -> None:
        await self._opened.__aexit__(*error)


class _Lock:
    """Each `async with` acquires anew, so tasks can share one of these, like any lock."""

    def __init__(self, new_block: Callable[[], AbstractAsyncContextManager[Grant]]) -> None:
        self._new_block = new_block
        self._blocks: Blocks[AbstractAsyncContextManager[Grant]] = Blocks()

    if not TYPE_CHECKING:

        def __enter__(self, *_: object) -> None:
            raise TypeError("a lock of coordkv.aio needs `async with`")

        __exit__ = __enter__

    async def __aenter__(self) -> Grant:
        block = self._new_block()
        grant = await block.__aenter__()
        self._blocks.add(block)
        return grant

    async def __aexit__(self, *error: Any) -> None:
        await self._blocks.pop().__aexit__(*error)


@asynccontextmanager
async def _hold(recipe: Recipe[None]) -> AsyncIterator[Grant]:
    async with recipe:
        block = await recipe.next()
        assert block and isinstance(block.held, Grant)
        with block:
            yield block.held
        block.end()
        await recipe.next()


def _on_loop(on_change: OnChange) -> OnChange:
    loop = asyncio.get_running_loop()

    def report(values: Mapping[str, str]) -> None:
        asyncio.run_coroutine_threadsafe(call_to_its_end(on_change, values), loop).result()

    return report


def _check_function(function: object) -> None:
    if not callable(function):
        raise TypeError(f"{function!r} must be a function: pass it without calling it")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{function!r} must be a function without yield")
