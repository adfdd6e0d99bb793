"""Makes the calls of the scenarios with coordkv.aio."""

import asyncio
import contextlib
import inspect
import threading

import protocol

import coordkv

endings = {}
cancellations = {}


class AbortController(list):
    def abort(self):
        for task in self:
            task.cancel()


async def block(call, grant):
    """After a cancellation, the time until the verb end is the block's cleanup."""
    ending = endings[id(grant)] = asyncio.Queue()
    cancelled = cancellations[id(grant)] = asyncio.Event()
    protocol.reply(call, "block", grant)

    try:
        failure = await ending.get()
    except asyncio.CancelledError:
        cancelled.set()
        while True:
            with contextlib.suppress(asyncio.CancelledError):  # the library repeats it
                failure = await ending.get()
                break
        if failure == "":
            raise
    protocol.fail(failure)


async def settled(result):
    return await result if inspect.isawaitable(result) else result


async def enter(lock, body=lambda grant: None):
    async with lock as grant:
        await settled(body(grant))


async def next_event(watch):
    async for event in watch:
        return event


async def reach(config, values):
    while config.values != values:
        await asyncio.sleep(0.05)


async def fork(_, *steps):
    async def child():
        return [(await attempt(step))[1] for step in steps]

    return await asyncio.to_thread(protocol.in_child, lambda: asyncio.run(child()))


async def attempt(step, signal=None, **options):
    if signal is not None:
        signal.append(asyncio.current_task())

    try:
        return "result", await settled(protocol.perform(*step, **options))
    except (Exception, asyncio.CancelledError) as error:
        return "error", error


async def serve(call, step, options):
    protocol.reply(call, *await attempt(step, **options))


protocol.functions["@block"] = block
protocol.functions["@future"] = lambda *args: asyncio.create_task(block(*args))
protocol.verbs.update(
    Client=lambda _, **options: coordkv.aio.Client(**protocol.settings(**options)),
    AbortController=lambda _: AbortController(),
    lock=lambda client, name, body, **options: enter(client.lock(name, **options), body),
    enter=enter,
    reach=reach,
    fork=fork,
    end=lambda grant, failure="": endings[id(grant)].put(failure),
    swallow=lambda grant: endings[id(grant)].put(None),
    lost=lambda grant: cancellations[id(grant)].wait(),
    next=next_event,
)

# At the end of the input, asyncio.run would wait for the blocks that never end.
loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
calls = [asyncio.run_coroutine_threadsafe(serve(*request), loop) for request in protocol.requests()]
