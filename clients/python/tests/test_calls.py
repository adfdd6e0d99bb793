import itertools
import json
import os
import pickle
import signal
import socket
import tempfile
import threading
import unittest
from datetime import datetime, timedelta, timezone
from pathlib import Path
from unittest import mock

import coordkv
from coordkv._errors import unreachable
from coordkv._settings import Settings

from .fake import FakeCluster


class SettingsTest(FakeCluster):
    def test_endpoints_get_a_scheme_and_a_port(self):
        os.environ["COORD_ENDPOINTS"] = " a, b:1\r\nhttp://[::1]/coord/"
        urls = [each.geturl() for each in Settings(None, None, None).endpoints]
        self.assertEqual(urls, ["http://a:7070", "http://b:1", "http://[::1]:7070/coord"])

    def test_error_hides_a_password(self):
        with self.assertRaisesRegex(ValueError, r"^endpoint '\.\.\.a'"):
            coordkv.Client("http://me:secret@a")

    def test_token_file_in_any_encoding(self):
        token = "coord-" + 43 * "x"
        for encoding in ["utf-8", "utf-8-sig", "utf-16"]:
            with self.subTest(encoding), tempfile.TemporaryDirectory() as directory:
                os.environ["COORD_TOKEN_FILE"] = file = f"{directory}/token"
                Path(file).write_text(f"{token}\r\n", encoding)
                self.assertEqual(Settings(None, None, None).authorization, f"Bearer {token}")

    def test_wrong_times_are_named(self):
        calls = {
            "grace": lambda value: coordkv.Client(grace=value),
            "drain": lambda value: self.client.work("q", print, drain=value),
            "every": lambda value: self.client.once("j", print, every=value),
            "delay": lambda value: self.client.push("q", "", delay=value),
            "ttl": lambda value: self.client.set("/a", "", ttl=value),
            "at_least": lambda value: self.client.lock("l", at_least=value),
        }
        for name, value in itertools.product(calls, [-1, "3s", True, float("nan")]):
            with self.subTest(name, value=value), self.assertRaisesRegex(ValueError, name):
                calls[name](value)

    def test_wrong_time_limits_are_named(self):
        for value in [0, -1, "3s", True, float("nan"), float("inf")]:
            with self.subTest(value), self.assertRaisesRegex(ValueError, "job_timeout"):
                self.client.work("q", print, job_timeout=value)

    def test_text_is_no_flag(self):
        self.assertRaisesRegex(TypeError, "shared", self.client.lock, "l", shared="false")


