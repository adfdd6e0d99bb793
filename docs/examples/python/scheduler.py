import signal
import sys

import coordkv


def lead(grant: coordkv.Grant) -> None:
    print("leading in term", grant.token, flush=True)
    while not grant.lost.is_set():
        client.set("/schedule", f"planned in term {grant.token}", fence=grant)
        grant.lost.wait(10)  # a pause that ends early if the leadership is lost


signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # ends lead, and then resigns

with coordkv.Client() as client:
    client.elect("scheduler", lead, value="10.0.0.1:80")
