import asyncio
import functools
import gc
import signal
import subprocess
import sys
import threading
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from unittest import mock

import coordkv
from coordkv._errors import unreachable
from coordkv._grantlease import GrantLease

from .fake import FakeCluster


def with_statement(lock):
    with lock as grant:
        yield grant


def exit_stack(lock):
    with ExitStack() as stack:
        yield stack.enter_context(lock)


class BlocksTest(FakeCluster):
    def test_each_block_of_a_shared_object_ends_its_own_grant(self):
        self.patch(mock.patch("coordkv._spares.SOON", 0))  # so each block closes its lease
        lock = self.client.lock("l", limit=3)
        for form in [with_statement, exit_stack]:
            blocks = [form(lock) for _ in range(3)]
            with ThreadPoolExecutor(1) as pool:
                tokens = [grant.token for grant in pool.map(next, blocks)]

            held = set(tokens)
            for index in [1, 2, 0]:
                self.assertEqual(self.leases, held)
                next(blocks[index], None)
                held.remove(tokens[index])
            self.assertEqual(self.leases, set())

    def test_stacks_of_two_threads_end_their_own_grants(self):
        def hooks(*calls):  # each call has a new generator, perhaps at the same address
            return tuple(call() for call in calls)

        lock, stacks = self.client.lock("l", limit=2), [ExitStack(), ExitStack()]
        with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second:
            first.submit(stacks[0].enter_context, lock).result()
            second.submit(hooks, lambda: stacks[1].enter_context(lock)).result()
            first.submit(hooks, stacks[0].close).result()
            self.assertEqual(self.leases, {2})
            second.submit(stacks[1].close).result()

    def test_future_keeps_its_term_when_the_wait_is_interrupted(self) -> None:
        future, grants = futures.Future(), []
        with mock.patch.object(futures, "wait", side_effect=[SystemExit, None]) as wait:
            with self.assertRaises(SystemExit):
                self.client.elect("e", lambda grant: grants.append(grant) or future)
        self.assertGreater(wait.call_args.args[1], 0)  # the grace
        self.assertEqual((grants[0].lost.is_set(), self.leases), (True, {1}))

        future.set_result(None)
        self.client.close()
        self.assertEqual(self.leases, set())

    def test_future_keeps_its_term_after_a_close_but_not_its_caller(self) -> None:
        client, future = coordkv.Client("a", grace=0), futures.Future()
        client.elect("e", lambda _: client.close() or future)
        client.close()
        self.assertEqual(self.leases, {1})

        future.set_result(None)
        client.close()
        self.assertEqual(self.leases, set())

    def test_close_inside_a_block_returns_and_keeps_the_lock(self) -> None:
        client = coordkv.Client("a", grace=0)
        with self.assertRaises(coordkv.GrantLostError), client.lock("a"):
            client.close()
            self.assertEqual(self.leases, {1})
        self.assertEqual(self.leases, set())

    def test_failure_during_the_wait_for_a_future_counts(self):
        with mock.patch.object(futures, "wait", side_effect=[SystemExit(1), None]):
            self.assertRaises(SystemExit, self.client.work, "q", lambda item: futures.Future())
        self.assertEqual(self.requests("/item"), [])

    def test_grants_end_after_all_exit_handlers(self):
        program = (
            "import atexit; atexit.register(print, 'handler'); import coordkv;"
            "coordkv._closing._release_at_exit = lambda: print('release')"
        )
        output = subprocess.check_output(
            [sys.executable, "-c", program], cwd=Path(__file__).parents[1]
        )
        self.assertEqual(output.split(), [b"handler", b"release"])

    def test_lock_keeps_no_variable_of_its_generator_alive(self):
        def outer():
            rows = with_statement(self.client.lock("a"))
            next(rows)
            with self.client.lock("b"):
                del rows
                yield set(self.leases)

        self.assertEqual(list(outer()), [{2}])

    def test_error_of_eval_reaches_the_program(self):
        class Row:
            def __getitem__(self, name):
                return 0

        with self.assertRaises(ZeroDivisionError), self.client.lock("l"):
            eval("1 / price", {}, Row())
        self.assertEqual(self.leases, set())

    def test_abandoned_generator_releases(self):
        lock = self.client.lock("l")

        def rows(owner):
            with lock:
                yield

        cycle = []
        cycle.append(rows(cycle))
        next(cycle[0])
        del cycle
        gc.collect()
        self.assertEqual(self.leases, set())

    def test_loss_in_an_abandoned_generator_is_logged(self):
        rows = with_statement(self.client.lock("export"))
        next(rows)._loss.happen("not_holder", "broken")
        with self.assertLogs("coordkv") as logs:
            rows.close()
        self.assertIn("lost lock export", logs.output[0])

    def test_expiry_names_the_failure_of_the_renewals(self):
        def pages():
            while True:
                yield coordkv.CoordError("unreachable", "401 Unauthorized")
                repeated.set()

        repeated, self.failures["/renew"] = threading.Event(), pages()
        self.patch(mock.patch("coordkv._grantlease.RENEW_EVERY", 0.01))
        with self.assertRaisesRegex(coordkv.GrantLostError, "in time.*401 Unauthorized"):
            with self.client.lock("l") as grant:
                repeated.wait()
                grant._loss.deadline = 0

    def test_interrupted_release_is_finished_by_the_lease(self):
        interrupts = iter([True])
        cancel = GrantLease.cancel

        def interrupted(lease):
            if next(interrupts, False):
                raise KeyboardInterrupt
            cancel(lease)

        self.patch(mock.patch.object(GrantLease, "cancel", interrupted))
        with self.assertRaises(KeyboardInterrupt), self.client.lock("l") as grant:
            pass
        grant._scope.join()
        self.assertEqual(self.leases, set())

    def test_grant_is_lost_by_the_clock_alone(self):
        with self.assertRaises(coordkv.GrantLostError), self.client.lock("l") as grant:
            with mock.patch("time.monotonic", return_value=1e12):
                self.assertTrue(grant.lost)

    def test_only_an_orderly_stop_keeps_the_attempt(self):
        greenlet_exit = type("GreenletExit", (BaseException,), {})
        orderly = [KeyboardInterrupt(), greenlet_exit()]
        for error in [*orderly, SystemExit(0), SystemExit(1), BaseException()]:
            self.sent.clear()
            self.assertRaises(type(error), self.client.work, "q", mock.Mock(side_effect=error))
            self.assertEqual(bool(self.requests("/item/release")), error in orderly, repr(error))

    def test_only_an_exit_for_a_signal_keeps_the_attempt(self):
        def job(_):
            try:
                signal.raise_signal(number)
            except (KeyboardInterrupt, LookupError):
                sys.exit()

        class Server:
            def stop(self, number, frame):
                sys.exit(128 + number)

        def tidy(number, frame):
            del number, frame
            sys.exit(0)

        for number, handler, keeps in [
            (signal.SIGTERM, tidy, True),
            (signal.SIGTERM, lambda *_: {}["the program's own exception"], True),
            (signal.SIGTERM, lambda *_: sys.exit(), True),
            (signal.SIGTERM, lambda number, frame: sys.exit((lambda: number)()), True),
            (signal.SIGTERM, Server().stop, True),
            (signal.SIGINT, signal.default_int_handler, True),
            (signal.SIGABRT, Server().stop, False),  # gunicorn's limit for a hung worker
        ]:
            self.sent.clear()
            self.addCleanup(signal.signal, number, signal.signal(number, handler))
            self.assertRaises(SystemExit, self.client.work, "q", job)
            self.assertEqual(bool(self.requests("/item/release")), keeps, handler)

    def test_job_that_calls_a_signal_handler_itself_loses_an_attempt(self):
        def stop(number=None, frame=None):
            sys.exit(0)

        self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, stop))
        self.assertRaises(SystemExit, self.client.work, "q", lambda _: stop())
        self.assertEqual(self.requests("/item"), [])

    def test_error_of_a_signal_handler_does_not_wait_for_the_release(self):
        def handler(*_):
            raise TimeoutError

        reachable = threading.Event()
        self.failures["/v1/leases/"] = iter(lambda: not reachable.wait(), None)
        self.client._where()[0].timeout = 3600
        self.patch(mock.patch("coordkv._scope.RELEASE_WAIT", 0))
        self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, handler))

        with self.assertRaises(TimeoutError), self.client.lock("l"):
            with self.client.register("web", id="a", address="h", port=1):
                signal.raise_signal(signal.SIGTERM)
        reachable.set()
        self.client.close()
        self.assertEqual(self.leases, set())

    def test_explicit_close_waits_for_the_release_after_a_signal(self):
        registration = self.client.register("web", id="a", address="h", port=1)
        self.patch(mock.patch("coordkv._scope.RELEASE_WAIT", 0))
        self.delay("/v1/leases/")
        try:
            raise KeyboardInterrupt
        except KeyboardInterrupt:
            registration.close()
        self.assertEqual(self.leases, set())

    def test_interrupted_acknowledgement_is_sent_by_the_lease(self):
        self.failures["/item/ack"] = iter([SystemExit(0)])
        self.assertRaises(SystemExit, self.client.work, "q", lambda item: None)
        self.assertEqual([r.target for r in self.requests("/item")], 2 * ["/item/ack?token=1"])

    def test_interrupted_call_waits_for_the_result_of_its_finished_job(self):
        self.patch(mock.patch("coordkv._scope.RELEASE_WAIT", 0))
        for call in [self.client.work, functools.partial(self.client.once, every=1)]:
            self.sent.clear()
            self.delay("/item", KeyboardInterrupt())
            self.assertRaises(KeyboardInterrupt, call, "j", lambda _: None)
            self.assertEqual((len(self.requests("/item")), self.leases), (5, set()))

    def test_unseen_item_is_released_unless_another_worker_has_it(self):
        for owner, releases in [(1, 1), ("another", 0)]:
            self.claim_owner = owner
            self.sent.clear()
            self.failures["/v1/queues/q/receive"] = iter([unreachable("reset", sent=True)])
            self.assertRaises(coordkv.CoordError, self.client.work, "q", print)
            self.assertEqual(len(self.requests("/v1/queues/q/items/1/release?token=7")), releases)

    def test_finished_run_that_expires_before_its_record_succeeds(self):
        def expire():
            runs[0]._loss.deadline = 0
            yield coordkv.CoordError("session_expired", "")

        runs, self.failures["/item/release"] = [], expire()
        with self.assertLogs("coordkv"):
            self.assertTrue(self.client.once("j", runs.append, every=1))

    def test_lock_in_an_event_loop_warns_once(self):
        async def main():
            with self.client.lock("a"), self.client.lock("b"):
                pass

        with self.assertLogs("coordkv") as logs:
            asyncio.run(main())
        self.assertEqual(["coordkv.aio" in line for line in logs.output], [True])
