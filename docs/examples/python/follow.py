import logging
import time

import coordkv

with coordkv.Client() as client:
    query: dict[str, str] = {}
    while True:
        try:
            service = client.request("GET", "/v1/services/mailer", query=query)
        except coordkv.CoordError as error:
            if error.code == "closed":
                break
            logging.warning("keeping the last list: %s", error)
            query = {}  # read afresh, because `since` may no longer be valid
            time.sleep(1)
            continue

        query.update(since=service["next"], wait="10s")
        found = service["instances"]
        best = "passing" if any(i["status"] == "passing" for i in found) else "warning"
        print([f"{i['address']}:{i['port']}" for i in found if i["status"] == best], flush=True)
