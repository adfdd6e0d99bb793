import asyncio
import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import coordkv
from coordkv import aio

TOKEN = "coord-" + "t" * 43


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        member = self.server
        member.seen.append((self.path, self.headers["authorization"]))
        member.awake.wait()
        if self.path == "/livez" and member.drops_probes:
            self.close_connection = True
            return

        self.send_response(member.status)
        self.send_header("coord-max-state-version", "12")
        if member.cluster:
            self.send_header("coord-cluster", member.cluster)
        self.send_header("content-length", str(len(member.url)))
        with suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(member.url.encode())

    def log_message(self, *_: object) -> None:
        pass


class Member(ThreadingHTTPServer):
    """Responds with its URL."""

    def __init__(self, cluster: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster, self.status, self.drops_probes = cluster, 200, False
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen: list[tuple[str, str]] = []
        self.awake = threading.Event()
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """A client hangs up on a silent member."""


class ClustersTest(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(mock.patch.stopall)
        mock.patch.dict(os.environ, clear=True).start()
        self.limit("SURVEY_TIME", 60)
        self.limit("MAJORITY_TIME", 60)

    def limit(self, name: str, seconds: float) -> None:
        mock.patch(f"coordkv._clusters.{name}", seconds).start()

    def members(self, *clusters: str) -> list[Member]:
        members = [Member(cluster) for cluster in clusters]
        for member in members:
            self.addCleanup(member.server_close)
            self.addCleanup(member.shutdown)
            self.addCleanup(member.awake.set)
        return members

    def client(self, *members: Member, timeout: float = 600) -> coordkv.Client:
        client = coordkv.Client([each.url for each in members], token=TOKEN, timeout=timeout)
        self.addCleanup(client.close)
        return client

    def respondent(self, client: coordkv.Client) -> str:
        return client.request("GET", "/v1/cluster").decode()

    def test_ids_that_differ_without_a_majority_are_a_final_error(self) -> None:
        a, b, hidden = self.members("a", "b", "")
        client = self.client(a, a, a, hidden, b)
        with ThreadPoolExecutor() as pool:
            errors = [pool.submit(self.respondent, client) for _ in range(5)]
        b.cluster = "a"
        with ThreadPoolExecutor() as pool:
            errors.append(pool.submit(self.respondent, client))

        for error in errors:
            self.assertEqual(error.exception().code, "mixed_clusters")
            self.assertIn(f"{a.url} to a, and {b.url} to b", str(error.exception()))
        self.assertEqual(a.seen + b.seen, [("/livez", None)] * 2)

    def test_asyncio_gets_the_same_error(self) -> None:
        async def read() -> None:
            async with aio.Client([each.url for each in self.members("a", "b")]) as client:
                await client.get("/a")

        with self.assertRaisesRegex(coordkv.CoordError, "mixed_clusters"):
            asyncio.run(read())

    def test_a_majority_drops_the_others(self) -> None:
        b, a1, a2 = self.members("b", "a", "a")
        client = self.client(b, a1, a2)
        with self.assertLogs("coordkv") as log:
            self.assertEqual(self.respondent(client), a1.url)
            for failing, serving in (a1, a2), (a2, a1):
                failing.status, serving.status = 503, 200
                self.assertEqual(self.respondent(client), serving.url)

        self.assertEqual([b.url in line for line in log.output], [True])
        self.assertEqual(b.seen, [("/livez", None)])

    def test_a_silent_endpoint_comes_last(self) -> None:
        self.limit("MAJORITY_TIME", 0)
        silent, a1, a2 = self.members("b", "a", "a")
        silent.awake.clear()
        client = self.client(silent, a1, a2)
        self.assertEqual(self.respondent(client), a1.url)

        silent.awake.set()
        a1.status = a2.status = 503  # as after a restore on that machine
        self.assertEqual(self.respondent(client), silent.url)

    def test_no_response_is_no_comparison(self) -> None:
        a, b = self.members("a", "b")
        a.status = b.status = 502
        client = self.client(a, b, timeout=0.1)
        self.assertRaisesRegex(coordkv.CoordError, "unreachable", client.set, "/a", "")

        a.status = b.status = 200
        client._per_process.get().transport.timeout = 600
        self.assertRaisesRegex(coordkv.CoordError, "mixed_clusters", self.respondent, client)

    def test_proxies_may_hide_the_id_or_drop_the_probe(self) -> None:
        for drops in False, True:
            one, other = self.members("", "")
            one.drops_probes = other.drops_probes = drops
            self.assertEqual(self.respondent(self.client(one, other)), one.url)

    def test_one_endpoint_is_not_asked(self) -> None:
        [a] = self.members("a")
        self.respondent(self.client(a, a))
        self.assertEqual(a.seen, [("/v1/cluster", f"Bearer {TOKEN}")])
