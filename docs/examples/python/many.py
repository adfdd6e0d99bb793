from concurrent.futures import ThreadPoolExecutor

import coordkv

with coordkv.Client() as client, ThreadPoolExecutor(16) as threads:
    ids = list(threads.map(lambda n: client.push("photos", f"{n}.jpg"), range(1000)))
    print("pushed", len(ids))