class CallsTest(FakeCluster):
    def test_skipped_run_is_an_error_only_if_overdue_also_at_members_of_release_0_11(self) -> None:
        def old(state: str, hours: float, overdue: bool = False) -> dict[str, object]:
            began = datetime.now(timezone.utc) - timedelta(hours=hours)
            since = f"{began:%Y-%m-%dT%H:%M:%S}.000Z"
            run = {"owner": "web-2:7", "since": since, "overdue": overdue}
            return {"begun": False, "state": state, **run}

        def refusal(code: str) -> coordkv.CoordError:
            return coordkv.CoordError(code, "web-2:7 runs it")

        def once(response: object) -> bool:
            with mock.patch("coordkv._grantlease.GrantLease.ask", side_effect=[response]):
                return self.client.once("j", print, every=24 * 3600)

        skipped = [old("done", 1), old("running", 22, True), old("running", 24)]
        for response in [*skipped, refusal("not_due"), refusal("already_running")]:
            self.assertIs(once(response), False)

        # Advice to delete the run's node could stop a later run.
        text = "(?s)^overdue: job j: web-2:7.*`coord once ls --endpoints http://a:7070,http://b:"
        for response in [old("running", 23.5, True), refusal("overdue")]:
            self.assertRaisesRegex(coordkv.CoordError, text, once, response)
        self.assertEqual(self.leases, set())

    def test_paths_and_names_are_escaped(self):
        self.client.get("/a b/ü?#%")
        self.assertEqual(self.sent[-1][1].target, "/v1/nodes/a%20b/%C3%BC%3F%23%25")
        self.client.push("a/b", "", delay=1.5, priority=7)
        self.assertEqual(self.sent[-1][1].target, "/v1/queues/a%2Fb/items?delay=1500ms&priority=7")

    def test_read_tries_the_members_in_order(self):
        self.failures["/"] = itertools.repeat(unreachable("down"), 2)
        self.client.get("/a")
        self.assertEqual([member for member, _ in self.sent], [0, 1, 2])

    def test_retry_of_a_write_has_the_same_key(self):
        self.failures["/v1/nodes"] = iter([unreachable("reset", sent=True)])
        self.client.set("/a", "1")
        self.client.set("/a", "2")

        first, retry, other = (r.headers["idempotency-key"] for r in self.requests("/v1/nodes"))
        self.assertEqual(first, retry)
        self.assertNotEqual(first, other)

    def test_no_room_for_a_key_leaves_an_earlier_attempt_in_doubt(self):
        full = coordkv.CoordError("window_full", "")
        full._outcome = "decided"
        self.failures["/v1/nodes"] = iter([full, unreachable("reset", sent=True), full])
        for code in ("window_full", "outcome_unknown"):
            with self.assertRaises(coordkv.CoordError) as raised:
                self.client.set("/a", "1")
            self.assertEqual(raised.exception.code, code)

    def test_write_without_a_key_is_sent_once(self):
        self.failures["/"] = iter([unreachable("reset", sent=True)])
        with self.assertRaises(coordkv.OutcomeUnknownError):
            self.client.request("POST", "/v1/latches/a")
        self.assertEqual(len(self.sent), 1)

    def test_values_of_a_configuration_are_a_read_only_dict(self):
        values = self.client.config("app").values
        self.assertEqual(json.dumps(values), '{"a": "1"}')
        self.assertEqual(pickle.loads(pickle.dumps(values)), {"a": "1"})
        with self.assertRaises(TypeError):
            values["a"] = "2"


class DeadlineTest(FakeCluster):
    """Only pauses advance the clock, and no member responds any more."""

    def setUp(self):
        super().setUp()
        self.client.get("/a")  # the comparison of clusters needs threads, and so the real clock
        self.now = 1000
        self.patch(mock.patch("time.monotonic", lambda: self.now))
        self.patch(mock.patch.object(threading.Event, "wait", self.pause))
        self.client._where()[0].reached = True
        self.failures["/"] = itertools.repeat(unreachable("down"))

    def pause(self, seconds):
        self.now += max(seconds, 0)

    def test_calls_end_at_their_limit(self):
        for limit, call in [
            (10, lambda: self.client.get("/a")),
            (10, lambda: self.client.set("/a", "")),
            (10, lambda: self.client.once("j", print, every=1)),
            (10, self.client.lock("l", wait=0).__enter__),
            (25, self.client.lock("l", wait=25).__enter__),
        ]:
            began = self.now
            self.assertRaisesRegex(coordkv.CoordError, "unreachable", call)
            self.assertAlmostEqual(self.now - began, limit, delta=1)


@unittest.skipUnless(hasattr(signal, "SIGALRM"), "needs SIGALRM")
class SignalTest(unittest.TestCase):
    def test_error_of_a_signal_handler_is_no_outage(self):
        def handler(*_):
            raise TimeoutError("the program's own limit")

        def alarm(*_):
            signal.raise_signal(signal.SIGALRM)

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handler))
        for step in ["socket.create_connection", "socket.SocketIO.readinto"]:
            with socket.create_server(("127.0.0.1", 0)) as server, mock.patch(step, alarm):
                client = coordkv.Client(f"http://127.0.0.1:{server.getsockname()[1]}")
                self.assertRaisesRegex(TimeoutError, "own limit", client.watch, "/a")
