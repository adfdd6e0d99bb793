"""The load of libraries.go for Python. Usage: library.py write|work|lock COUNT"""

import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import coordkv


def write(client: coordkv.Client, writers: int) -> None:
    """Sets a node until standard input ends, and prints the number of successful calls."""
    stop = threading.Event()

    def writer() -> int:
        done = 0
        while not stop.is_set():
            client.set("/written", os.urandom(100))
            done += 1
        return done

    with ThreadPoolExecutor(writers) as pool:
        results = [pool.submit(writer) for _ in range(writers)]
        sys.stdin.read()
        stop.set()

    print(sum(result.result() for result in results), flush=True)


def work(client: coordkv.Client, workers: int) -> None:
    def worker() -> None:
        client.work("idle", lambda _: print("working", flush=True))

    for _ in range(workers):
        threading.Thread(target=worker, daemon=True).start()
    sys.stdin.read()


def lock(client: coordkv.Client, _: int) -> None:
    with client.lock("handover"):
        print("holding", flush=True)
        sys.stdin.read()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with coordkv.Client() as client:
    {"write": write, "work": work, "lock": lock}[sys.argv[1]](client, int(sys.argv[2]))
