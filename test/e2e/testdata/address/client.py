"""The Python client of TestAddressFaults; see addressclients_linux_test.go."""

import os
import sys
import threading
import time

import coordkv

name = sys.argv[1]
client = coordkv.Client()


def say(line):
    os.write(1, f"{line}\n".encode())


def hold():
    with client.lock(name) as grant:
        say("held")
        grant.lost.wait()
        say("lost")


def wait():
    with client.lock(f"{name}-taken"):
        say("granted")


def watch():
    for event in client.watch("/changes", recursive=True):
        say(event.path)


def work():
    client.work(name, lambda item: say(item.data.decode()))


def call():
    while True:
        try:
            client.get("/changes")
            say("call")
        except coordkv.CoordError as error:
            print("call", error, file=sys.stderr)
            say("failed")
        time.sleep(1)


threads = [threading.Thread(target=globals()[activity]) for activity in sys.argv[2:]]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
