"""The calls of a client, as requests of the HTTP API."""

from __future__ import annotations

import copy
import json
import math
import re
import ssl
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any

from . import _closing, _recipes
from ._blocks import running_task
from ._config import Config, OnChange
from ._errors import CoordError, log, unreachable
from ._grant import Grant, Held, Item, Run
from ._grantlease import H
from ._holder import Holder
from ._process import PerProcess, process_name
from ._recipes import Registration, synchronous, to_its_end
from ._scope import Closing, Scope
from ._settings import Settings
from ._spares import SpareLeases
from ._transport import Request, Transport
from ._values import (
    Instance,
    Json,
    Leader,
    Node,
    decode_data,
    encode_data,
    escape_name,
    escape_path,
    seconds,
    to_bytes,
    url,
)
from ._watch import Watch
from ._writer import DATA_ROUTE, Writer

# The default of a guard isn't None, because None usually comes from a variable that was never set.
UNGUARDED: Any = ...
LOCK_WAIT = 1e9  # seconds, so for ever
ITEM_WAIT = 5
WAITS_BY_DEFAULT = re.compile(r"[?&]since=|^GET /v1/watch/|^POST /v1/(elections|barriers)/")
READS = ("check", "get", "exists", "children", "subtree", "get_acl", "rank", "holder", "term")


class _Local:
    """A client's connections and leases in one process."""

    def __init__(self, transport: Transport, inherited: _Local | None) -> None:
        self.transport, self.writer = transport, Writer(transport)
        self.spares = SpareLeases(transport.root)
        _closing.transports.add(transport)
        if inherited and inherited.transport.root.cancelled.is_set():
            transport.root.cancel()


