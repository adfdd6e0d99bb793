"""Makes the calls that the scenarios in test/e2e send. librarydriver_test.go has the protocol."""

import dataclasses
import itertools
import json
import logging
import os
import queue
import signal
import ssl
import sys
import threading
from collections.abc import Mapping
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "clients/python"))

import coordkv

objects = {}
endings = {}
numbers = itertools.count()
output = threading.Lock()


def encode(value):
    if isinstance(value, bytes):
        return "b:" + value.decode("latin-1")
    if isinstance(value, BaseException):
        return {"class": type(value).__name__, "message": str(value), **pick(value, "code", "hint")}
    if dataclasses.is_dataclass(value):
        return pick(value, *(field.name for field in dataclasses.fields(value)))
    if hasattr(value, "_fields"):
        return pick(value, *value._fields)
    if isinstance(value, Mapping):
        return {key: encode(part) for key, part in value.items()}
    if isinstance(value, (list, tuple)):
        return [encode(part) for part in value]
    if value is None or isinstance(value, (str, int, float)):
        return value
    return pick(value, "id", "data", "attempts", "token", "values", "error")


def pick(value, *names):
    return {name: encode(getattr(value, name)) for name in names if hasattr(value, name)}


def decode(call, value):
    if isinstance(value, dict):
        return {key: decode(call, part) for key, part in value.items()}
    if isinstance(value, list):
        return [decode(call, part) for part in value]
    if value == "@block":
        return lambda grant: block(call, grant)
    if value == "@callback":
        return lambda argument: reply(call, "callback", argument)
    if isinstance(value, str) and value.startswith("@"):
        return objects[value]
    if isinstance(value, str) and value.startswith("b:"):
        return value[2:].encode("latin-1")
    return value


def reply(call, kind, value):
    with output:
        name = f"@{next(numbers)}"
        objects[name] = value
        line = json.dumps({"call": call, "kind": kind, "object": name, "value": encode(value)})
        os.write(1, line.encode() + b"\n")


def block(call, grant):
    ending = endings[id(grant)] = queue.SimpleQueue()
    reply(call, "block", grant)
    failure = ending.get()
    if isinstance(failure, int):
        sys.exit(failure)
    if isinstance(failure, Exception):
        raise failure
    if failure:
        raise RuntimeError(failure)


def new_client(_, ca=None, **options):
    if ca:
        options["tls"] = ssl.create_default_context(cafile=ca)
    return coordkv.Client(**options)


def lock(client, name, body, **options):
    with client.lock(name, **options) as grant:
        body(grant)


def pause(grant):
    # A signal to the process could let this thread run on for a moment.
    signal.pthread_kill(threading.get_ident(), signal.SIGSTOP)
    grant.check()


def fork(client, grant, path):
    """Returns what a child gets from the client, from the grant, and from a client of its own."""

    def own_client():
        with coordkv.Client(timeout=120) as own:
            return own.get(path)

    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        steps = [lambda: client.get(path), grant.check, own_client]
        results = [attempt(step)[1] for step in steps]
        attempt(client.close)
        os.write(writer, json.dumps(encode(results)).encode())
        os._exit(0)

    os.close(writer)
    os.waitpid(child, 0)
    with open(reader) as results:
        return json.load(results)


VERBS = {
    "Client": new_client,
    "lock": lock,
    "pause": pause,
    "fork": fork,
    "end": lambda grant, failure="": endings[id(grant)].put(failure),
    "lost": lambda grant: grant.lost.wait(),
    "next": lambda watch: next(watch, None),
    "show": lambda value: value,
}


def attempt(step):
    try:
        return "result", step()
    except (Exception, SystemExit) as error:
        return "error", error


def serve(request):
    def run():
        target, args, options = (decode(call, request[key]) for key in ("on", "args", "options"))
        if verb in VERBS:
            return VERBS[verb](target, *args, **options)
        return getattr(target, verb)(*args, **options)

    call, verb = request["call"], request["verb"]
    reply(call, *attempt(run))


logging.basicConfig(format="%(asctime)s %(message)s")
for text in sys.stdin.buffer:
    threading.Thread(target=serve, args=(json.loads(text),), daemon=True).start()
