import asyncio

import coordkv


async def main() -> None:
    async with coordkv.aio.Client() as client, client.lock("nightly") as grant:
        await client.set("/report", b"done", fence=grant)


asyncio.run(main())
