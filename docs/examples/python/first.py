import coordkv

with coordkv.Client() as client, client.lock("nightly") as grant:
    client.set("/report", b"done", fence=grant)
