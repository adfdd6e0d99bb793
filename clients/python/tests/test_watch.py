import copy
import itertools
from unittest import mock

from coordkv import CoordError
from coordkv._transport import Transport

from .fake import FakeCluster

BATCH = [
    {"type": "created", "path": "/a", "zxid": "1", "version": 0},
    {"type": "changed", "path": "/a", "zxid": "2", "version": 1, "data": ""},
    {"type": "changed", "path": "/hot", "zxid": "3", "version": 1},
    {"type": "changed", "path": "/hot", "zxid": "4", "version": 2},
    {"type": "acl_changed", "path": "/acl", "zxid": "5", "version": 0},
    {"type": "created", "path": "/gone", "zxid": "6", "version": 0},
    {"type": "created", "path": "/brief", "zxid": "7", "version": 0},
    {"type": "deleted", "path": "/brief", "zxid": "8", "version": 0},
    {"type": "changed", "path": "/small", "zxid": "8", "version": 1},
    {"type": "changed", "path": "/hidden", "zxid": "8", "version": 1},
]
LATEST = [
    {"type": "changed", "path": "/small", "zxid": "9", "version": 2, "data": "s"},
    {"type": "deleted", "path": "/hidden", "zxid": "8", "version": 1},
]
NODES = {
    "/v1/nodes/hot": {"data": "9", "stat": {"mzxid": "9", "version": 3}},
    "/v1/nodes/acl": {"data": "x", "stat": {"mzxid": "1", "version": 0}},
}


class WatchTest(FakeCluster):
    def test_event_without_data_gets_the_newer_value_of_its_node(self):
        reads = []

        def call(_transport, _scope, request):
            if request.target.startswith("/v1/watch"):
                events = BATCH if "since=" in request.target else []
                return copy.deepcopy({"events": events, "latest": LATEST, "next": "8"})
            reads.append(request.target)
            if request.target not in NODES:
                raise CoordError("no_node", "it is deleted")
            return dict(NODES[request.target])

        self.patch(mock.patch.object(Transport, "call", call))
        with self.client.watch("/", recursive=True) as watch:
            got = [(event.data, event.newer) for event in itertools.islice(watch, len(BATCH))]

        values = [(b"", True), (b"", False), (b"9", True), (b"9", True), (b"x", False)]
        self.assertEqual(got, values + [(None, False)] * 3 + [(b"s", True), (None, False)])
        self.assertEqual(reads, [*NODES, "/v1/nodes/gone"])
