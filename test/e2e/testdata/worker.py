"""Three workers that drain at SIGTERM. The first job lasts until after that signal."""

import itertools
import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import coordkv

jobs = itertools.count()
stopping = threading.Event()


def job(item):
    os.write(1, f"began {item.data.decode()} {item.attempts}\n".encode())
    if next(jobs) == 0:
        stopping.wait()
        item.lost.wait(0.05)

    item.check()
    client.create(f"/{sys.argv[1]}/{item.data.decode()}")


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with ThreadPoolExecutor() as threads, coordkv.Client(timeout=120, session_ttl=3600) as client:
    workers = [threads.submit(client.work, sys.argv[1], job, drain=3600) for _ in range(3)]
    signal.sigwait([signal.SIGTERM])
    stopping.set()

for worker in workers:
    worker.result()
