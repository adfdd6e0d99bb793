"""Three workers that drain at SIGTERM. The first job lasts until after that signal."""

import asyncio
import itertools
import signal
import sys

import coordkv


async def main(queue):
    jobs = itertools.count()
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)

    async def job(item):
        print("began", item.data.decode(), item.attempts, flush=True)
        if next(jobs) == 0:
            await stopping.wait()
            await asyncio.sleep(0.05)

        await client.create(f"/{queue}/{item.data.decode()}")

    async with coordkv.aio.Client(timeout=120, session_ttl=3600) as client:
        workers = asyncio.gather(*(client.work(queue, job, drain=3600) for _ in range(3)))
        await stopping.wait()
    await workers


asyncio.run(main(sys.argv[1]))
