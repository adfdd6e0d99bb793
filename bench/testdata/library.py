"""The load of libraries.go for Python. Usage: library.py write|work|lock|windows COUNT"""

import itertools
import os
import signal
import sys
import threading
import time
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


def repeat(client: coordkv.Client, callers: int, load: str, name: str, each: int) -> float:
    def caller(own: str) -> None:
        for _ in range(each):
            if load == "sets":
                client.set(f"/{own}", os.urandom(100))
            else:
                with client.lock(own):
                    pass

    began = time.monotonic()
    with ThreadPoolExecutor(callers) as pool:
        list(pool.map(caller, (f"{name}-{i}" for i in range(callers))))
    return time.monotonic() - began


def jobs(workers: int, queue: str, items: int) -> float:
    """Has its own client, because only closing that ends the workers."""
    counter, done = itertools.count(1), threading.Event()

    def job(_: coordkv.Item) -> None:
        if next(counter) == items:
            done.set()

    with ThreadPoolExecutor(workers) as pool, coordkv.Client() as client:
        began = time.monotonic()
        results = [pool.submit(client.work, queue, job) for _ in range(workers)]
        done.wait()
        took = time.monotonic() - began

    for result in results:
        result.result()
    return took


def windows(client: coordkv.Client, count: int) -> None:
    """Reads lines of "sets|locks|jobs NAME EACH", and prints the seconds that each one takes."""
    for line in sys.stdin:
        load, name, each = line.split()
        if load == "jobs":
            print(jobs(count, name, count * int(each)), flush=True)
        else:
            print(repeat(client, count, load, name, int(each)), flush=True)


modes = {"write": write, "work": work, "lock": lock, "windows": windows}
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with coordkv.Client() as client:
    modes[sys.argv[1]](client, int(sys.argv[2]))
