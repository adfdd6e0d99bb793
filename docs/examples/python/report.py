import signal
import sys

import coordkv

signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # leaves the block, which releases the lock

with coordkv.Client() as client, client.lock("report", wait=30) as grant:
    last = client.get("/last-report")
    number = int(last.data) + 1 if last else 1

    for region in ("north", "south"):
        grant.check()  # raises an error if the lock is lost
        print(f"report {number}: {region}")

    client.set("/last-report", str(number), fence=grant)
