import os
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI

import coordkv


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    address = "127.0.0.1"  # where clients reach this machine
    port = int(os.environ["UVICORN_PORT"])

    async with coordkv.aio.Client() as client:  # leaving the block deregisters
        app.state.config = await client.config("greeter")
        await client.register("greeter", id=str(uuid.uuid4()), address=address, port=port)
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def greet() -> str:
    return str(app.state.config.values.get("greeting", "hello"))
