"""A lock, a registration and a queue's worker. docs/clients/python.md explains the library.

COORD_ENDPOINTS=http://a:7070,http://b:7070,http://c:7070 python3 holder.py lock|register|work
"""

import logging
import os
import re
import signal
import sys
import threading
import time

# In a checkout, this finds the library even if it isn't installed.
sys.path.append(os.path.join(os.path.dirname(__file__), "../../clients/python"))
import coordkv

log = logging.info


def lead(client: coordkv.Client) -> None:
    """Pushes a job, and then prints until the lock is lost."""
    with client.lock("report") as grant:
        client.push("jobs", "3", fence=grant)
        while not grant.lost.wait(0.1):
            log(f"working on report with token {grant.token}")
        log("lost report")


def count(item: coordkv.Item) -> None:
    """A job whose data is a number of steps."""
    for _ in range(int(item.data)):
        item.check()
        log(f"working on {item.id} with token {item.token}")
        item.lost.wait(0.1)


def register(client: coordkv.Client) -> None:
    client.register("web", id="web-1", address="10.0.0.1", port=8080)
    log("registered web-1")
    threading.Event().wait()


def work(client: coordkv.Client) -> None:
    client.work("jobs", count)


def main() -> None:
    run = {"lock": lead, "register": register, "work": work}.get(" ".join(sys.argv[1:]))
    if not run:
        sys.exit("usage: holder.py lock|register|work")

    units = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}
    parts = re.findall(r"([\d.]+)(ms|[hms])", os.getenv("TTL", "15s"))
    ttl = sum(float(n) * units[unit] for n, unit in parts)

    # Here, a URL without a port means that of its scheme. The library would use 7070.
    endpoints = re.sub(
        r"(?i)http(s?)://([\w.-]+|\[[^]]+])(?=[/,]|$)",
        lambda url: url[0] + (":443" if url[1] else ":80"),
        os.getenv("COORD_ENDPOINTS", ""),
    )

    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format="%(message)s")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())

    with coordkv.Client(endpoints, session_ttl=ttl) as client:
        while True:
            try:
                run(client)
            except coordkv.CoordError as error:
                if error.code in ("unauthenticated", "denied", "unsupported"):
                    raise
                log(error)
                time.sleep(0.5)


if __name__ == "__main__":
    main()
