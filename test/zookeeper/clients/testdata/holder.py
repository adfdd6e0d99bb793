"""Takes and releases kazoo's locks for locks_test.go, which describes the commands. The argument is the connect string."""
import functools
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import BadArgumentsError

client = KazooClient(sys.argv[1], timeout=40)
client.start(timeout=180)


@functools.cache  # a lock creates its directory only once
def lock_of(recipe, path):
    if recipe == "election":
        return client.Election(path).lock
    if recipe == "patterns":
        return client.Lock(path, extra_lock_patterns=["-lock-", "__WRIT__", "__READ__"])
    return {"mutex": client.Lock, "writer": client.WriteLock, "reader": client.ReadLock}[recipe](path, "python")


for line in sys.stdin:
    verb, *args = line.split()
    if verb == "release":
        lock.release()
        print("released", flush=True)
    else:
        lock = lock_of(*args)
        try:
            print("held" if lock.acquire(blocking=verb == "take") else "busy", flush=True)
        except BadArgumentsError:
            print("refused", flush=True)
