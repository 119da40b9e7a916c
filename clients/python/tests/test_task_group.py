"""A refund after a task group. The instance is replaced, so that the tests decide the order of events."""

import asyncio
import sys
import threading
import unittest
from typing import Any

import interlok_ha
from interlok_ha._attempt import Attempt, current


class Recorded(Attempt):
    def __init__(self, steps: dict[str, Any]) -> None:
        super().__init__({"steps": steps}, threading.Event())
        self.reports: list[str] = []

    async def send_async(self, report: dict[str, Any]) -> dict[str, Any]:
        self.reports.append(f"{report['op']} {report['step']}")
        return {"proceed": True, "key": report["step"]}


async def order(steps: dict[str, Any]) -> list[str]:
    """Run one attempt, in which ship is in progress when reserve fails, and return its reports."""
    current.set(attempt := Recorded(steps))
    shipping = asyncio.Event()

    @interlok_ha.step
    async def ship() -> None:
        shipping.set()
        for _ in range(100):  # gives the refund time to overtake
            await asyncio.sleep(0)

    @interlok_ha.step
    async def reserve() -> None:
        await shipping.wait()
        raise interlok_ha.Permanent("sold out")

    @interlok_ha.step
    async def refund() -> None:
        pass

    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(ship())
            group.create_task(reserve())
    except Exception:
        await refund()
    return attempt.reports


@unittest.skipIf(sys.version_info < (3, 11), "task groups need Python 3.11")
class TaskGroupTest(unittest.TestCase):
    def test_refund_waits_for_a_step_in_progress(self) -> None:
        self.assertEqual(asyncio.run(order({}))[-3:], ["complete ship#1", "begin refund#1", "complete refund#1"])

    def test_cancelled_step_does_not_run_in_the_next_attempt(self) -> None:
        reports = asyncio.run(order({"reserve#1": {"state": "failed", "error": "sold out"}}))
        self.assertEqual(reports, ["begin refund#1", "complete refund#1"])
