import asyncio
import logging
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, Request, Response
from points import explain

import coordkv


async def work(client: coordkv.aio.Client) -> None:
    async def send(item: coordkv.Item) -> None:
        await client.set("/last-mail", item.data)

    try:
        await client.work("mail", send, drain=20)
    except Exception:
        logging.exception("the worker has failed, so the server stops")
        signal.raise_signal(signal.SIGTERM)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with coordkv.aio.Client() as client:  # leaving the block waits for running jobs
        app.state.coord = client
        workers = asyncio.gather(work(client), work(client))
        yield
    await workers


app = FastAPI(lifespan=lifespan)


@app.post("/points/{user}")
async def add(user: int) -> int:
    client: coordkv.aio.Client = app.state.coord
    async with client.lock(f"user-{user}", wait=5) as grant:
        node = await client.get(f"/points/{user}")
        total = (int(node.data) if node else 0) + 1
        await client.set(f"/points/{user}", str(total), parents=True, fence=grant)
    return total


@app.exception_handler(coordkv.CoordError)
async def failed(request: Request, error: coordkv.CoordError) -> Response:
    return Response(*explain(error))
