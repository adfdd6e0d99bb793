import asyncio
import signal
import uuid

import coordkv


async def send(item: coordkv.Item) -> None:
    print("sending", item.data.decode(), flush=True)


async def serve(client: coordkv.aio.Client) -> None:
    async def lead(grant: coordkv.Grant) -> None:
        while True:  # until a loss cancels it
            grant.check()
            await client.push("mail", config.values.get("greeting", "hello"), fence=grant)
            await asyncio.sleep(1)

    try:
        config = await client.config("mailer")
        await client.register("mailer", id=str(uuid.uuid4()), address="127.0.0.1", port=8080)
        await asyncio.gather(client.elect("mailer", lead), client.work("mail", send, drain=20))
    except coordkv.CoordError as error:
        if error.code != "closed":  # a stop during the start is no failure
            raise


async def main() -> None:
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)

    async with coordkv.aio.Client() as client:  # leaving the block drains
        service = asyncio.create_task(serve(client))
        service.add_done_callback(lambda _: stop.set())
        await stop.wait()
    await service  # raises the error that has ended it


asyncio.run(main())
