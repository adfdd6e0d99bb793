import asyncio
import time

import coordkv


def bill(grant: coordkv.Grant) -> None:
    for customer in ("ada", "bob"):
        grant.check()
        time.sleep(0.1)  # a blocking step
        print("billed", customer)


async def main() -> None:
    async with coordkv.aio.Client() as client, client.lock("billing") as grant:
        await coordkv.aio.to_thread(bill, grant)


asyncio.run(main())
