"""The kazoo program of TestLanguagesLeaks; see leakprograms_test.go."""

import logging
import os
import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss
from kazoo.retry import KazooRetry

name, role = sys.argv[1:]
team = name.split("-")[0]
finish = threading.Event()
logging.disable()  # kazoo logs each attempt to reach the dead member


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def report_disconnect(state: str) -> None:
    if state == "SUSPENDED":
        say("disconnected")


def report_expiry(state: str) -> None:
    if state == "LOST":
        print("a session has expired", file=sys.stderr)


def connect() -> KazooClient:
    new = KazooClient(
        os.environ["ZK_HOSTS"],
        timeout=15,
        randomize_hosts=False,
        use_ssl=True,
        ca=os.environ["COORD_CACERT"],
        auth_data=[("digest", f"{team}:{os.environ['COORD_TOKEN']}")],
        command_retry={"max_tries": -1, "ignore_expire": False},
    )
    new.add_listener(report_disconnect)
    new.start(60)

    # start returns before the login, and until then a session ends with its member.
    KazooRetry(max_tries=-1)(new.exists, f"/{team}")
    new.add_listener(report_expiry)
    return new


def hold() -> None:
    queue = client.LockingQueue(f"/{team}/long")
    queue.put(b"long")

    lock = client.Lock(f"/locks/{name}", name)
    with lock:
        say("held")
        queue.get()
        say("held")

        finish.wait()
        assert queue.consume() and len(queue) == 0
        say("kept")
        assert lock.contenders() == [name]
        say("kept")
    say("released")


def produce() -> None:
    while not finish.wait(0.3):
        new = connect()
        lock = new.Lock(f"/locks/{name}-jobs")
        assert new.retry(lock.acquire)
        new.retry(new.LockingQueue(f"/{team}/jobs").put, b"job")
        new.retry(lock.release)

        new.remove_listener(report_expiry)
        new.stop()
        new.close()


def work() -> None:
    while True:
        queue = client.LockingQueue(f"/{team}/jobs")
        try:
            if queue.get(1):  # kazoo drops its watches when it reconnects
                assert queue.consume()
                say("job")
        except ConnectionLoss:
            say("disconnected")


client = connect()
for activity in [hold, produce, work] if role == "busy" else [hold]:
    threading.Thread(target=activity, daemon=True).start()

sys.stdin.readline()
finish.set()
sys.stdin.read()
