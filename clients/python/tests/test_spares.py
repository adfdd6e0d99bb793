import asyncio
import itertools
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import coordkv
from coordkv import _closing, aio
from coordkv._errors import unreachable
from coordkv._grantlease import GrantLease

from .fake import FakeCluster


class SparesTest(FakeCluster):
    """The token of a fake grant is the number of its lease."""

    def setUp(self):
        super().setUp()
        self.patch(mock.patch("coordkv._spares.SOON", 1000))
        self.patch(mock.patch("coordkv._grantlease.RENEW_EVERY", 1000))
        self.cycle()

    def cycle(self, name="l", **options):
        with self.client.lock(name, **options) as grant:
            return grant.token

    def test_lone_lock_closes_its_lease(self):
        self.assertEqual(self.leases, set())
        with mock.patch("coordkv._spares.SOON", 0):
            self.cycle()
        self.assertEqual(self.leases, set())

    def test_lock_costs_two_requests(self):
        self.cycle()
        self.sent.clear()
        self.assertEqual([self.cycle("a"), self.cycle("b")], [2, 2])
        self.assertEqual([request.method for _, request in self.sent], ["POST", "DELETE"] * 2)
        self.client.close()
        self.assertEqual(self.leases, set())

    def test_old_lease_is_not_reused(self):
        self.cycle()
        later = time.monotonic() + 1001
        with mock.patch("time.monotonic", lambda: later):
            self.assertEqual(self.cycle(), 3)

    def test_spare_lease_closes_itself(self):
        with mock.patch("coordkv._grantlease.RENEW_EVERY", 0.01):
            with mock.patch.object(GrantLease, "reusable", return_value=True):
                with self.client.lock("l") as grant:
                    pass
        grant._scope.join()
        self.assertEqual(self.leases, set())

    def test_blocks_never_share_a_lease(self):
        self.cycle()
        together = threading.Barrier(4)

        def hold(_):
            with self.client.lock("l", limit=4) as grant:
                together.wait()
                return grant.token

        with ThreadPoolExecutor(4) as pool:
            for _ in range(20):
                self.assertEqual(sorted(pool.map(hold, range(4))), [2, 3, 4, 5])

    def test_grant_is_lost_before_its_release_and_stays_so(self):
        def at_release():
            seen.append(first.lost.is_set())
            yield None

        seen = []
        self.failures["/item/release"] = at_release()
        with self.client.lock("l") as first:
            pass
        with self.client.lock("l") as second:
            self.assertEqual((seen, first.token, second.lost.is_set()), ([True], 2, False))
            self.assertRaises(coordkv.GrantLostError, first.check)

    def test_end_of_a_task_leaves_the_next_holder_alone(self):
        async def cycles():
            async with aio.Client("a", session_ttl=3600) as client:
                for _ in range(4):
                    async with client.lock("l") as grant:
                        tokens.append(grant.token)

        tokens = []
        asyncio.run(cycles())
        self.assertEqual((tokens, self.leases), ([2, 3, 3, 3], set()))

    def test_failed_block_closes_the_lease(self):
        self.cycle()
        with self.assertRaises(KeyError), self.client.lock("l"):
            raise KeyError
        self.assertEqual(self.leases, set())

    def test_lease_with_the_copy_of_a_shared_grant_is_closed(self):
        self.owned = ["/locks/l/own", "/locks/l/copy"]
        for options in [{"shared": True}, {"limit": 2}]:
            self.cycle(**options)
            self.assertEqual(self.leases, set())

    def test_shared_lock_needs_no_record(self):
        self.failures["/item/release"] = iter([coordkv.CoordError("not_holder", "")])
        self.failures["/v1/txn"] = itertools.repeat(coordkv.CoordError("stale_token", ""))
        self.cycle(shared=True)
        self.owned = []
        self.assertRaises(coordkv.GrantLostError, self.cycle, shared=True)
        self.assertEqual(self.leases, set())

    def test_terms_have_their_own_leases(self):
        self.cycle()
        self.client.elect("e", lambda term: self.assertEqual(term.token, 3))
        self.assertEqual(self.leases, {2})

    def test_release_without_a_record(self):
        def fail(error):
            self.failures["/item/release"] = iter([error])
            self.failures["/v1/txn"] = iter([coordkv.CoordError("stale_token", "")])
            self.cycle()

        with self.assertRaisesRegex(coordkv.GrantLostError, "^not_holder"):
            fail(coordkv.CoordError("not_holder", ""))
        with self.assertLogs("coordkv") as logs:
            fail(unreachable("reset", sent=True))
        self.assertIn("can't tell if lock l was broken", logs.output[0])
        self.assertEqual(self.leases, set())

    def test_interrupt_never_gives_a_lease_two_holders(self):
        for step in ["_scope.Scope.move", "_holder.Holder.take", "_holder.Holder.give_up"]:
            self.cycle()
            with mock.patch(f"coordkv.{step}", side_effect=KeyboardInterrupt):
                self.assertRaises(KeyboardInterrupt, self.cycle)
            with self.client.lock("a") as a, self.client.lock("b") as b:
                self.assertNotEqual(a.token, b.token)
                self.assertLessEqual({a.token, b.token}, self.leases)

    def test_exit_closes_spare_leases(self):
        self.cycle()
        with mock.patch.object(_closing, "EXIT_TIMEOUT", math.inf):
            with mock.patch.object(threading, "excepthook"):
                _closing._release_at_exit()
        self.assertEqual(self.leases, set())

    def test_exit_closes_the_lease_of_writes_and_later_writes_open_none(self):
        self.client.set("/a", "")
        with mock.patch.object(_closing, "EXIT_TIMEOUT", math.inf):
            with mock.patch.object(threading, "excepthook"):
                with mock.patch("os.getpid", return_value=-1):
                    _closing._release_at_exit()
                self.assertEqual(len(self.leases), 1)  # a forked child leaves it alone
                _closing._release_at_exit()

        self.client.set("/a", "")
        self.assertEqual(self.leases, set())

    def test_outage_ends_the_close_of_a_spare_lease_early(self):
        self.cycle()
        self.failures["/v1/leases"] = itertools.repeat(unreachable("down"))
        with mock.patch("time.monotonic", lambda: len(self.requests("/v1/leases/2"))):
            with self.assertLogs("coordkv"):
                self.client.close()
        self.assertEqual(len(self.requests("/v1/leases/2")), 3)

    def test_forked_child_has_its_own_leases(self):
        self.cycle()
        with mock.patch("os.getpid", return_value=-1):
            self.assertEqual([self.cycle() for _ in range(3)], [3, 4, 4])
            self.client.close()
        self.assertEqual((self.leases, self.cycle()), ({2}, 2))

    def test_child_that_skips_atexit_keeps_no_lease(self):
        self.patch(mock.patch("multiprocessing.parent_process"))
        current = self.patch(mock.patch("multiprocessing.current_process"))()
        for method, current.daemon, kept in [
            ("fork", False, 0),
            ("forkserver", False, 0),
            ("spawn", True, 0),
            ("spawn", False, 1),
        ]:
            with mock.patch("multiprocessing.get_start_method", return_value=method):
                self.cycle()
            self.assertEqual(len(self.leases), kept)

    def test_renewals_go_on_while_another_thread_has_the_mutex(self):
        def renewals():
            renewed.set()
            yield from itertools.repeat(None)

        renewed = threading.Event()
        self.failures["/renew"] = iter([])  # so that the dict doesn't grow during a request
        with mock.patch("coordkv._grantlease.RENEW_EVERY", 0.01):
            with self.client.lock("l") as grant, grant._scope.mutex:
                for _ in range(2):  # the first one may have been under way
                    renewed.clear()
                    self.failures["/renew"] = renewals()
                    self.assertTrue(renewed.wait(60))
