import logging
import time

import coordkv

with coordkv.Client() as client:
    query = {"passing": "true"}
    while True:
        try:
            service = client.request("GET", "/v1/services/mailer", query=query)
        except coordkv.CoordError as error:
            if error.code == "closed":
                break
            logging.warning("keeping the last list: %s", error)
            query = {"passing": "true"}  # read afresh, because `since` may no longer be valid
            time.sleep(1)
            continue

        query.update(since=service["next"], wait="10s")
        print([f"{i['address']}:{i['port']}" for i in service["instances"]], flush=True)
