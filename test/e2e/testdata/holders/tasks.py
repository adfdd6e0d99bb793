"""The row of asyncio in the table of holders; see holderslibraries_test.go."""

import asyncio
import contextlib
import os
import signal
import sys

import coordkv

client = coordkv.aio.Client(grace=60)  # a busy machine could use up the default


async def hold(finished, pipe, kind, name):
    task = asyncio.current_task()
    begun = False

    async def work(_):
        nonlocal begun
        if begun:  # it is the successor's turn
            task.cancel()
            await asyncio.Future()
        begun = True

        os.write(pipe, b"begins\n")
        try:
            await finished.wait()
            raise RuntimeError("the work always fails")
        except asyncio.CancelledError:
            os.write(pipe, b"told\n")
            raise
        finally:
            cleanup = asyncio.create_task(asyncio.sleep(float(sys.argv[1])))
            while not cleanup.done():  # on a busy machine, the library may cancel again
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.shield(cleanup)
            os.write(pipe, b"stopped\n")

    try:
        if kind == "lock":
            for _ in range(2):  # the grant then has a reused lease, unless the machine is slow
                async with client.lock(name):
                    pass
            async with client.lock(name) as grant:
                await work(grant)
        elif kind == "term":
            await client.elect(name, work)
        elif kind == "run":
            await client.once(name, work, every=3600)
        else:
            await client.work(name, work)
    except Exception as error:
        print(kind, repr(error), file=sys.stderr)


def event_of(number):
    event = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(number, event.set)
    return event


async def close_at(event):
    await event.wait()
    await client.close()


async def main():
    cancelled, finished = event_of(signal.SIGTERM), event_of(signal.SIGUSR1)
    closing = asyncio.create_task(close_at(event_of(signal.SIGUSR2)))
    cells = enumerate(sys.argv[2:], 3)
    tasks = [asyncio.create_task(hold(finished, pipe, *cell.split("="))) for pipe, cell in cells]

    await cancelled.wait()
    for task in tasks:
        task.cancel()
    await closing  # an exit could hide a missing release


asyncio.run(main())
