"""What driver.py and aiodriver.py share. librarydriver_test.go describes the protocol."""

import asyncio
import atexit
import dataclasses
import functools
import itertools
import json
import logging
import os
import signal
import ssl
import sys
import threading
from collections.abc import Mapping

INTERRUPTIONS = {
    "CancelledError": asyncio.CancelledError,
    "KeyboardInterrupt": KeyboardInterrupt,
    "BaseException": BaseException,
}

# Each driver adds its own.
verbs = {"show": lambda value: value, "Lock": lambda client, name: client.lock(name)}
functions = {
    "@callback": lambda call, argument: reply(call, "callback", argument),
    "@generator": lambda call, argument: (step for step in ()),
}

objects = {}
numbers = itertools.count()
output = threading.Lock()


def encode(value):
    if isinstance(value, bytes):
        return "b:" + value.decode("latin-1")
    if isinstance(value, BaseException):
        fields = {"class": type(value).__name__, "message": str(value)}
        return {**fields, "cause": encode(value.__cause__), **pick(value, "code", "hint")}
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
    if isinstance(value, str) and value in functions:
        return functools.partial(functions[value], call)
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


def fail(failure):
    """Raises what the verb end has asked for, if anything."""
    if isinstance(failure, int):
        sys.exit(failure)
    if isinstance(failure, Exception):
        raise failure
    if failure in INTERRUPTIONS:
        raise INTERRUPTIONS[failure]
    if failure:
        raise RuntimeError(failure)


def settings(ca=None, **options):
    if ca:
        options["tls"] = ssl.create_default_context(cafile=ca)
    return options


def perform(target, verb, *args, **options):
    if verb in verbs:
        return verbs[verb](target, *args, **options)
    return getattr(target, verb)(*args, **options)


def in_child(steps):
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        signal.alarm(120)  # a failed test kills only the parent
        try:
            os.write(writer, json.dumps(encode(steps())).encode())
            atexit._run_exitfuncs()  # as a worker of gunicorn does
        finally:
            os._exit(0)

    os.close(writer)
    os.waitpid(child, 0)
    with open(reader) as results:
        return json.load(results)


def requests():
    """Yields the number, the step and the options of each call."""
    logging.basicConfig(format="%(asctime)s %(message)s")
    for request in map(json.loads, sys.stdin.buffer):
        call = request["call"]
        step = [request["on"], request["verb"], *request["args"]]
        yield call, decode(call, step), decode(call, request["options"])