class Client(Closing):
    """A client that threads and forked children can share. It connects when it is first used.

    Endpoints, token and TLS default to the variables of the command. `timeout` limits the seconds
    of a call with all its retries. `session_ttl` says how long grants outlive a crashed program.
    `grace` is how long `close` waits for blocks to stop.
    """

    _warned_of_loop = False

    # These are set in the copies that coordkv.aio makes for each call.
    _own_scope: Scope | None = None
    _attempts: Scope | None = None  # of a write; unlike the own scope, it outlasts a close
    _queued_at: float | None = None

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
        _check_seconds("timeout", timeout, 0.1)
        _check_seconds("session_ttl", session_ttl, 0.1)
        _check_seconds("grace", grace, 0)
        settings = Settings(endpoints, token, tls)
        self._endpoints = ",".join(endpoint.geturl() for endpoint in settings.endpoints)
        self._per_process = PerProcess[_Local](
            lambda inherited: _Local(Transport(settings, timeout, session_ttl, grace), inherited)
        )

    def close(self) -> None:
        """Lets draining jobs finish, tells all blocks to stop, and releases each when it has.

        After the grace, it releases the remaining items, and returns. A lock, term or run stays
        until its block or the process ends.
        """
        _closing.close(self._per_process.get().transport)

    def get(self, path: str) -> Node | None:
        """Reads a node, or returns None if it doesn't exist."""
        node = self._find(_node(path), "no_node")
        return Node(path, decode_data(node)["data"], node["stat"]["etag"]) if node else None

    def children(self, path: str) -> list[str]:
        """Lists the names of a node's children, in byte order."""
        names: list[str] = []
        page: Json = {"next": None}
        while "next" in page:
            page = self.request("GET", url(_node(path), children=True, after=page["next"]))
            names += (child["name"] for child in page["children"])
        return names

    def set(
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
        target, data = url(_node(path), parents=parents or None, ttl=_ttl(ttl)), to_bytes(data)
        node = self.request("PUT", target, body=data, headers=_condition(if_match), fence=fence)
        return Node(path, data, node["stat"]["etag"])

    def create(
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
        method, target, headers = "PUT", _node(path), {"if-none-match": "*"}
        if sequence:
            parent, _, prefix = path.rpartition("/")
            method, target, headers = "POST", url(_node(parent or "/"), sequence=prefix), {}

        target, data = url(target, parents=parents or None, ttl=_ttl(ttl)), to_bytes(data)
        node = self.request(method, target, body=data, headers=headers, fence=fence)
        return Node(node["path"], data, node["stat"]["etag"])

    def delete(
        self,
        path: str,
        *,
        if_match: str = UNGUARDED,
        recursive: bool = False,
        fence: Grant = UNGUARDED,
    ) -> bool:
        """Deletes a node, and returns whether it existed. With `if_match`, it must exist."""
        target = url(_node(path), recursive=recursive or None)
        try:
            self.request("DELETE", target, headers=_condition(if_match), fence=fence)
        except CoordError as error:
            if error.code != "no_node" or if_match is not UNGUARDED:
                raise
            return False
        return True

    def txn(
        self,
        ops: Iterable[Mapping[str, Any]],
        *,
        checks: Iterable[Mapping[str, Any]] = (),
        fence: Grant = UNGUARDED,
    ) -> list[Json]:
        """Executes all operations or none. They are those of the HTTP API, with bytes as data."""
        body = {"ops": list(map(encode_data, ops)), "checks": list(map(encode_data, checks))}
        writes = any(op.get("op") not in READS for op in body["ops"])
        request = Request("POST", "/v1/txn", json.dumps(body).encode(), writes=writes)
        return list(map(decode_data, self._send(request, fence)["results"]))

    def watch(self, path: str, *, recursive: bool = False) -> Watch:
        """Returns every change after this call, once and in order."""
        return Watch(*self._where(), path, recursive)

    def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        limit: int | None = None,
        shared: bool = False,
        at_least: float = 0,
        scheme: str | None = None,
    ) -> AbstractContextManager[Grant]:
        """Holds a lock during a `with` block, which raises GrantLostError if the lock was lost.

        After `wait` seconds without the lock, it raises lock_held. Without `wait`, it raises
        rate_limited if a limit of the account refuses it for the timeout. Locks aren't reentrant.
        `limit` makes it a semaphore, and `shared` admits other shared holders. With `at_least`,
        an exclusive lock stays taken for that many seconds, even if the block ends earlier.
        `scheme` shares the lock with a ZooKeeper library: "curator-mutex", "curator-rw" or "kazoo".
        """
        patience = math.inf if wait is None else wait
        if patience != math.inf:
            _check_seconds("wait", patience, 0)
        if limit is not None and (type(limit) is not int or limit < 1):
            raise ValueError(f"limit must be a number of holders, 1 or more, not {limit!r}")
        if not isinstance(shared, bool):  # "false" would admit a second holder
            raise TypeError(f"shared must be True or False, not {shared!r}")

        target = url(f"/v1/locks/{escape_name(name)}", limit=limit, shared=shared or None)
        target = url(target, at_least=_duration("at_least", at_least), scheme=scheme)

        def new_block() -> AbstractContextManager[Grant]:
            owned = url(target, owner=process_name())
            request = Request("POST", owned, wait=LOCK_WAIT, in_line=True)
            holder = self._holder(Grant, f"lock {name}", request)
            spares = self._per_process.get().spares
            return _recipes.hold(holder, name, patience, spares, shared=shared, slots=limit or 0)

        return _recipes.Lock(new_block)

    def once(self, name: str, job: Callable[[Run], object], *, every: float) -> bool:
        """Calls `job` unless it is running, or has run in this period. Returns whether it did.

        `every` is the interval of your schedule in seconds, such as 24 * 3600 for a daily job.
        A failed run doesn't count. If a run has lasted almost that long, the call raises overdue.
        """
        _check_seconds("every", every, 0.001)
        target = f"/v1/once/{escape_name(name)}"
        target = url(target, every=_duration("every", every), owner=process_name())
        holder = self._holder(Run, f"job {name}", Request("POST", target))
        return _recipes.once(holder, to_its_end(holder, job), self._endpoints)

    def elect(
        self,
        name: str,
        lead: Callable[[Grant], object],
        *,
        candidate: str | None = None,
        value: str = "",
        scheme: str | None = None,
    ) -> None:
        """Calls `lead` in each term, until it returns as the leader or the client is closed.

        `scheme` shares the election with a ZooKeeper library: "curator-latch", "curator-mutex" or
        "kazoo".
        """
        target = url(f"/v1/elections/{escape_name(name)}", scheme=scheme)
        target = url(target, candidate=candidate or process_name(), value=value or None)
        request = Request("POST", target, wait=LOCK_WAIT, in_line=True)
        holder = self._holder(Grant, f"election {name}", request)
        _recipes.elect(holder, name, to_its_end(holder, lead))

    def leader(self, name: str) -> Leader | None:
        """Returns the leader of an election, if there is one."""
        it = self._find(f"/v1/elections/{escape_name(name)}", "no_lock").get("leader")
        return Leader(it["candidate"], it.get("value", ""), int(it["term"])) if it else None

    def register(
        self,
        service: str,
        *,
        id: str,
        address: str,
        port: int,
        tags: Sequence[str] = (),
        meta: Mapping[str, str] | None = None,
    ) -> Registration:
        """Registers an instance, and again after each loss. While the id is taken, it waits."""
        target = f"/v1/services/{escape_name(service)}/instances/{escape_name(id)}"
        body = {"address": address, "port": port, "tags": tags, "meta": dict(meta or {})}
        request = Request("PUT", target, json.dumps(body).encode())
        what = f"{id} of service {service}"
        return Registration(Holder(*self._where(), Held, what, request, drain=0))

    def instances(self, service: str, *, tags: Sequence[str] = ()) -> list[Instance]:
        """Lists the instances with all the tags: the passing ones, or else those with a warning."""
        wanted = [tags] if isinstance(tags, str) else list(tags)
        target = url(f"/v1/services/{escape_name(service)}", tag=wanted)
        found = self.request("GET", target)["instances"]
        best = "passing" if any(i["status"] == "passing" for i in found) else "warning"
        return [
            Instance(i["id"], i["address"], i["port"], i.get("tags") or [], i.get("meta") or {})
            for i in found
            if i["status"] == best
        ]

    def config(self, app: str, *, on_change: OnChange | None = None) -> Config:
        """Reads a configuration, and follows it. Another thread calls `on_change` after changes."""
        return Config(self._where, app, synchronous(on_change) if on_change else None)

    def push(
        self,
        queue: str,
        data: bytes | str,
        *,
        delay: float = 0,
        priority: int = 0,
        fence: Grant = UNGUARDED,
    ) -> str:
        """Adds an item to a queue, and returns its id. The highest priority, up to 99, is first."""
        target = f"/v1/queues/{escape_name(queue)}/items"
        target = url(target, delay=_duration("delay", delay), priority=priority or None)
        return str(self.request("POST", target, body=to_bytes(data), fence=fence)["id"])

    def work(
        self,
        queue: str,
        job: Callable[[Item], object],
        *,
        drain: float = 0,
        job_timeout: float | None = None,
    ) -> None:
        """Calls `job` for each item until the client is closed. An exception fails the attempt.

        At a close, a running job gets `drain` seconds to finish before it is told to stop.
        After `job_timeout` seconds, a job is told to stop too. When its function has ended, its
        attempt fails and the item passes on. So it must wait for its threads and child processes.
        """
        _check_seconds("drain", drain, 0)
        check_job_timeout(job_timeout)

        request = Request("POST", f"/v1/queues/{escape_name(queue)}/receive", wait=ITEM_WAIT)
        holder = self._holder(Item, f"queue {queue}", request, drain)
        _recipes.work(holder, to_its_end(holder, job), job_timeout)

    def request(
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
        return self._send(new_request(method, path, query, body, headers), fence)

    def _where(self) -> tuple[Transport, Scope]:
        transport, scope = self._per_process.get().transport, self._own_scope
        return transport, scope if scope and not scope.inherited() else transport.root

    def _cancellable(self) -> tuple[Client, Scope]:
        """Returns a copy of the client, and a scope that ends only what the copy does."""
        client = copy.copy(self)
        client._own_scope = Scope(self._where()[1])
        return client, client._own_scope

    def _holder(
        self, kind: type[H], what: str, request: Request, drain: float | None = None
    ) -> Holder[H]:
        # An error would break notebooks, whose cells run in a loop.
        if not self._warned_of_loop and running_task():
            self._warned_of_loop = True
            text = "coord: waiting for %s blocks the event loop, perhaps for ever; use coordkv.aio"
            log.warning(text, what)
        return Holder(*self._where(), kind, what, request, drain)

    def _send(self, request: Request, fence: Grant) -> Any:
        if fence is not UNGUARDED:
            if not isinstance(fence, Grant):
                raise TypeError(f"fence must be the Grant of a lock or an election, not {fence!r}")
            fence.check()
            request.headers["coord-fencing-token"] = fence._fence

        # The wait for a thread counts towards the timeout only while no request is served.
        transport, scope = self._where()
        now = time.monotonic()
        end = max(self._queued_at or now, transport.served_at) + transport.timeout
        scope.check()
        if now >= end:
            raise unreachable("not sent, because earlier calls got no response")

        needs_key = request.writes and "idempotency-key" not in request.headers
        try:
            if needs_key and DATA_ROUTE.match(request.target):
                writer = self._per_process.get().writer
                return writer.write(scope, self._attempts or transport.lasting, request, end)
            return transport.call(scope, request, end)
        except CoordError as error:
            if error.code != "stale_token" or error._of_operation or fence is UNGUARDED:
                raise
            fence._loss.happen(error.code, error.args[1])
        fence.check()

    def _find(self, target: str, missing: str) -> Json:
        try:
            return dict(self.request("GET", target))
        except CoordError as error:
            if error.code != missing:
                raise
            return {}


def new_request(
    method: str,
    path: str,
    query: Mapping[str, object] | None,
    body: bytes | str | Mapping[str, Any] | None,
    headers: Mapping[str, str] | None,
) -> Request:
    if not re.fullmatch(r"/[!-~]*", path):
        raise ValueError(f"the path {path!r} must begin with a slash, and be percent-encoded")
    request = Request(method.upper(), url(path, **query or {}))
    request.headers = {name.lower(): value for name, value in (headers or {}).items()}
    request.writes = request.method not in ("GET", "HEAD")
    if body is not None:
        request.body = to_bytes(json.dumps(dict(body)) if isinstance(body, Mapping) else body)

    if wait := re.search(r"[?&]wait=([^&]*)", request.target):
        request.wait = seconds(wait[1])
    elif WAITS_BY_DEFAULT.search(f"{request.method} {request.target}"):
        request.wait = 30
    return request


def _node(path: str) -> str:
    return f"/v1/nodes{escape_path(path)}"


def _condition(etag: str) -> dict[str, str]:
    if etag is not UNGUARDED and not (isinstance(etag, str) and etag):
        raise TypeError(f"if_match must be the etag of a node, not {etag!r}")
    return {} if etag is UNGUARDED else {"if-match": f'"{etag}"'}


def _duration(name: str, value: float) -> str | None:
    _check_seconds(name, value, 0)
    return f"{max(round(1000 * value), 1)}ms" if value else None


def _ttl(ttl: float | None) -> str | None:
    """Refuses 0, because a computed ttl must not make a node that stays for ever."""
    if ttl is None:
        return None
    _check_seconds("ttl", ttl, 0.001)
    return _duration("ttl", ttl)


def check_job_timeout(seconds: float | None) -> None:
    if seconds is not None:
        _check_seconds("job_timeout", seconds, 0.001)


def _check_seconds(name: str, value: float, least: float) -> None:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not least <= value < 1e8:
        raise ValueError(f"{name} must be a number of seconds from {least} to 1e8, not {value!r}")
