"""Later attempts of a run. A dictionary stands in for the journal of the instance."""

import asyncio
import contextlib
import functools
import threading
import unittest
from typing import Any
from unittest import mock

import interlok_ha as ha
from interlok_ha._attempt import Attempt
from interlok_ha._deadline import call_within
from interlok_ha._errors import Suspended


@ha.step
async def pay(who: object) -> None:
    pass


async def pay_all(people: str) -> None:
    for who in people:
        await pay(who)


def next_process() -> Any:
    return mock.patch("interlok_ha._calls._PROCESS", "next")


class Replay(unittest.TestCase):
    def setUp(self) -> None:
        self.steps: dict[str, Any] = {}
        self.stopping, self.parked = threading.Event(), asyncio.Event()

    async def post(self, route: str, report: dict[str, Any], _: object) -> dict[str, Any]:
        if report.get("signals"):
            self.parked.set()
            return {"proceed": False, "parked": True}
        if report["op"] == "begin":
            self.begun.append(report["step"])
        else:
            self.steps[report["step"]] = report | {"state": "done"}
        return {"proceed": True, "key": report["step"]}

    def play(self, fn: Any, *args: object, **task: object) -> str:
        """Run an attempt, and return why it gives the run up, or else its last op."""
        self.begun: list[str] = []
        attempt = Attempt({"attempt": "a", "steps": dict(self.steps), **task}, self.stopping)

        async def call() -> None:
            attempt.bind()
            with contextlib.suppress(Suspended):
                await fn(*args)

        async def watch() -> None:
            done, stuck = await asyncio.wait([asyncio.create_task(call())], timeout=10)
            self.assertFalse(stuck)
            done.pop().result()

        with mock.patch("interlok_ha._socket.post_async", self.post):
            asyncio.run(watch())
        report = attempt.last_report(attempt.close({"op": "complete"}))
        return str(report.get("error", report["op"]))

    def test_a_new_step_may_have_the_lock_that_a_replay_needs(self) -> None:
        lock = asyncio.Lock()

        async def one(who: str) -> None:
            async with lock:
                await pay(who)

        self.play(ha.each_async, pay, "ab")
        del self.steps["pay#1.1.1"]
        self.assertEqual(("complete", ["pay#1.1.1"]), (self.play(ha.each_async, one, "ab"), self.begun))

    def test_a_branch_skips_no_step_of_its_own_or_of_its_parent(self) -> None:
        for slot in "old#1.1.1", "old#1.1.1.1.1", "old#1", "old#2.1.1":
            self.steps = {}
            self.play(ha.each_async, pay, "ab")
            self.steps[slot] = self.steps.pop("pay#1.1.1")
            self.assertIn(f"does not call the step {slot},", self.play(ha.each_async, pay, "ab"))

    def test_the_end_of_an_attempt_wakes_the_branch_that_has_a_lock(self) -> None:
        lock = asyncio.Lock()

        async def wait() -> None:
            async with lock:
                await ha.receive_async("never")

        async def stop() -> None:
            await self.parked.wait()
            self.stopping.set()
            await pay("a")

        self.assertEqual("suspend", self.play(ha.parallel_async, wait, wait, stop))

    def test_only_a_poll_is_refused_for_its_timeout(self) -> None:
        async def naps(seconds: float, answer: object) -> None:
            for _ in range(4):
                await ha.step(asyncio.sleep)(0, answer)
                await ha.sleep_async(seconds)

        self.assertRegex(self.play(asyncio.wait_for, naps(25, False), 60), "would outlast.*accepts the sleep$")
        for seconds, answer, accepted in (25, False, True), (25, None, False), (90, False, False):
            with self.assertLogs("interlok_ha"):
                end = self.play(asyncio.wait_for, naps(seconds, answer), 60, steps={}, anySleep=accepted)
            self.assertEqual("complete", end)

    def test_arguments_may_vary_after_a_gather(self) -> None:
        async def gathers(people: str) -> None:
            await asyncio.gather(pay(1), pay(2))
            await pay_all(people)

        self.play(gathers, "a")
        with self.assertLogs("interlok_ha"):
            self.assertEqual("complete", self.play(gathers, "ba"))

    def test_closures_keep_their_order_and_their_values_may_differ(self) -> None:
        def job(who: str, at: int) -> Any:
            return lambda: pay((who, at))

        for at, (names, says) in enumerate([("ab", "complete"), ("bc", "complete"), ("ba", "another order")]):
            self.assertIn(says, self.play(ha.parallel_async, *(job(n, at) for n in names)))

    def test_arguments_that_vary_within_a_process_replay_in_the_next_one_too(self) -> None:
        self.play(pay_all, "a")
        with next_process():
            self.assertIn("has the arguments that", self.play(pay_all, "ba"))
        with self.assertLogs("interlok_ha"):
            self.assertEqual("complete", self.play(pay_all, "ba"))
        with next_process():
            self.assertEqual("complete", self.play(pay_all, "bba"))

    def test_parallel_calls_must_keep_their_order_within_a_process(self) -> None:
        self.play(lambda: asyncio.create_task(pay_all("a")))
        self.assertIn("has the arguments that", self.play(lambda: asyncio.create_task(pay_all("ba"))))

    def test_an_item_is_not_repeated_unless_a_retry_accepts_that(self) -> None:
        async def stamped(people: str, at: int) -> None:
            for who in people:
                await ha.step(asyncio.sleep)(-at, who)

        self.play(stamped, "a", 1, input=["a", "b"])
        with next_process():
            self.assertEqual("complete", self.play(stamped, "b", 2, input=["a", "b"]))
            self.assertRegex(self.play(stamped, "ba", 3, input=["a", "b"]), "accepts replay by position$")
            self.assertEqual([], self.begun)
            self.assertEqual("complete", self.play(stamped, "ba", 4, input=["a", "b"], byPosition=True))

    def test_parallel_keeps_its_functions(self) -> None:
        for names, says in ("ab", "complete"), ("ab", "complete"), ("cab", "has 3"), ("ba", "another order"):
            self.assertIn(says, self.play(ha.parallel_async, *(functools.partial(pay, n) for n in names)))

    def test_a_retry_repeats_a_step_whose_result_is_lost_and_needed(self) -> None:
        async def fetch() -> object:
            return page

        async def agent(step: Any) -> None:
            await step()
            await pay("a")

        page: object = "x" * 300_000
        self.assertIn("; the step has taken effect", self.play(agent, ha.step(fetch)))
        page = "x"
        self.assertIn("; the step has taken effect", self.play(agent, ha.step(fetch)))
        self.steps["fetch#1"]["repeat"] = True
        fetch.__annotations__["return"] = None
        self.assertEqual(("complete", ["pay#1"]), (self.play(agent, ha.step(fetch)), self.begun))
        fetch.__annotations__["return"] = str
        self.assertEqual(("complete", ["fetch#1"]), (self.play(agent, ha.step(fetch)), self.begun))

    @mock.patch("interlok_ha._step.REPLAY_WAIT", 0)
    def test_a_release_stops_parallel_parts_only_if_it_may_have_replaced_a_step(self) -> None:
        async def parts(**people: str) -> None:
            for name, who in people.items():
                await ha.step(pay.__wrapped__, name=name)(who)

        def release(code: str = "earlier", **people: str) -> str:
            return self.play(lambda: asyncio.create_task(parts(**people)), code=code)

        release(second="b")
        self.assertRegex(release(renamed="b"), "^the code has changed.*accepts the present code$")
        self.assertEqual("complete", release(first="a", second="b"))
        self.assertEqual("complete", release("*", renamed="b"))


class Timeout(unittest.TestCase):
    def test_a_late_plain_step_does_not_go_on(self) -> None:
        answered, booked, before = threading.Event(), threading.Event(), set(threading.enumerate())
        with self.assertRaises(TimeoutError):
            call_within(50, lambda: answered.wait() and booked.set(), "1 of trips", "book#1")
        answered.set()
        for thread in set(threading.enumerate()) - before:
            thread.join()
        self.assertFalse(booked.is_set())
