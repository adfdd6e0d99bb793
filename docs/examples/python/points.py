import logging

import coordkv


def add_points(client: coordkv.Client, grant: coordkv.Grant, user: int, points: int = 1) -> int:
    node = client.get(f"/points/{user}")
    total = (int(node.data) if node else 0) + points
    client.set(f"/points/{user}", str(total), parents=True, fence=grant)
    return total


def explain(error: coordkv.CoordError) -> tuple[str, int]:
    """Returns the text and the status of a response."""
    logging.warning("request failed: %s", error)
    if isinstance(error, (coordkv.GrantLostError, coordkv.OutcomeUnknownError)):
        return "The points may have been added. Check before you try again.", 500
    if error.code == "lock_held":
        return "This user is busy. Try again.", 409
    if error.code in ("denied", "unauthenticated"):
        return "No points were added. The server lacks a permission.", 500
    return "No points were added. Try again later.", 503  # usually an outage
