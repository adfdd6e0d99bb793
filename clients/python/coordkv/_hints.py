"""Hints for a newcomer's mistakes. Those of a member name the routes and parameters of HTTP."""

from __future__ import annotations

import re
from urllib.parse import unquote

from ._values import Json

SLASH = 'Use a name without a slash, such as "billing-eu" instead of "billing/eu".'
PARENT = "Create the parent first, or give set or create the option parents=True."
EXISTS = "Use set to replace the data of a node that exists."
IN_TXN = 'If the operation creates a node, create its parent first, or add "parents": True to it.'


def hint_for(method: str, target: str, problem: Json) -> str:
    if problem["code"] == "bad_path" and "can't contain a slash" in problem.get("detail", ""):
        return SLASH

    if problem["code"] == "node_exists" and "If-None-Match" in problem.get("hint", ""):
        return EXISTS

    if problem["code"] == "no_node":
        if node := re.match(r"/v1/nodes(/[^?]*)", target):
            other_is_missing = method == "PUT" and problem.get("path") != unquote(node[1])
            if other_is_missing or re.search(r"[?&]sequence\b", target):
                return PARENT
        if target == "/v1/txn":
            return IN_TXN

    return str(problem.get("hint", ""))
