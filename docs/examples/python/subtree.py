from typing import Any

import coordkv

with coordkv.Client() as client:
    client.set("/app/db/port", "5432", parents=True)

    page: dict[str, Any] = {"next": ""}
    while "next" in page:
        [page] = client.txn([{"op": "subtree", "path": "/app", "after": page["next"]}])
        for node in page["nodes"]:
            print(node["path"], node["data"].decode())
