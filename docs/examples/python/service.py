import signal
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor, as_completed

import coordkv


def lead(grant: coordkv.Grant) -> None:
    while not grant.lost.wait(1):
        client.push("mail", config.values.get("greeting", "hello"), fence=grant)


def send(item: coordkv.Item) -> None:
    print("sending", item.data.decode(), flush=True)


signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # leaves the block, which closes the client

with ThreadPoolExecutor() as threads, coordkv.Client() as client:
    config = client.config("mailer")
    client.register("mailer", id=str(uuid.uuid4()), address="127.0.0.1", port=8080)
    leader = threads.submit(client.elect, "mailer", lead)
    worker = threads.submit(client.work, "mail", send, drain=20)
    next(as_completed([leader, worker])).result()  # raises the error that has ended one of them
