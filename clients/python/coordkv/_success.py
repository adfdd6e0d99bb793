"""Tells a member's success from a proxy's own 2xx, if the member's header is missing."""

from __future__ import annotations

import re
from typing import Any

# For each kind of route, a member's success has all the fields of one of these groups.
FIELDS = {
    "barriers": "barrier barriers",
    "cluster": "state_level",
    "config": "app,set app,changes app,versions apps",
    "counters": "counter counters deleted",
    "elections": "election elections",
    "fence": "resource,token",
    "groups": "group groups",
    "latches": "latch latches deleted",
    "leases": "id,ttl id,closed alive,ended leases",
    "locks": "lock locks",
    "nodes": "path,stat path,deleted path,quota path,nodes path,mzxid",
    "once": "once",
    "queues": "queue queues deleted",
    "services": "registered deregistered service,instances services",
    "sessions": "id,ttl id,closed sessions",
    "shards": "sets owners deleted",
    "txn": "zxid,results",
    "watch": "events,next",
}
KIND = re.compile(r"/v1/(cluster/|\w+)")  # the routes below the cluster's status have other fields
RECEIVE = re.compile(r"/v1/queues/[^/?]+/receive(\?|$)")


def is_success(method: str, target: str, status: int, fields: dict[str, Any]) -> bool:
    """Only `request` calls routes that aren't listed, and its caller must judge the result."""
    kind = KIND.match(target)
    if not kind or kind[1] not in FIELDS or method == "OPTIONS":
        return bool(fields) or status == 204
    if status == 204:
        return bool(RECEIVE.match(target))  # no item has come

    return any(fields.keys() >= set(group.split(",")) for group in FIELDS[kind[1]].split())
