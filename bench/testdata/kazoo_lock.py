"""The locks of library.py with kazoo. Usage: kazoo_lock.py HOST:PORT THREADS"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append("/usr/lib/python3/dist-packages")  # Debian's kazoo, also for another Python

from kazoo.client import KazooClient  # type: ignore[import-not-found]  # noqa: E402


def repeat(client: KazooClient, callers: int, name: str, each: int) -> float:
    def caller(own: str) -> None:
        lock = client.Lock(f"/{own}")  # a new object would look for its directory each time
        for _ in range(each):
            with lock:
                pass

    began = time.monotonic()
    with ThreadPoolExecutor(callers) as pool:
        list(pool.map(caller, (f"{name}-{i}" for i in range(callers))))
    return time.monotonic() - began


client = KazooClient(sys.argv[1])
client.start()
for line in sys.stdin:
    _, name, each = line.split()
    print(repeat(client, int(sys.argv[2]), name, int(each)), flush=True)
client.stop()
