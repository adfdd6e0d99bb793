import coordkv

with coordkv.Client() as client, client.watch("/shop", recursive=True) as changes:
    node = client.set("/shop/pool", "20", parents=True)
    client.set("/shop/pool", "30", if_match=node.etag)  # or bad_version
    client.create("/shop/order-", "tea", sequence=True)  # without sequence: or node_exists
    client.txn(
        [{"op": "set", "path": "/shop/pool", "data": "50"}],
        checks=[{"path": "/shop/closed", "absent": True}],
    )
    print(client.get("/shop/pool"), client.children("/shop"))  # get returns None for a missing node

    for event in changes:
        print(event.zxid, event.type, event.path, event.data)
        if event.data == b"50" and not event.newer:
            break

    client.delete("/shop", recursive=True)  # returns False for a missing node
    print(client.request("POST", "/v1/counters/visits", query={"add": 1})["value"])
