"""A transport that answers from memory."""

import itertools
import os
import unittest
from unittest import mock

import coordkv
from coordkv._errors import unreachable
from coordkv._pool import Pool
from coordkv._transport import Transport


class FakeCluster(unittest.TestCase):
    """Grants every request, with the number of its lease as the token."""

    def setUp(self):
        self.sent = []  # pairs of member and request
        self.leases = set()
        self.failures = {}  # for each beginning of a target, an iterator of errors
        self.owned = ["/queues/q/claims/1"]  # by every lease
        self.claim_owner = None
        self._numbers = itertools.count(1)

        self.patch(mock.patch.dict(os.environ, clear=True))
        self.patch(mock.patch.object(Transport, "_exchange", self._exchange))
        self.patch(mock.patch.object(Pool, "ask_cluster", return_value="c-1"))
        self.client = coordkv.Client("a,b,c", session_ttl=3600)
        self.addCleanup(self.client.close)

    def patch(self, patcher):
        self.addCleanup(patcher.stop)
        return patcher.start()

    def requests(self, beginning):
        return [request for _, request in self.sent if request.target.startswith(beginning)]

    def delay(self, beginning, *errors):
        """Raises the errors. Then each member fails once, so that the client has to pause."""
        self.failures[beginning] = iter([*errors, *(unreachable("down") for _ in range(3))])

    def _exchange(self, scope, request, patience, member):
        self.sent.append((member, request))
        target, lease = request.target, request.headers.get("coord-session")
        for beginning, errors in self.failures.items():
            if target.startswith(beginning) and (error := next(errors, None)):
                raise error

        if target == "/v1/leases":
            self.leases.add(number := next(self._numbers))
            return {"id": number, "secret": "s", "ttl": "1h"}
        if target.startswith("/v1/leases/") and request.method == "DELETE":
            self.leases.discard(lease)
        if target.startswith("/v1/leases/"):
            return {"nodes": self.owned}
        if "since=" in target:
            scope.cancelled.wait()
            scope.check()

        grant = {"token": lease, "renew": "/renew", "release": "/item/release"}
        item = {"id": "1", "attempts": 1, "ack": "/item/ack?token=1"}
        stat = {"etag": "1.0", "mzxid": "7", "ephemeral_owner": self.claim_owner}
        config = {"values": {"a": "1"}, "version": 1, "next": "1"}
        return {"data": "", "stat": stat, **grant, **item, **config}
