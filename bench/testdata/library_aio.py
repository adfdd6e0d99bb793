"""The load of library.py for asyncio, with the same arguments and output."""

import asyncio
import os
import signal
import sys
import time
from contextlib import suppress

import coordkv
from coordkv.aio import Client

COUNT = int(sys.argv[2])


async def write(client: Client, stdin: asyncio.StreamReader) -> None:
    async def writer() -> int:
        done = 0
        while not stdin.at_eof():
            await client.set("/written", os.urandom(100))
            done += 1
        return done

    print(sum(await asyncio.gather(*(writer() for _ in range(COUNT)))), flush=True)


async def work(client: Client, stdin: asyncio.StreamReader) -> None:
    async def job(_: coordkv.Item) -> None:
        print("working", flush=True)

    workers = asyncio.gather(*(client.work("idle", job) for _ in range(COUNT)))
    await stdin.read()
    await client.close()
    await workers


async def lock(client: Client, stdin: asyncio.StreamReader) -> None:
    async with client.lock("handover"):
        print("holding", flush=True)
        await stdin.read()


async def repeat(client: Client, load: str, name: str, each: int) -> float:
    async def caller(own: str) -> None:
        for _ in range(each):
            if load == "sets":
                await client.set(f"/{own}", os.urandom(100))
            else:
                async with client.lock(own):
                    pass

    began = time.monotonic()
    await asyncio.gather(*(caller(f"{name}-{i}") for i in range(COUNT)))
    return time.monotonic() - began


async def jobs(queue: str, left: int) -> float:
    done = asyncio.Event()

    async def job(_: coordkv.Item) -> None:
        nonlocal left
        left -= 1
        if not left:
            done.set()

    async with Client() as client:
        began = time.monotonic()
        workers = asyncio.gather(*(client.work(queue, job) for _ in range(COUNT)))
        await done.wait()
        took = time.monotonic() - began

    await workers
    return took


async def windows(client: Client, stdin: asyncio.StreamReader) -> None:
    async for line in stdin:
        load, name, each = line.decode().split()
        if load == "jobs":
            print(await jobs(name, COUNT * int(each)), flush=True)
        else:
            print(await repeat(client, load, name, int(each)), flush=True)


async def main() -> None:
    loop, stdin = asyncio.get_running_loop(), asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(stdin), sys.stdin)
    mode = {"write": write, "work": work, "lock": lock, "windows": windows}[sys.argv[1]]

    async with Client() as client:
        task = asyncio.create_task(mode(client, stdin))
        loop.add_signal_handler(signal.SIGTERM, task.cancel)
        with suppress(asyncio.CancelledError):
            await task


asyncio.run(main())
