import asyncio
import contextvars
import functools
import gc
import inspect
import itertools
import threading
import unittest
import weakref
from concurrent import futures
from contextlib import suppress
from unittest import mock

import coordkv
from coordkv._bridge import Block
from coordkv._errors import unreachable
from coordkv._process import PerProcess

from .fake import FakeCluster


class AsyncioTest(FakeCluster, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.aio = coordkv.aio.Client("a", grace=60)
        self.addAsyncCleanup(self.aio.close)
        self.working = asyncio.Event()
        self.held_in_cleanup = None

    async def wait_and_clean_up(self, _=None):
        try:
            self.working.set()
            await asyncio.Future()
        finally:
            for _ in range(20):  # a second cancellation would end this
                await asyncio.to_thread(int)
            self.held_in_cleanup = set(self.leases)

    def test_calls_are_those_of_the_blocking_client(self):
        def calls(client):
            return {
                name: [
                    (p.name, p.kind, p.default) for p in inspect.signature(f).parameters.values()
                ]
                for name, f in inspect.getmembers(client, inspect.isfunction)
                if name == "__init__" or not name.startswith("_")
            }

        self.assertEqual(calls(coordkv.aio.Client), calls(coordkv.Client))

    async def test_close_cancels_nested_blocks_once(self):
        async def nested():
            async with self.aio.lock("outer"), self.aio.lock("inner"):
                await self.wait_and_clean_up()

        task = asyncio.create_task(nested())
        await self.working.wait()
        await self.aio.close()

        with self.assertRaisesRegex(coordkv.GrantLostError, "outer"):
            await task
        self.assertEqual((self.held_in_cleanup, self.leases), ({1, 2}, set()))

    async def test_inner_loss_leaves_the_outer_block_guarded(self):
        with self.assertRaisesRegex(coordkv.GrantLostError, "outer"):
            async with self.aio.lock("outer") as outer:
                with self.assertRaisesRegex(coordkv.GrantLostError, "inner"):
                    async with self.aio.lock("inner") as inner:
                        inner._loss.happen("not_holder", "broken")
                        await asyncio.Future()

                outer._loss.happen("not_holder", "broken")
                await asyncio.Future()

    async def test_cancelling_all_tasks_spares_the_cleanup_of_a_job(self):
        self.patch(mock.patch.multiple("coordkv._bridge", CLEANUP=1e-9, CANCEL_EVERY=0))
        others = asyncio.all_tasks()
        worker = asyncio.create_task(self.aio.work("q", self.wait_and_clean_up))
        await self.working.wait()
        for task in asyncio.all_tasks() - others:  # as asyncio.run does at its end
            task.cancel()

        with self.assertRaises(asyncio.CancelledError):
            await worker
        await self.aio.close()
        self.assertEqual(self.held_in_cleanup, {1})
        self.assertEqual([r.target for r in self.requests("/item")], ["/item/release"])

    async def test_returned_future_keeps_its_term_after_a_cancellation(self):
        future = futures.Future()  # that of run_coroutine_threadsafe is pending while its work runs
        leader = asyncio.create_task(self.aio.elect("e", lambda _: self.working.set() or future))
        await self.working.wait()
        leader.cancel()
        for _ in range(20):
            await asyncio.to_thread(int)
        self.assertEqual((future.done(), leader.done(), self.leases), (False, False, {1}))

        future.set_result(None)
        with self.assertRaises(asyncio.CancelledError):
            await leader

    async def test_job_that_has_just_finished_is_acknowledged(self):
        async def job(_):
            asyncio.get_running_loop().call_soon(worker.cancel)

        worker = asyncio.create_task(self.aio.work("q", job))
        with self.assertRaises(asyncio.CancelledError):
            await worker
        await self.aio.close()
        self.assertEqual([r.target for r in self.requests("/item")], ["/item/ack?token=1"])

    async def test_cancelled_call_waits_for_the_result_of_its_finished_job(self):
        def cancel_and_fail(_):
            loop.call_soon_threadsafe(worker.cancel)
            return unreachable("down")

        # asyncio.run cancels again what a gather has left. Two threads can't share a generator.
        self.failures["/item/ack"] = map(cancel_and_fail, range(3))
        loop = asyncio.get_running_loop()
        self.patch(mock.patch("coordkv._bridge.RELEASE_WAIT", 0))
        worker = asyncio.create_task(self.aio.work("q", mock.AsyncMock()))
        await asyncio.wait([worker])
        self.assertEqual((len(self.requests("/item/ack")), self.leases), (4, set()))

    async def test_dropped_cancellation_is_repeated(self):
        self.patch(mock.patch("coordkv._bridge.CLEANUP", 1e-9))
        with self.assertRaises(coordkv.GrantLostError), self.assertLogs("coordkv"):
            async with self.aio.lock("l") as grant:
                grant._loss.happen("not_holder", "broken")
                with suppress(asyncio.CancelledError):
                    await asyncio.Future()
                await asyncio.Future()

    async def test_job_is_cancelled_again_for_a_lost_lock_around_it(self):
        async def job(_):
            grant._loss.happen("not_holder", "broken")
            with suppress(asyncio.CancelledError):
                await asyncio.Future()
            await asyncio.Future()

        self.patch(mock.patch("coordkv._bridge.CLEANUP", 1e-9))
        with self.assertRaises(coordkv.GrantLostError):
            async with self.aio.lock("l") as grant:
                worker = asyncio.create_task(self.aio.work("q", job))
                with suppress(asyncio.CancelledError):
                    await asyncio.Future()

                worker.cancel()  # only once, as a TaskGroup does
                while not worker.done():
                    with suppress(asyncio.CancelledError):
                        await asyncio.wait([worker])

    async def test_election_outlasts_a_group_of_the_librarys_errors(self):
        group = type("ExceptionGroup", (Exception,), {})()  # Python 3.9 has none
        group.exceptions = [coordkv.OutcomeUnknownError("outcome_unknown", "")]
        lead = mock.AsyncMock(side_effect=[group, None])
        await self.aio.elect("e", lead)
        self.assertEqual(lead.await_count, 2)

    async def test_calls_outlast_their_pool(self):
        self.aio._pool.get().shutdown()  # as when the main thread ends
        self.assertEqual((await self.aio.get("/a")).etag, "1.0")

    async def test_blocking_wait_is_refused_only_on_the_loop(self):
        async with self.aio.lock("l") as grant:
            self.assertRaisesRegex(RuntimeError, "asyncio.sleep", grant.lost.wait)
            self.assertFalse(await asyncio.to_thread(grant.lost.wait, 0))

    async def test_registration_in_a_block_or_a_task(self):
        async with self.aio.register("web", id="a", address="h", port=1):
            await asyncio.create_task(self.aio.register("web", id="b", address="h", port=1))
            self.assertEqual(self.leases, {1, 2})
        self.assertEqual(self.leases, {2})

    async def test_loss_outside_a_generators_block_is_logged(self):
        async def rows():
            async with self.aio.lock("export") as grant:
                yield grant

        async def consume():
            async for grant in rows():
                grant._loss.happen("not_holder", "broken")
                await asyncio.Future()

        with self.assertLogs("coordkv") as logs:
            await asyncio.wait([asyncio.create_task(consume())])
        self.assertIn("lost lock export", logs.output[0])

    async def test_exit_of_a_job_costs_an_attempt(self):
        with self.assertRaises(SystemExit):
            await self.aio.work("q", mock.AsyncMock(side_effect=SystemExit(0)))
        self.assertEqual((self.requests("/item"), self.leases), ([], set()))

    async def test_write_that_is_cancelled_while_it_waits_for_its_lease_leaves_it_to_the_next(self):
        def cancel_in_thread():
            asyncio.run_coroutine_threadsafe(cancel(), loop).result()
            yield None

        async def cancel():
            writing.cancel()
            await asyncio.wait([writing])

        loop = asyncio.get_running_loop()
        self.failures = {"/v1/leases": cancel_in_thread()}
        self.aio._pool = PerProcess(lambda _: futures.ThreadPoolExecutor(1))
        writing = asyncio.create_task(self.aio.set("/a", ""))
        await asyncio.wait([writing])
        await self.aio.set("/b", "")
        targets = [request.target for _, request in self.sent]
        self.assertEqual(targets, ["/v1/leases", "/v1/nodes/b"])

    async def test_cancelled_registration_ends_in_the_background(self):
        async def serve():
            async with self.aio.register("web", id="a", address="h", port=1):
                await self.wait_and_clean_up()

        reachable = threading.Event()
        self.addCleanup(reachable.set)
        self.failures["/v1/leases/"] = iter(lambda: not reachable.wait(), None)
        self.aio._client._where()[0].timeout = 3600
        self.patch(mock.patch("coordkv.aio.RELEASE_WAIT", 0))

        task = asyncio.create_task(serve())
        await self.working.wait()
        task.cancel()
        await asyncio.wait([task])
        reachable.set()
        await self.aio.close()
        self.assertEqual(self.leases, set())

    async def test_to_thread_passes_arguments_context_and_errors(self):
        variable = contextvars.ContextVar("variable")
        variable.set("ff")
        self.assertEqual(await coordkv.aio.to_thread(lambda: variable.get()), "ff")
        self.assertEqual(await coordkv.aio.to_thread(int, "ff", base=16), 255)
        with self.assertRaises(ValueError):
            await coordkv.aio.to_thread(int, "ff")

    async def test_thread_keeps_its_grant_until_it_has_stopped(self):
        def step(grant):
            loop.call_soon_threadsafe(self.working.set)
            grant.lost.wait()
            asyncio.run_coroutine_threadsafe(look(), loop).result()
            grant.check()

        async def look():
            for _ in range(20):
                await asyncio.to_thread(int)
            seen.append((task.done(), len(self.leases)))

        async def block(grant):
            await coordkv.aio.to_thread(step, grant)

        async def lock(client):
            async with client.lock("l") as grant:
                await block(grant)

        loop = asyncio.get_running_loop()
        recipes = {
            "lock": lock,
            "elect": lambda client: client.elect("e", block),
            "once": lambda client: client.once("j", block, every=1),
            "work": lambda client: client.work("q", block),
        }
        for name, closes in itertools.product(recipes, [False, True]):
            seen = []
            self.working.clear()
            async with coordkv.aio.Client("a", grace=60) as client:
                task = asyncio.create_task(recipes[name](client))
                await self.working.wait()
                if not closes:
                    task.cancel()
                    await asyncio.wait([task])

            await asyncio.gather(task, return_exceptions=True)
            got = (seen, task.cancelled(), self.leases)
            self.assertEqual(got, ([(False, 1)], not closes, set()), (name, closes))

    async def test_thread_keeps_its_item_after_the_time_limit(self):
        def step(item):
            _, time_out = timer.call_args.args
            time_out()
            item.lost.wait()
            asyncio.run_coroutine_threadsafe(look(item), loop).result()

        async def look(item):
            for _ in range(20):
                await asyncio.to_thread(int)
            seen.append((item._loss.renewable(), self.requests("/item"), set(self.leases)))

        loop, seen = asyncio.get_running_loop(), []
        timer = self.patch(mock.patch("threading.Timer"))
        with self.assertLogs("coordkv"):
            job = functools.partial(coordkv.aio.to_thread, step)
            self.failures["/item/ack/fail"] = iter([SystemExit()])  # ends the worker
            with self.assertRaises(SystemExit):
                await self.aio.work("q", job, job_timeout=60)

        self.assertEqual(seen, [(True, [], {1})])
        self.assertIn("within%2060s", self.requests("/item/ack/fail")[0].target)
        timer.return_value.cancel.assert_called_once()

    async def test_overdue_job_is_cancelled_again_only_after_a_loss_or_close(self):
        async def job(item):
            items.append(item)
            _, time_out = timer.call_args.args
            time_out()
            with suppress(asyncio.CancelledError):
                await self.wait_and_clean_up()

            try:
                cleaned_up.set()
                await asyncio.Future()
            finally:
                ended.set()

        self.patch(mock.patch.multiple("coordkv._bridge", CLEANUP=1e-9, CANCEL_EVERY=0))
        timer = self.patch(mock.patch("threading.Timer"))
        for closes in [False, True]:
            items, cleaned_up, ended = [], asyncio.Event(), asyncio.Event()
            self.held_in_cleanup = None
            with self.assertLogs("coordkv"):
                async with coordkv.aio.Client("a", grace=60) as client:
                    worker = asyncio.create_task(client.work("q", job, job_timeout=60))
                    await cleaned_up.wait()
                    self.assertTrue(self.held_in_cleanup, "the cleanup was cancelled")

                    if not closes:
                        self.failures["/v1/queues"] = itertools.repeat(unreachable("down"))
                        items[0]._loss.deadline = 0
                        await ended.wait()
                await worker
            self.assertTrue(ended.is_set())
            self.failures.clear()

    async def test_time_limit_begins_when_the_job_is_called(self):
        def enter(block):
            timers.append(timer.call_count)
            real_enter(block)

        async def job(_):
            timers.append(timer.call_count)

        timers, real_enter = [], Block.__enter__
        timer = self.patch(mock.patch("threading.Timer"))
        self.patch(mock.patch.object(Block, "__enter__", enter))
        self.failures["/item/ack"] = iter([SystemExit()])  # ends the worker
        with self.assertRaises(SystemExit):
            await self.aio.work("q", job, job_timeout=60)
        self.assertEqual(timers, [0, 1])

    async def test_finished_job_is_acknowledged_when_its_thread_outlasts_the_time_limit(self):
        def step(item):
            loop.call_soon_threadsafe(self.working.set)
            item.lost.wait()  # until the job has returned
            asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()
            _, time_out = timer.call_args.args
            time_out()
            early.extend(self.requests("/item"))

        async def job(item):
            threads.append(asyncio.create_task(coordkv.aio.to_thread(step, item)))
            await self.working.wait()

        loop, threads, early = asyncio.get_running_loop(), [], []
        timer = self.patch(mock.patch("threading.Timer"))
        self.failures["/item/ack"] = iter([SystemExit()])  # ends the worker
        with self.assertRaises(SystemExit):
            await self.aio.work("q", job, job_timeout=60)

        await asyncio.gather(*threads)
        self.assertEqual((early, self.requests("/item")[0].target), ([], "/item/ack?token=1"))

    async def test_wrong_arguments_of_work_are_refused_before_any_request(self):
        with self.assertRaisesRegex(ValueError, "job_timeout"):
            await self.aio.work("q", print, job_timeout=0)
        with self.assertRaisesRegex(TypeError, "must be a function"):
            await self.aio.work("q", None, job_timeout=1)
        self.assertEqual(self.sent, [])

    async def test_cancelled_to_thread_skips_a_waiting_function_and_logs_a_failed_one(self):
        def fail():
            loop.call_soon_threadsafe(self.working.set)
            proceed.wait()
            raise ValueError("the step has failed")

        loop, proceed, skipped = asyncio.get_running_loop(), threading.Event(), mock.Mock()
        loop.set_default_executor(futures.ThreadPoolExecutor(1))
        running, waiting = [asyncio.create_task(coordkv.aio.to_thread(f)) for f in (fail, skipped)]
        await self.working.wait()

        with self.assertLogs("coordkv") as logs:
            running.cancel()
            waiting.cancel()
            await asyncio.wait([waiting])
            proceed.set()
            await asyncio.wait([running])
        await asyncio.to_thread(int)
        got = (running.cancelled(), waiting.cancelled(), skipped.called)
        self.assertEqual(got, (True, True, False))
        self.assertIn("the step has failed", logs.output[0])

    async def pump(self, grant):
        """Works in a thread until told to stop, and notes which leases are open at its end."""

        def work():
            loop.call_soon_threadsafe(self.working.set)
            grant.lost.wait()
            asyncio.run_coroutine_threadsafe(dawdle(), loop).result()
            self.held_in_cleanup = set(self.leases)
            grant.check()

        async def dawdle():
            for _ in range(20):
                await asyncio.to_thread(int)

        loop = asyncio.get_running_loop()
        await coordkv.aio.to_thread(work)

    async def expect_failure_under_each_grant(self, block):
        """The block raises ValueError. Its thread must end first, and an item lose its attempt."""

        async def lock():
            async with self.aio.lock("l") as grant:
                await block(grant)

        def stop_worker():
            loop.call_soon_threadsafe(task.cancel)
            yield None

        loop = asyncio.get_running_loop()
        calls = [
            lock,
            lambda: self.aio.elect("e", block),
            lambda: self.aio.once("j", block, every=1),
        ]
        for lease, call in enumerate(calls, 1):
            self.working.clear()
            with self.assertRaises(ValueError):
                await call()
            self.assertIn(lease, self.held_in_cleanup or ())
        self.assertEqual(len(self.requests("/item/release?status=ValueError")), 1)

        self.working.clear()
        self.failures["/item/ack/fail"] = stop_worker()
        with self.assertLogs("coordkv"):
            task = asyncio.create_task(self.aio.work("q", block))
            await asyncio.wait([task])
        self.assertIn(4, self.held_in_cleanup)

    async def test_block_stops_and_outlasts_the_threads_that_gather_leaves(self):
        async def fail():
            await self.working.wait()
            raise ValueError

        async def block(grant):
            await asyncio.gather(self.pump(grant), fail())

        await self.expect_failure_under_each_grant(block)

    async def test_cancelled_to_thread_stops_only_its_own_function(self):
        async def block(grant):
            pumping = asyncio.create_task(self.pump(grant))
            await self.working.wait()
            pumping.cancel()  # as a timeout or a TaskGroup does
            await asyncio.wait([pumping])
            await coordkv.aio.to_thread(grant.check)
            raise ValueError

        await self.expect_failure_under_each_grant(block)

    async def test_end_of_an_inner_lock_leaves_a_thread_its_outer_grant(self):
        def step(run, inner):
            inner.lost.wait()
            stopped.append(run.lost.is_set())

        async def job(run):
            async with self.aio.lock("l") as inner:
                task = asyncio.create_task(coordkv.aio.to_thread(step, run, inner))
                await asyncio.to_thread(int)
            await task

        stopped = []
        await self.aio.once("j", job, every=1)
        self.assertEqual(stopped, [False])

    async def test_failed_inner_block_stops_a_thread_whose_call_then_fails(self):
        def step(outer):
            loop.call_soon_threadsafe(self.working.set)
            outer.lost.wait(30)

        loop = asyncio.get_running_loop()
        async with self.aio.lock("outer") as outer:
            with suppress(ValueError):
                async with self.aio.lock("inner"):
                    task = asyncio.create_task(coordkv.aio.to_thread(step, outer))
                    await self.working.wait()
                    raise ValueError

            with self.assertRaisesRegex(coordkv.GrantLostError, "inner"):
                await task

    async def test_to_thread_keeps_no_result_until_a_collection(self):
        self.addCleanup(gc.enable)
        gc.disable()
        freed = threading.Event()
        weakref.finalize(await coordkv.aio.to_thread(set), freed.set)
        self.assertTrue(await asyncio.to_thread(freed.wait, 60))

    async def test_later_call_in_the_same_thread_is_stopped_too(self):
        asyncio.get_running_loop().set_default_executor(futures.ThreadPoolExecutor(1))
        lock = self.client.lock("l")
        grant = await coordkv.aio.to_thread(lock.__enter__)
        self.addCleanup(lock.__exit__, None, None, None)

        def work():
            loop.call_soon_threadsafe(task.cancel)
            stopped.append(grant.lost.wait(30))

        loop, stopped = asyncio.get_running_loop(), []
        task = asyncio.create_task(coordkv.aio.to_thread(work))
        await asyncio.wait([task])
        self.assertEqual(stopped, [True])

    async def test_loss_after_a_cancelled_to_thread_cancels_the_block(self):
        with self.assertRaisesRegex(coordkv.GrantLostError, "broken"):
            async with self.aio.lock("l") as grant:
                waiting = asyncio.create_task(coordkv.aio.to_thread(grant.lost.wait))
                await asyncio.to_thread(int)
                waiting.cancel()
                await asyncio.wait([waiting])
                grant._loss.happen("not_holder", "broken")
                await asyncio.Future()

    async def test_thread_that_begins_after_its_block_has_no_grant(self):
        async def job(run):
            late.append(asyncio.create_task(coordkv.aio.to_thread(run.check)))

        def await_thread():
            asyncio.run_coroutine_threadsafe(asyncio.wait(late), loop).result()
            yield None

        loop, late = asyncio.get_running_loop(), []
        self.failures["/item/release"] = await_thread()
        await self.aio.once("j", job, every=1)
        self.assertIsInstance(late[0].exception(), coordkv.GrantLostError)

    async def test_thread_that_does_not_stop_is_logged_and_keeps_its_term_after_a_close(self):
        def stubborn():
            loop.call_soon_threadsafe(self.working.set)
            proceed.wait()

        async def lead(_):
            threads.append(asyncio.create_task(coordkv.aio.to_thread(stubborn)))
            await self.working.wait()

        loop, proceed, threads = asyncio.get_running_loop(), threading.Event(), []
        self.addCleanup(proceed.set)
        warned = asyncio.Event()
        warning = self.patch(mock.patch("coordkv._errors.log.warning"))
        warning.side_effect = lambda *_: loop.call_soon_threadsafe(warned.set)

        async with coordkv.aio.Client("a", grace=0) as client:
            leader = asyncio.create_task(client.elect("e", lead))
            await warned.wait()
            self.assertIn("stubborn", str(warning.call_args))
            self.assertEqual((leader.done(), self.leases), (False, {1}))

        self.assertEqual(self.leases, {1})
        proceed.set()
        await leader
        self.assertEqual(self.leases, set())
        with suppress(coordkv.GrantLostError):  # unless the thread ended before it was told
            await threads[0]
