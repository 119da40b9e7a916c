"""Tests of around_steps."""

import asyncio
import contextlib
import logging
import threading
import time
import unittest
from unittest import mock

import interlok_ha as ha
from interlok_ha import _around, testing


def place():
    """Return the task, or else the thread."""
    with contextlib.suppress(RuntimeError):
        return asyncio.current_task()
    return threading.current_thread()


def both(body, **options):
    """Return a function as a plain step and as an async one."""

    async def awaiting():
        return body()

    return [ha.step(fn, name="s", **options) for fn in (body, awaiting)]


class Around(unittest.TestCase):
    def setUp(self):
        patch = mock.patch.object(_around, "_factories", [])
        patch.start()
        self.addCleanup(patch.stop)
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.seen = []

    def declare(self, name, suppress=False):
        @ha.around_steps
        @contextlib.contextmanager
        def manager():
            self.seen.append(f"{name} {ha.key().rpartition('/')[2]}")
            try:
                yield
                self.seen.append(f"{name} commits")
            except BaseException as e:
                self.seen.append(f"{name} sees {type(e).__name__}")
                if not suppress:
                    raise

    def test_first_one_is_outermost_and_none_can_suppress(self):
        self.declare("a")
        self.declare("b", suppress=True)
        for i in range(2):
            self.seen.clear()
            step = both(mock.Mock(side_effect=[KeyError(), 7], __name__="body"), attempts=2)[i]
            self.assertEqual(testing.run(step, replay=True), 7)
            failed = ["a s#1", "b s#1", "b sees KeyError", "a sees KeyError"]
            self.assertEqual(self.seen, [*failed, "a s#1", "b s#1", "b commits", "a commits"])

    def test_async_manager_surrounds_only_async_steps_and_cannot_suppress(self):
        @ha.around_steps
        @contextlib.asynccontextmanager
        async def manager():
            with contextlib.suppress(KeyError):
                self.seen.append("entered")
                yield

        for step, seen in zip(both(lambda: {}["k"]), [[], ["entered"]], strict=True):
            self.assertRaisesRegex(ha.GivenUp, "KeyError", testing.run, step)
            self.assertEqual(self.seen, seen)

    def test_replays_sleeps_and_internal_steps_get_none(self):
        self.declare("a")
        child, work = ha.workflow(lambda: 1, name="around-child"), ha.step(lambda _: None, name="work")

        def plain():
            ha.each(work, [1])
            ha.parallel(lambda: ha.sleep(60))
            return child.call() + ha.receive("go")

        async def awaiting():
            await ha.each_async(ha.sleep_async, [60])
            return await child.call_async()

        self.assertEqual(testing.run(plain, signals={"go": 2}, replay=True), 3)
        self.assertEqual(testing.run(awaiting, replay=True), 1)
        self.assertEqual(self.seen, ["a work#1.1.1", "a commits"])

    def test_manager_has_the_thread_or_task_of_the_body(self):
        @ha.around_steps
        @contextlib.contextmanager
        def manager():
            self.seen.append(place())
            yield
            self.seen.append(place())

        for timeout in None, 60:
            for step in both(lambda: self.seen.append(place()), timeout=timeout):
                self.seen.clear()
                testing.run(step)
                self.assertEqual(self.seen, self.seen[:1] * 3)

    def test_result_is_encoded_before_the_exit(self):
        @ha.around_steps
        @contextlib.contextmanager
        def manager():
            self.seen.append("open")
            yield
            self.seen.clear()

        for step in both(lambda: self.seen):
            self.assertEqual(testing.run(step), ["open"])

    def test_error_at_the_entry_or_the_exit_fails_the_try(self):
        check = mock.Mock()

        @ha.around_steps
        @contextlib.contextmanager
        def manager():
            check()
            yield
            check()

        for i in range(2):
            check.side_effect = [OSError("entry"), None, OSError("exit"), None, None]
            step = both(mock.Mock(side_effect=["lost", "kept"], __name__="body"), attempts=3)[i]
            self.assertEqual(testing.run(step), "kept")

    def test_timeout_includes_the_manager(self):
        left = threading.Event()

        @ha.around_steps
        @contextlib.contextmanager
        def plain():
            try:
                yield
            finally:
                left.set()

        class Hanging:
            def __enter__(self):
                pass

            def __exit__(self, *error):
                while True:
                    time.sleep(0.01)

            async def __aenter__(self):
                pass

            async def __aexit__(self, *error):
                await asyncio.Event().wait()

        self.assertIs(ha.around_steps(Hanging), Hanging)
        for step in both(lambda: 1, timeout=0.3):
            left.clear()
            self.assertRaisesRegex(ha.GivenUp, "has not returned within", testing.run, step)
            self.assertTrue(left.wait(60))

    def test_what_is_no_factory_is_refused(self):
        def generator():
            yield

        for wrong in None, generator, contextlib.contextmanager(generator)(), asyncio.sleep:
            self.assertRaisesRegex(TypeError, "context manager", ha.around_steps, wrong)
        ha.around_steps(lambda: None)
        for step in both(lambda: 1):
            self.assertRaisesRegex(ha.GivenUp, "has returned a NoneType", testing.run, step)
