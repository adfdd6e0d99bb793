import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import coordkv


def resize(item: coordkv.Item) -> None:
    picture = item.data.decode()
    print(f"resizing {picture}, attempt {item.attempts}", flush=True)
    for size in ("small", "large"):
        item.check()  # raises an error if the item is lost, or the time is over
        client.set(f"/pictures/{picture}/{size}", "done", parents=True)  # safe to repeat


signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # leaves the block, which closes the client

# The signal interrupts the main thread, so a job can finish only in another one.
with ThreadPoolExecutor() as threads, coordkv.Client() as client:
    threads.submit(client.work, "jobs", resize, drain=20, job_timeout=600).result()
