"""A refund after parallel steps. The instance is replaced, so that the tests decide the order of events."""

import asyncio
import contextvars
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import interlok_ha
from interlok_ha._attempt import Attempt
from interlok_ha._errors import Suspended
from interlok_ha._failure import failure
from interlok_ha._step import _Call

SOLD_OUT = {"reserve#1": {"state": "failed", "error": "sold out"}}
REFUND = ["begin refund#1", "complete refund#1"]


class Recorded(Attempt):
    def __init__(self, task: dict[str, Any]) -> None:
        super().__init__(task, threading.Event())
        self.reports: list[str] = []
        self.bind()

    def send(self, report: dict[str, Any]) -> dict[str, Any]:
        self.reports.append(f"{report['op']} {report['step']}")
        return {"proceed": True, "key": report["step"]}

    async def send_async(self, report: dict[str, Any]) -> dict[str, Any]:
        return self.send(report)


async def task_group(*parts: Any) -> None:
    async with asyncio.TaskGroup() as group:
        for part in parts:
            group.create_task(part)


async def order(parallel: Callable[..., Any], task: dict[str, Any], plain: bool = False) -> list[str]:
    """Run one attempt, in which pack is in progress when reserve fails, and return its reports."""
    attempt, packing = Recorded(task), asyncio.Event()

    @interlok_ha.step
    async def pack() -> None:
        packing.set()
        await asyncio.sleep(0.1)  # gives the refund time to overtake

    @interlok_ha.step
    async def reserve() -> None:
        await packing.wait()
        raise interlok_ha.Permanent("sold out")

    async def nothing() -> None:
        pass

    async def deliver() -> None:
        await pack()
        await interlok_ha.step(nothing, name="ship")()

    async def reserve_and_clean_up() -> None:
        try:
            await reserve()
        finally:
            await asyncio.sleep(0.05)

    try:
        await parallel(reserve_and_clean_up(), deliver())
    except Exception:
        if plain:
            interlok_ha.step(lambda: None, name="refund")()
        else:
            await interlok_ha.step(nothing, name="refund")()
    return attempt.reports


class TaskGroupTest(unittest.TestCase):
    def test_refund_waits_for_a_step_in_progress(self) -> None:
        self.assertEqual(asyncio.run(order(task_group, {}))[-3:], ["complete pack#1", *REFUND])

    def test_cancelled_step_does_not_run_once_the_refund_has_begun(self) -> None:
        self.assertEqual(asyncio.run(order(task_group, {"steps": SOLD_OUT, "begun": "refund#1"})), REFUND)


class FailureTest(unittest.TestCase):
    def test_error_names_the_line_of_the_program(self) -> None:
        try:
            interlok_ha.key()
        except interlok_ha.Error as e:
            self.assertIn(__file__, failure(e, {})["error"])

    def test_exception_without_a_text_is_reported(self) -> None:
        class Status(Exception):
            def __str__(self) -> Any:
                return 404

        try:
            raise Status
        except Status as e:
            self.assertIn("Status", failure(e, {})["error"])


class GatherTest(unittest.TestCase):
    def test_step_after_a_handled_error_does_not_wait_for_the_background(self) -> None:
        async def run() -> list[str]:
            attempt, invoiced = Recorded({"steps": SOLD_OUT}), asyncio.Event()
            payment = asyncio.create_task(interlok_ha.step(invoiced.wait, name="payment")())
            await asyncio.gather(interlok_ha.step(invoiced.wait, name="reserve")(), return_exceptions=True)
            interlok_ha.step(invoiced.set, name="invoice")()
            await payment
            return attempt.reports

        self.assertEqual(asyncio.run(run())[-1], "complete payment#1")
        try:
            asyncio.get_running_loop()
        except RuntimeError:  # the workflow sees this exception too, but is not handling it
            self.assertEqual(asyncio.run(run())[-1], "complete payment#1")

    def test_refund_resumes_although_completed_parts_were_left_out(self) -> None:
        task = {"steps": {**SOLD_OUT, "label#1": {"state": "done"}}, "begun": "refund#1"}
        self.assertEqual(asyncio.run(order(asyncio.gather, task))[-2:], REFUND)

    def test_refund_waits_for_the_parts_that_go_on(self) -> None:
        for task in {}, {"steps": SOLD_OUT}:
            self.assertEqual(asyncio.run(order(asyncio.gather, task))[-3:], ["complete ship#1", *REFUND])

    def test_long_wait_is_logged_once(self) -> None:
        with mock.patch("interlok_ha._inferred.WARN_AFTER", 0), self.assertLogs("interlok_ha") as logs:
            asyncio.run(order(asyncio.gather, {}))
        self.assertEqual(sum("waits until" in line for line in logs.output), 1)

    def test_plain_refund_is_refused_while_parts_go_on(self) -> None:
        with self.assertRaises(Suspended):
            asyncio.run(order(asyncio.gather, {}, plain=True))


class PoolTest(unittest.TestCase):
    def test_threads_that_call_one_step_in_the_same_moment_are_refused(self) -> None:
        attempt = contextvars.copy_context().run(Recorded, {})
        with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as other:
            one.submit(_Call, attempt, "send", {}, plain=True).result()
            with self.assertRaises(Suspended):
                other.submit(_Call, attempt, "send", {}, plain=True).result()

    def test_refund_waits_for_the_threads_that_go_on(self) -> None:
        self.assertEqual(contextvars.copy_context().run(self.order)[-3:], ["complete ship#1", *REFUND])

    def order(self) -> list[str]:
        attempt, shipping = Recorded({}), threading.Event()

        @interlok_ha.step
        def ship() -> None:
            shipping.set()
            time.sleep(0.1)  # gives the refund time to overtake

        @interlok_ha.step
        def reserve() -> None:
            shipping.wait()
            raise interlok_ha.Permanent("sold out")

        with ThreadPoolExecutor() as pool:
            parts = [pool.submit(contextvars.copy_context().run, part) for part in (reserve, ship)]
            try:
                parts[0].result()
            except interlok_ha.Permanent:
                interlok_ha.step(lambda: None, name="refund")()
        return attempt.reports
