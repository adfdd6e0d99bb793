import sys

import coordkv

try:
    with coordkv.Client() as client, client.lock("nightly", wait=0) as grant:
        client.set("/report", b"done", fence=grant)
    print("the report is written")
except (coordkv.GrantLostError, coordkv.OutcomeUnknownError) as error:
    sys.exit(f"the report may have been written: {error}")
except coordkv.CoordError as error:
    if error.code != "lock_held":
        sys.exit(f"the report wasn't written: {error}")
    print("another program has the lock")
