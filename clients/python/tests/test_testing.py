"""Tests of interlok_ha.testing."""

import asyncio
import itertools
import logging
import os
import pathlib
import tempfile
import threading
import unittest
from unittest import mock

import interlok_ha as ha
from interlok_ha import _attempt, testing
from interlok_ha.testing._program import program

DAY = 86400
effects = []
counter = itertools.count()


@ha.step
def note(what):
    effects.append(what)
    return what


@ha.step
async def loop_id():
    return id(asyncio.get_running_loop())


@ha.workflow
def invoice(timeout=7 * DAY):
    note("sent")
    ha.sleep(DAY)
    note("reminded")
    try:
        return ha.receive("paid", timeout)
    except ha.Timeout:
        return "overdue"


@ha.workflow
async def nap(days):
    await ha.sleep_async(days * DAY)
    return await loop_id()


@ha.workflow
def unsteady(what):
    if what == "arguments":
        note(next(counter))
    if what == "calls" and not effects:
        effects.append("seen")
        note("once")
    return next(counter) if what == "result" else None


class Testing(unittest.TestCase):
    def setUp(self):
        effects.clear()
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)

    def test_signals_and_timeouts(self):
        self.assertEqual(testing.run(invoice, signals={"paid": 5}, replay=True), 5)
        self.assertEqual(effects, ["sent", "reminded"])
        self.assertEqual(testing.run(invoice), "overdue")
        with self.assertRaisesRegex(ha.Error, "waits for the signal paid"):
            testing.run(invoice, timeout=None)
        self.assertNotIn("INTERLOK_HA_SOCKET", os.environ)

    def test_steps_run_in_the_thread_or_loop_of_the_test(self):
        async def test():
            self.assertEqual(await testing.run_async(nap, 1), id(asyncio.get_running_loop()))

        self.assertEqual(testing.run(ha.step(lambda: threading.get_ident())), threading.get_ident())
        self.assertIsInstance(testing.run(loop_id), int)
        asyncio.run(test())

    def test_retries(self):
        with self.assertRaisesRegex(ha.GivenUp, "3 times.*ZeroDivisionError"):
            testing.run(ha.step(lambda: 1 / 0, attempts=3, backoff=DAY))

    def test_ctrl_c_ends_the_test(self):
        @ha.step
        def interrupted():
            raise KeyboardInterrupt

        self.assertRaises(KeyboardInterrupt, testing.run, interrupted)

    def test_time_passes_in_order(self):
        def race():
            ha.each(lambda days: (ha.sleep(days * DAY), note(days)), [3, 1, 2])
            slow, quick = nap.spawn(2), nap.spawn(1)
            return ha.select(slow, quick, timeout=3 * DAY)[0] == quick

        self.assertTrue(testing.run(race, replay=True))
        self.assertEqual(effects, [1, 2, 3])

    def test_a_long_loop_is_not_replayed_each_time(self):
        testing.run(lambda: (effects.append("attempt"), [ha.sleep(DAY) for _ in range(200)]))
        self.assertLess(len(effects), 60)

    def test_time_passes_for_other_runs_during_a_long_loop(self) -> None:
        def watch() -> int:
            child = nap.spawn(100.5)
            return next(day for day in itertools.count(1) if ha.sleep(DAY) or has_ended(child.id))

        has_ended = ha.step(lambda id: nap.state(id).state == "done", name="has_ended")
        self.assertEqual(101, testing.run(watch))

    def test_the_end_of_a_test_suspends_a_run_that_begins_to_wait(self) -> None:
        begun = threading.Event()

        @ha.workflow
        def approval() -> None:
            begun.set()
            instance._runner._closing.wait()
            try:
                ha.receive("approved")
            finally:
                effects.append("abandoned" if _attempt.enclosing("the test").abandoned else "suspended")

        with testing.Instance() as instance:
            approval.start("1")
            begun.wait()
        self.assertEqual(["suspended"], effects)

    def test_a_second_start_with_another_input_differs(self) -> None:
        with testing.Instance():
            invoice.start("1", DAY)
            invoice.start("1", DAY)
            self.assertRaises(ha.Differs, invoice.start, "1", 2 * DAY)

    def test_a_child_may_be_defined_while_its_parent_runs(self) -> None:
        children = []

        def parent() -> object:
            if not children:
                children.append(ha.workflow(name="late")(lambda: threading.get_ident()))
            return children[0].call()

        self.assertEqual(threading.get_ident(), testing.run(parent))

    def test_a_missing_or_old_program_is_named_with_its_remedy(self) -> None:
        program.stop()
        with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, PATH=folder):
            self.assertRaisesRegex(ha.Error, "not in PATH; install it with: go install", testing.run, note, "a")

            old = pathlib.Path(folder, "interlok-ha")
            old.write_text("#!/bin/sh\necho no such subcommand >&2")
            old.chmod(0o700)
            self.assertRaisesRegex(ha.Error, "no such subcommand.*go install", testing.run, note, "a")

        self.assertEqual("a", testing.run(note, "a"))

    def test_replay_shows_what_varies(self):
        for what, says in {"arguments": "note#1 with other", "result": "it returns", "calls": "not call"}.items():
            testing.run(unsteady, what)
            effects.clear()
            with self.assertRaisesRegex(ha.GivenUp, says):
                testing.run(unsteady, what, replay=True)

    def test_the_application_starts_runs(self):
        with testing.Instance() as instance:
            invoice.start("1")
            instance.advance(DAY - 3600)
            self.assertRaises(TimeoutError, invoice.wait, "1", timeout=0)
            self.assertEqual(effects, ["sent"])
            instance.advance(3600)
            self.assertEqual(effects, ["sent", "reminded"])
            invoice.send("1", "paid", 5, key="k")
            self.assertEqual(invoice.wait("1"), 5)
        with testing.Instance():
            self.assertRaises(ha.Unknown, invoice.wait, "1")

    def test_each_test_can_launch(self):
        async def serve():
            worker = ha.launch()
            await nap.start_async("1", 1)
            self.assertEqual(await nap.wait_async("1"), id(asyncio.get_running_loop()))
            await worker.stop_async()

        for _ in range(2):
            with testing.Instance():
                asyncio.run(serve())


@ha.workflow
def months(left):
    effects.append(ha.run_id())
    if left:
        months.spawn(left - 1)


class Years(unittest.TestCase):
    def setUp(self):
        effects.clear()

    def test_a_chain_has_short_ids(self):
        generations = int(os.environ.get("GENERATIONS", 80))
        testing.run(months, generations, run_id="sub-17")
        self.assertEqual(generations + 1, len(set(effects)))
        self.assertEqual("months/" * 38 + "sub-17" + "/(months)#1" * 38, effects[38])
        self.assertEqual("sub-17~dd9ae5ec2b89488719d9153a2e41eaa3/(months)#1", effects[39])
        self.assertEqual("sub-17~a448c5d2c3a4ee23e642443e0762d699/(months)#1", effects[76])

    def test_an_exhausted_step_logs_an_error(self):
        with self.assertLogs("interlok_ha", "ERROR") as logs, self.assertRaises(ha.GivenUp):
            testing.run(ha.step(lambda: {}["cents"], name="charge", attempts=2))
        self.assertRegex(" ".join(logs.output), "^ERROR.* is given up: .*KeyError: 'cents'")

    def test_items_in_another_order_log_a_warning(self):
        def payroll():
            ha.each(note, "ab" if effects else "ba")

        with self.assertLogs("interlok_ha", "WARNING") as logs:
            testing.run(payroll, replay=True)
        self.assertIn("sort the items", logs.output[0])
