"""The row of Python in the table of holders; see holderslibraries_test.go."""

import os
import signal
import sys
import threading
import time

import coordkv

client = coordkv.Client(grace=60)  # a busy machine could use up the default
finished = threading.Event()


def hold(pipe, kind, name):
    begun = False

    def work(grant):
        nonlocal begun
        if begun:  # it is the successor's turn
            sys.exit()
        begun = True

        os.write(pipe, b"begins\n")
        while not finished.is_set():
            if grant.lost.wait(0.5):
                os.write(pipe, b"told\n")
                break

        time.sleep(float(sys.argv[1]))
        os.write(pipe, b"stopped\n")
        raise RuntimeError("the work always fails")

    if kind == "lock":
        for _ in range(2):  # the grant then has a reused lease, unless the machine is slow
            with client.lock(name):
                pass
        with client.lock(name) as grant:
            work(grant)
    elif kind == "term":
        client.elect(name, work)
    elif kind == "run":
        client.once(name, work, every=3600)
    else:
        client.work(name, work)


signals = {signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
for pipe, cell in enumerate(sys.argv[2:], 3):
    threading.Thread(target=hold, args=[pipe, *cell.split("=")], daemon=True).start()

# Threads can't be cancelled, so SIGTERM ends the program without closing its client.
while (received := signal.sigwait(signals)) != signal.SIGTERM:
    if received == signal.SIGUSR1:
        finished.set()
    else:
        client.close()
