import asyncio
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request, Response
from points import add_points, explain

import coordkv


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    app.state.coord = coordkv.Client()
    try:
        yield
    finally:
        await asyncio.to_thread(app.state.coord.close)


app = FastAPI(lifespan=lifespan)
places = threading.Semaphore(20)  # half of FastAPI's threads


def lock_user(user: int) -> Iterator[coordkv.Grant]:
    if not places.acquire(blocking=False):
        raise HTTPException(429, "Too many requests are waiting. Try again.")
    try:
        with app.state.coord.lock(f"user-{user}", wait=5) as grant:
            yield grant
    finally:
        places.release()


@app.post("/points/{user}")
def add(user: int, grant: Annotated[coordkv.Grant, Depends(lock_user, scope="function")]) -> int:
    return add_points(app.state.coord, grant, user)


@app.exception_handler(coordkv.CoordError)
async def failed(request: Request, error: coordkv.CoordError) -> Response:
    return Response(*explain(error))
