import logging
import time
from collections.abc import Mapping

import coordkv


def read_limit(values: Mapping[str, str]) -> int:
    text = values.get("limit", "")
    if not text.isdecimal():
        raise ValueError(f"limit must be a whole number, not {text!r}")
    return int(text)


with coordkv.Client() as client:
    config = client.config("kiosk")
    limit = read_limit(config.values)
    while True:
        print("at most", limit, flush=True)
        time.sleep(1)
        try:
            limit = read_limit(config.values)
        except ValueError as error:
            logging.warning("keeping the limit %d: %s", limit, error)
