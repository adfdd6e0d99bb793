"""Does with kazoo what Holder.java does with Curator, and prints the same lines."""

import logging
import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

LOCK = "/kazoo-lock"
logging.disable(logging.WARNING)


def say(text):
    os.write(1, (text + "\n").encode())


def connect(who):
    forever = KazooRetry(max_tries=-1, max_delay=0.2)
    client = KazooClient(sys.argv[1], int(sys.argv[2]) / 1000, connection_retry=forever, command_retry=forever.copy())
    since = None

    def changed(state):
        nonlocal since
        if state == KazooState.LOST:
            say("lost " + who)
        elif state == KazooState.SUSPENDED:
            since = time.monotonic()
        elif since and who == "holder":
            say("disconnected %d ms" % ((time.monotonic() - since) * 1000))

    client.add_listener(changed)
    client.start(timeout=180)
    return client


def wait():
    waiter.Lock(LOCK).acquire()
    say("acquired")


def queue():
    return sorted(holder.retry(holder.get_children, LOCK))


def watch(path):
    # kazoo sends no watches to a new server. DataWatch sets its own again.
    holder.DataWatch(path, lambda data, stat: say("changed " + path) if data else None)


def load():
    while True:
        for _ in range(10):
            say("created " + holder.retry(holder.create, "/load/kazoo-", sequence=True))
            time.sleep(0.01)
        if queue() == first_queue:
            say("holds")


holder, waiter = connect("holder"), connect("waiter")
lock = holder.Lock(LOCK)
lock.acquire()
threading.Thread(target=wait).start()
while len(queue()) < 2:
    time.sleep(0.02)
first_queue = queue()
watch("/on-coord")
watch("/back")
say("ready")
threading.Thread(target=load).start()
sys.stdin.read()
lock.release()
threading.Event().wait()
