import asyncio
import itertools
import json
from unittest import mock

import coordkv
from coordkv import aio
from coordkv._errors import unreachable
from coordkv._lease import Lease
from coordkv._scope import Scope
from coordkv._transport import Request

from .fake import FakeCluster


class LimitsTest(FakeCluster):
    def setUp(self):
        super().setUp()
        self.owned = []
        self.patch(mock.patch("coordkv._scope.Backoff.wait"))

    def refusal(self, **fields):
        response = mock.MagicMock(status=429)
        response.headers.get_content_type.return_value = "application/problem+json"
        body = json.dumps({"code": "rate_limited", "outcome": "refused", **fields})
        with self.assertRaises(coordkv.CoordError) as raised:
            self.client._where()[0]._parse("a", Request("GET", "/"), response, body)
        return raised.exception

    def test_write_goes_without_a_lease_at_the_limit_of_sessions(self):
        async def write():
            async with aio.Client("a") as client:
                await client.set("/a", "")

        for call in (lambda: self.client.set("/a", ""), lambda: asyncio.run(write())):
            self.failures["/v1/leases"] = iter([self.refusal(limit=1)])
            call()
            self.assertEqual(list(self.requests("/v1/nodes")[-1].headers), ["idempotency-key"])

    def test_write_waits_for_its_lease_at_the_rate(self):
        self.failures["/v1/leases"] = iter([self.refusal()])
        self.client.set("/a", "")
        self.assertIn("coord-session", self.requests("/v1/nodes")[0].headers)

    def test_refusal_wins_over_a_failed_connect_of_its_round(self):
        refused, down = self.refusal(), unreachable("down")
        for code, errors in [
            ("rate_limited", [refused]),
            ("unreachable", [down, down, refused]),
            ("outcome_unknown", [unreachable("reset", sent=True), refused]),
        ]:
            self.failures["/v1/nodes"] = itertools.chain(errors, itertools.repeat(down))
            pauses = [0, 1000] if code == "unreachable" else [1000]  # the long one ends the call
            with mock.patch("random.uniform", side_effect=pauses):
                self.assertRaisesRegex(coordkv.CoordError, f"^{code}", self.client.set, "/a", "")

    def test_late_refusal_is_reported_whatever_time_is_left_for_the_last_attempt(self):
        transport, refused, now = self.client._where()[0], self.refusal(limit=1), 0

        def refuse_late(scope, request, patience):
            nonlocal now
            now += min(patience, 0.25)
            raise refused if patience >= 0.25 else unreachable("timed out", sent=True)

        write = Request("PUT", "/v1/nodes/a", headers={"idempotency-key": "k"}, writes=True)
        with mock.patch("time.monotonic", lambda: now):
            with mock.patch.object(transport, "send", refuse_late):
                for step in range(20):
                    with self.assertRaisesRegex(coordkv.CoordError, "^rate_limited"):
                        transport.call(mock.Mock(), write, now + 1 + step / 20)

    def leases_for_a_lock(self):
        self.failures["/v1/locks"] = itertools.repeat(self.refusal(limit=1), 2)
        with self.client.lock("l") as grant:
            pass
        self.assertFalse(self.leases)
        return grant.token

    def test_refused_waiter_keeps_its_lease(self):
        self.assertEqual(self.leases_for_a_lock(), 1)
        self.assertEqual(len(self.requests("/v1/leases/1/keepalive")), 2)

    def test_refused_waiter_replaces_a_lease_with_a_node(self):
        self.owned = ["/locks/l/1"]
        self.assertEqual(self.leases_for_a_lock(), 3)

    def test_refused_waiter_replaces_an_expired_lease(self):
        self.failures["/v1/leases/1"] = iter([coordkv.CoordError("session_expired", "")])
        self.assertEqual(self.leases_for_a_lock(), 2)

    def pauses_of_lock(self, target, errors, **options):
        """Returns the code of the lock's error, if any, and its pauses, each of one second."""
        pause = self.patch(mock.patch("coordkv._scope.Backoff.wait"))
        self.failures = {target: iter(errors)}
        with mock.patch("time.monotonic", lambda: pause.call_count):
            try:
                with self.client.lock("l", **options):
                    return None, pause.call_count
            except coordkv.CoordError as error:
                return error.code, pause.call_count

    def test_lock_gives_up_after_its_timeout_at_a_limit(self):
        for target in ("/v1/leases", "/v1/locks"):
            errors = [self.refusal(limit=1)] * 11
            self.assertEqual(self.pauses_of_lock(target, errors), ("rate_limited", 10))
            self.assertFalse(self.leases)

    def test_lock_outlasts_other_refusals_and_short_times_at_a_limit(self):
        limit, held = self.refusal(limit=1), coordkv.CoordError("lock_held", "")
        for errors in [
            [self.refusal()] * 20,
            [coordkv.CoordError("no_space", "")] * 20,
            [*[limit] * 9, held, *[limit] * 9],
            [limit, *[unreachable("down")] * 20, *[limit] * 20],
        ]:
            self.assertEqual(self.pauses_of_lock("/v1/locks", errors), (None, len(errors)))
        self.assertEqual(self.pauses_of_lock("/v1/locks", [limit] * 20, wait=30), (None, 20))

    def test_lock_outlasts_a_lease_that_its_client_could_not_close(self):
        self.failures = {"/v1/leases/1": iter([coordkv.CoordError("internal", "")])}
        with self.assertLogs("coordkv"):
            lease = Lease(self.client._where()[0], Scope(), 15, 0)
            lease.release(0)
        errors = [self.refusal(limit=1)] * 20
        self.assertEqual(self.pauses_of_lock("/v1/leases", errors), (None, 20))

    def test_member_that_is_down_does_not_keep_a_refused_lock_waiting(self):
        self.client._where()[0].session_ttl = 5
        errors = itertools.cycle([self.refusal(limit=1), unreachable("down")])
        self.assertEqual(self.pauses_of_lock("/v1/locks", errors), ("rate_limited", 30))

    def test_refused_waiter_closes_its_lease_when_it_gives_up(self):
        self.failures["/v1/locks"] = itertools.repeat(self.refusal(limit=1))
        with mock.patch("time.monotonic", lambda: len(self.requests("/v1/locks"))):
            lock = self.client.lock("l", wait=1)
            self.assertRaisesRegex(coordkv.CoordError, "rate_limited", lock.__enter__)
        self.assertFalse(self.leases)
