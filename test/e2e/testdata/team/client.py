"""The Python program of TestLanguagesLeaks; see leakprograms_test.go."""

import os
import sys
import threading

import coordkv

name, role = sys.argv[1:]
client = coordkv.Client(timeout=60)
finish = threading.Event()


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def keep(grant: coordkv.Grant) -> None:
    say("held")
    finish.wait()
    grant.check()
    say("kept")


def hold() -> None:
    with client.lock(name) as grant:
        keep(grant)
    say("released")


def produce() -> None:
    while not finish.wait(0.3):
        with coordkv.Client(timeout=60) as new, new.lock(f"{name}-jobs") as grant:
            new.push(f"{name}-jobs", "job", fence=grant)


activities = [hold, lambda: client.work(name, keep)]
if role == "busy":
    activities += [produce, lambda: client.work(f"{name}-jobs", lambda _: say("job"))]
for activity in activities:
    threading.Thread(target=activity, daemon=True).start()

sys.stdin.readline()
finish.set()
sys.stdin.read()
