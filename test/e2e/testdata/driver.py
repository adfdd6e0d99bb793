"""Makes the calls of the scenarios with the blocking library."""

import queue
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import protocol

import coordkv

endings = {}


def block(call, grant):
    ending = endings[id(grant)] = queue.SimpleQueue()
    protocol.reply(call, "block", grant)
    protocol.fail(ending.get())


def enter(lock, body=lambda grant: None):
    with lock as grant:
        body(grant)


def pause(grant):
    # A signal to the process could let this thread run on for a moment.
    signal.pthread_kill(threading.get_ident(), signal.SIGSTOP)
    grant.check()


def reach(config, values):
    while config.values != values:
        time.sleep(0.05)


def attempt(step, **options):
    try:
        return "result", protocol.perform(*step, **options)
    except BaseException as error:
        return "error", error


def serve(call, step, options):
    protocol.reply(call, *attempt(step, **options))


protocol.functions["@block"] = block
protocol.functions["@future"] = lambda *args: ThreadPoolExecutor().submit(block, *args)
protocol.verbs.update(
    Client=lambda _, **options: coordkv.Client(**protocol.settings(**options)),
    lock=lambda client, name, body, **options: enter(client.lock(name, **options), body),
    enter=enter,
    pause=pause,
    reach=reach,
    fork=lambda _, *steps: protocol.in_child(lambda: [attempt(step)[1] for step in steps]),
    end=lambda grant, failure="": endings[id(grant)].put(failure),
    lost=lambda grant: grant.lost.wait(),
    next=lambda watch: next(watch, None),
)

for request in protocol.requests():
    threading.Thread(target=serve, args=request, daemon=True).start()
