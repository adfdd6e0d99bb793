"""Does with kazoo's defaults what Contenders.java does with Curator, and prints the same lines."""

import logging
import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState

logging.disable(logging.WARNING)
holder = None


def say(text):
    os.write(1, (text + "\n").encode())


def hold(client, lock):
    global holder
    if not lock.acquire():
        return
    holder = client
    for _ in range(10):
        value = int(client.get("/kazoo")[0]) + 1
        replaced = holder is not client
        both = client.transaction()
        both.check(lock.path + "/" + lock.node, -1)
        both.set_data("/kazoo", str(value).encode())
        if any(isinstance(result, Exception) for result in both.commit()):
            return
        say("two holders" if replaced else "counted %d" % value)
        say("created " + client.create("/load/kazoo-", sequence=True))
        time.sleep(0.02)


def contend():
    client = KazooClient(sys.argv[1])
    since = None

    def changed(state):
        nonlocal since
        if state == KazooState.LOST:
            say("lost")
        elif state == KazooState.SUSPENDED:
            since = time.monotonic()
        elif since:
            say("disconnected %d ms" % ((time.monotonic() - since) * 1000))

    client.add_listener(changed)
    client.start(timeout=180)
    lock = client.Lock("/kazoo-lock")
    while True:
        try:
            lock.release() if lock.is_acquired else hold(client, lock)
        except Exception as e:
            say("failed: %r" % e)
            time.sleep(0.1)


for _ in range(2):
    threading.Thread(target=contend).start()
