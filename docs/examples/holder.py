"""A lock, a registration and a queue's worker over HTTP. docs/other-languages.md explains the rules.

    COORD_ENDPOINTS=http://a:7070,http://b:7070,http://c:7070 python3 holder.py lock|register|work

Copy this file, and replace main. It needs Python 3.11.
"""

import http.client
import json
import os
import re
import sys
import threading
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import quote

MEMBERS = os.environ.get("COORD_ENDPOINTS", "http://localhost:7070").split(",")
TTL = os.environ.get("TTL", "15s")
TIMEOUT = 2  # seconds for a response; a frozen member accepts connections and never responds
LOCK_WAIT = 60  # seconds; after them you lose your place in line, and a frozen member can cost you as many
ITEM_WAIT = 5  # seconds

Json = dict[str, Any]
member = 0  # index of the member in use


class Problem(Exception):
    """A failed request. The status is 0 if there was no response."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status
        self.temporary = status in (0, 429) or status >= 500


def log(text: str) -> None:
    os.write(sys.stdout.fileno(), f"{text}\n".encode())  # one write, so that lines of threads don't mix


def send(method: str, path: str, headers: dict[str, str], body: str = "", wait: int = 0) -> Json:
    """Sends a request once. After a temporary failure, the next request goes to the next member."""
    global member
    used = member
    url = MEMBERS[used] + path
    request = urllib.request.Request(url, body.encode() or None, headers, method=method)
    request.add_header("X-Coord-Path", path.partition("?")[0])  # or a proxy that decodes could change a name
    try:
        try:
            with urllib.request.urlopen(request, timeout=wait + TIMEOUT) as response:
                result: Json = json.loads(response.read() or "{}")
                return result
        except urllib.error.HTTPError as error:
            problem = Problem(error.code, f"{method} {url}: {error.read().decode(errors='replace').strip()}")
    except (OSError, http.client.HTTPException) as error:
        problem = Problem(0, f"{method} {url}: {error}")
    if problem.temporary:
        log(str(problem))
        member = (used + 1) % len(MEMBERS)
    raise problem


def retry(method: str, path: str, headers: dict[str, str], body: str = "") -> Json:
    """Repeats a request for up to a minute. It must have an Idempotency-Key, or be harmless to repeat."""
    end = time.monotonic() + 60
    while True:
        try:
            return send(method, path, headers, body)
        except Problem as problem:
            if not problem.temporary or time.monotonic() > end:
                raise
        time.sleep(0.2)


def seconds(duration: str) -> float:
    """Converts a duration such as 1m30s."""
    units = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}
    return sum(float(number) * units[unit] for number, unit in re.findall(r"([\d.]+)([a-z]+)", duration))


def segment(name: str) -> str:
    """Encodes a name for a URL. A proxy may decode a slash or resolve dots, and the request would then be about another name."""
    if "/" in name or name in ("", ".", ".."):
        raise ValueError(f"the name {name!r} must be one path segment")
    return quote(name, safe="")


class Lease:
    """A lease for one attempt to acquire something. Closing it removes all that the attempt has left."""

    def __init__(self) -> None:
        opened = retry("POST", "/v1/leases", {}, json.dumps({"ttl": TTL}))
        self.id: str = opened["id"]
        self.headers = {"Coord-Session": self.id, "Coord-Session-Secret": opened["secret"]}
        self.ttl = seconds(opened["ttl"])  # the cluster's limits may have changed it
        self.grant: Json = {}  # the response that granted the lock, item or instance
        self.deadline = 0.0
        self.ended = threading.Event()

    def left(self) -> float:
        """Returns the seconds for which you may still work. Once it is 0, it stays 0."""
        left = self.deadline - time.monotonic()
        if left <= 0:
            self.ended.set()
        return 0 if self.ended.is_set() else left

    def renew(self, method: str) -> None:
        sent = time.monotonic()
        send(method, self.grant["renew"], self.headers)  # a plain keep-alive wouldn't notice that the grant has ended
        self.deadline = sent + 0.8 * self.ttl  # the rest is the time to stop

    def keep_renewing(self, method: str) -> None:
        while not self.ended.wait(1):
            try:
                self.renew(method)
            except Problem as problem:
                if not problem.temporary and not self.ended.is_set():
                    log(str(problem))
                    self.ended.set()

    def close(self) -> None:
        self.ended.set()
        try:
            retry("DELETE", f"/v1/leases/{self.id}", self.headers)
        except Problem as problem:
            if problem.status != 410:  # 410: it has ended already
                log(f"the lease is left to expire: {problem}")


@contextmanager
def hold(acquire: Callable[[Lease], Json], method: str) -> Iterator[Lease]:
    """Waits until acquire gets something, and renews it with that HTTP method until the block ends."""
    while True:
        lease = None
        try:
            try:
                lease = Lease()
                lease.grant = acquire(lease)
                if not lease.grant:  # the queue is empty
                    continue
                lease.renew(method)  # the grant may be old, so it sets no deadline
            except Problem as problem:
                if not problem.temporary and problem.status not in (409, 410):  # 409: taken; 410: the lease has ended
                    raise
                if not problem.temporary and "lock_held" not in str(problem):
                    log(str(problem))
            else:
                threading.Thread(target=lease.keep_renewing, args=[method], daemon=True).start()
                yield lease
                return
        finally:
            if lease:
                lease.close()
        time.sleep(0.5)


@contextmanager
def lock(name: str) -> Iterator[Lease]:
    """Waits for a lock, and holds it until the block ends or left() is 0."""
    path = f"/v1/locks/{segment(name)}"
    with hold(lambda lease: send("POST", f"{path}?wait={LOCK_WAIT}s", lease.headers, wait=LOCK_WAIT), "POST") as lease:
        yield lease  # closing the lease releases the lock


def register(service: str, instance: str, address: str, port: int) -> None:
    """Keeps an instance registered for ever. While another lease has its id, it waits."""
    path = f"/v1/services/{segment(service)}/instances/{segment(instance)}"
    body = json.dumps({"address": address, "port": port})

    while True:
        with hold(lambda lease: send("PUT", path, lease.headers, body), "PUT") as lease:
            log(f"registered {instance}")
            while lease.left():
                time.sleep(0.1)
            log(f"lost {instance}")


def work(queue: str, job: Callable[[Lease], None]) -> None:
    """Runs job for each item, for ever. The item is lease.grant. If job raises an exception, the item is tried again."""
    path = f"/v1/queues/{segment(queue)}"

    def receive(lease: Lease) -> Json:
        return send("POST", f"{path}/receive?wait={ITEM_WAIT}s", lease.headers, wait=ITEM_WAIT)

    while True:
        with hold(receive, "PUT") as lease:
            item = lease.grant
            method, url = "DELETE", item["ack"]
            try:
                job(lease)
            except Exception as error:
                log(f"failed {item['id']}: {error}")
                method, url = "POST", f"{path}/items/{item['id']}/fail?token={item['token']}"
            lease.ended.set()  # or a renewal would take the acknowledgement for a loss
            try:
                retry(method, url, {"Idempotency-Key": str(uuid.uuid4())})
            except Problem as problem:
                log(f"{item['id']} may be delivered again: {problem}")


def lead(lease: Lease) -> None:
    """An example of work under a lock: it pushes a job, and then prints until the lock is lost."""
    token = lease.grant["token"]
    try:
        retry("POST", "/v1/queues/jobs/items", {"Idempotency-Key": str(uuid.uuid4()), "Coord-Fencing-Token": f"report={token}"}, "3")
    except Problem as problem:
        log(str(problem))
        return
    while lease.left():
        log(f"working on report with token {token}")
        time.sleep(0.1)
    log("lost report")


def count(lease: Lease) -> None:
    """An example of a job: its data is a number of steps."""
    item = lease.grant
    for _ in range(int(item["data"])):
        if not lease.left():
            raise TimeoutError("the item is lost")
        log(f"working on {item['id']} with token {item['token']}")
        time.sleep(0.1)


def main() -> None:
    match sys.argv[1:]:
        case ["lock"]:
            while True:
                with lock("report") as lease:
                    lead(lease)
        case ["register"]:
            register("web", "web-1", "10.0.0.1", 8080)
        case ["work"]:
            work("jobs", count)
        case _:
            sys.exit("usage: holder.py lock|register|work")


if __name__ == "__main__":
    main()
