import signal
import sys

import coordkv


def back_up(run: coordkv.Run) -> None:
    for table in ("orders", "customers"):
        run.check()
        print("backing up", table)


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # lets the next caller run the job at once

with coordkv.Client() as client:
    if not client.once("backup", back_up, every=24 * 3600):
        print("nothing to do")
