"""What only Python has of order_by and RetryAfter. TestConformance of package flow tests the order itself."""

import asyncio
import email.utils
import logging
import math
import operator
import pickle
import threading
import time
import unittest
import uuid
from datetime import timedelta
from typing import Any
from unittest import mock

import interlok_ha as ha
from interlok_ha import _deadline, _workflow, testing
from interlok_ha._retry_after import pause_ms


class Case(unittest.TestCase):
    def setUp(self) -> None:
        definitions = mock.patch.dict(_workflow.defined, clear=True)
        definitions.start()
        self.addCleanup(definitions.stop)

        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.calls: list[str] = []


class Keys(Case):
    def test_named_and_default_arguments_give_one_key(self) -> None:
        @ha.workflow(order_by=lambda n, _: n)
        def accounts(number: int = 7, cents: int = 0) -> None:
            ha.receive("go")

        with testing.Instance() as instance:
            accounts.start("a", 7, 1)
            accounts.submit("b", cents=2, number=7)
            asyncio.run(accounts.start_async("c"))
            asyncio.run(accounts.submit_async("d", 7))
            accounts.start("e", 8)
            instance.advance()

            self.assertEqual(["d", "c", "b"], [run.id for run in accounts.list(phase="queued")])
            self.assertIn("accounts/b waits behind flow/accounts/a,", instance._command("skip")["stuck"])

    def test_a_bad_key_is_refused_at_the_start(self) -> None:
        board = ha.workflow(name="board", order_by=operator.itemgetter("key"))(lambda update: "done")
        for key in "", "ä" * 351, "a\n":
            self.assertRaisesRegex(ValueError, "1 to 700 bytes", testing.run, board, {"key": key})
        self.assertRaisesRegex(TypeError, "not NoneType", testing.run, board, {"key": None})
        for good in "ä" * 350, 0, uuid.UUID(int=1):
            self.assertEqual("done", testing.run(board, {"key": good}))

        parent = ha.workflow(name="parent")(lambda: board.call({}))
        self.assertRaisesRegex(ha.GivenUp, "a child cannot start: .*KeyError", testing.run, parent)

    def test_a_wrong_option_is_refused_at_the_definition(self) -> None:
        def board(part: str, state: str = "up") -> None: ...

        async def awaiting(part: str, state: str) -> None: ...

        wrong: list[Any] = ["part", "", awaiting, lambda part: part, lambda state, part: part, lambda state, *_: state]
        for option in wrong:
            self.assertRaisesRegex(TypeError, "lambda part, state: KEY", ha.workflow(order_by=option), board)
        self.assertRaisesRegex(ValueError, "spawn", ha.workflow(order_by=str, cron="@daily", zone="UTC"), board)

    def test_only_children_that_race_for_a_key_are_logged(self) -> None:
        board = ha.workflow(name="board", order_by=str)(lambda key: None)
        loop = ha.workflow(name="loop")(lambda keys: len([board.spawn(key) for key in keys]))
        alone = threading.Lock()

        def spawn(key: str) -> None:
            # The warning has to appear even if parallel branches happen to spawn their children at different times. The
            # lock forces that case.
            with alone:
                board.spawn(key)

        @ha.workflow
        def fanout(batches: list[str], limit: int) -> None:
            ha.each(lambda keys: ha.each(spawn, keys, limit=limit), batches, limit=1)

        with mock.patch("interlok_ha._order.log") as log:
            testing.run(loop, "aa")
            testing.run(fanout, ["ab", "ba"], 4)
            testing.run(fanout, ["aa"], 1)
            log.warning.assert_not_called()

            testing.run(fanout, ["abab"], 4)
            log.warning.assert_called_once()

    def test_async_branches_that_race_for_a_key_are_logged(self) -> None:
        board = ha.workflow(name="board", order_by=str)(lambda key: None)

        @ha.workflow
        async def fanout(keys: str) -> None:
            await ha.each_async(board.spawn_async, keys)

        with mock.patch("interlok_ha._order.log") as log:
            testing.run(fanout, "aa")
            log.warning.assert_called_once()

    def test_the_advice_for_a_schedule_keeps_missed_runs_in_order(self) -> None:
        with self.assertRaisesRegex(ValueError, "spawn this one as a child.*concurrency of 1"):
            ha.workflow(name="close", order_by=str, cron="@daily", zone="UTC")(lambda at: None)

    def test_a_blocked_try_is_not_overtaken_after_its_timeout(self) -> None:
        unblock = threading.Event()
        self.addCleanup(unblock.set)

        @ha.step(timeout=0.05, attempts=1, exhausted="raise")
        def block() -> None:
            try:
                unblock.wait()
            finally:
                self.calls.append("down")

        @ha.workflow(order_by=lambda state: "db")
        def board(state: str) -> None:
            block() if state == "down" else ha.step(self.calls.append)(state)

        def unblock_when_held(run: str) -> bool:
            if is_held := _deadline.holds_back(run):
                unblock.set()
            return is_held

        with mock.patch.object(_workflow, "holds_back", unblock_when_held), testing.Instance():
            board.start("1", "down")
            board.start("2", "up")
            board.wait("2")
        self.assertEqual(["down", "up"], self.calls)


class Pauses(Case):
    def test_a_pause_is_exact_and_holds_only_its_key(self) -> None:
        keys = set()

        @ha.step
        def post(name: str) -> None:
            self.calls.append(name)
            if name == "a1" and ha.key() not in keys:
                keys.add(ha.key())
                raise ha.RetryAfter("busy", timedelta(hours=1))

        board = ha.workflow(name="board", concurrency=1, order_by=lambda name: name[0])(lambda name: post(name))
        with testing.Instance() as instance:
            for name in "a1", "a2", "b1":
                board.start(name, name)

            instance.advance(3540)
            self.assertEqual(["a1", "b1"], self.calls)
            self.assertIn("RetryAfter: busy", board.state("a1").error or "")

            instance.advance(60)
            self.assertEqual(["a1", "b1", "a1", "a2"], self.calls)

    def test_a_step_that_returns_the_exception_is_tried_again(self) -> None:
        answers: list[Any] = [None, ha.RetryAfter("busy", 60)]
        post = ha.step(name="post")(lambda: answers.pop())
        testing.run(ha.workflow(name="board")(lambda: post()))
        self.assertEqual([], answers)

    def test_the_forms_of_a_pause(self) -> None:
        past = "Sun, 06 Nov 1994 08:49:37 GMT"
        for given, want in (1.5, 1500), ("30", 30_000), (None, 0), ("", 0), (-1, 0), (past, 0):
            self.assertEqual(want, pause_ms(ha.RetryAfter("busy", given)), given)
        self.assertLess(pause_ms(ha.RetryAfter("busy", math.inf)), 1 << 50)

        date = email.utils.formatdate(time.time() + 3600, usegmt=True)
        self.assertAlmostEqual(3_600_000, pause_ms(ha.RetryAfter("busy", date)), delta=60_000)

        for wrong in "soon", math.nan, OSError():
            self.assertRaisesRegex(ValueError, "is no pause", ha.RetryAfter, "busy", wrong)

    def test_a_pause_survives_wrapping_and_a_pool_of_processes(self) -> None:
        outer = RuntimeError()
        outer.__cause__ = pickle.loads(pickle.dumps(ha.RetryAfter(OSError("busy"), 2)))
        self.assertEqual(2000, pause_ms(outer))
