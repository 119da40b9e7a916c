"""Tests the waits of a run whose code has changed."""

import asyncio
import contextlib
import unittest
from collections.abc import Callable

import interlok_ha as ha
from interlok_ha import testing

HOUR = 3600
Part = Callable[[], object]

effects: list[str] = []
release: list[Part] = []  # the code that is deployed


@ha.step
def note(what: str) -> None:
    effects.append(what)


@ha.workflow(backoff=HOUR)
def account() -> None:
    for part in list(release):
        part()


def step(what: str) -> Part:
    return lambda: note(what)


def wait(timeout: float, signals: str, *on_timeout: Part) -> Part:
    def part() -> None:
        try:
            ha.select(*signals.split(), timeout=timeout)
        except ha.Timeout:
            for then in on_timeout:
                then()

    return part


def bug() -> None:
    raise RuntimeError("a bug")


class UnchangedWaits(unittest.TestCase):
    def test_a_stored_timeout_replays_near_a_fixed_deadline(self) -> None:
        left = 3 * HOUR

        async def await_comment() -> None:
            async with asyncio.timeout(left):
                with contextlib.suppress(ha.Timeout):
                    await ha.receive_async("comment", timeout=HOUR)

        async def await_close() -> None:
            await ha.receive_async("close")

        @ha.workflow
        async def tender() -> str:
            await ha.parallel_async(await_comment, await_close)
            return "awarded"

        with testing.Instance() as instance:
            tender.start("t-1")
            instance.advance(left - 60)
            left = 60
            tender.send("t-1", "close", None, key="k")
            self.assertEqual(tender.wait("t-1"), "awarded")


class ChangedWaits(unittest.TestCase):
    def effects_after(self, before: list[Part], after: list[Part], seconds: float) -> list[str]:
        """Deploy other code a minute after the start of a run, and return the effects so many seconds later."""
        effects.clear()
        release[:] = before
        with testing.Instance() as instance:
            account.start("ann")
            instance.advance(60)
            release[:] = after
            instance.advance(seconds)
        return effects

    def test_an_added_wait_has_its_own_timeout(self) -> None:
        trial = wait(HOUR, "plan", step("charge"))
        added = [step("ask"), wait(5 * HOUR, "verified", step("close")), trial]
        self.assertEqual(self.effects_after([trial], added, 5.5 * HOUR), ["ask"])
        self.assertEqual(self.effects_after([trial], added, 6.5 * HOUR), ["ask", "close"])

    def test_other_changes_keep_the_deadline(self) -> None:
        for before, timeout, after in [("a", 9, "a"), ("a", 1, "b"), ("a b", 9, "c b"), ("a b c d e", 9, "f")]:
            with self.subTest(before=before, timeout=timeout, after=after):
                changed = wait(timeout * HOUR, after, step("close"))
                self.assertEqual(self.effects_after([wait(HOUR, before)], [changed], HOUR), ["close"])

    def test_a_stored_timeout_counts_only_if_a_step_has_followed(self) -> None:
        ask, remind, close = step("ask"), step("remind"), step("close")
        verify = wait(9 * HOUR, "verified", close)
        cases: list[tuple[list[Part], list[Part], list[str]]] = [
            ([bug], [wait(1, "plan", close)], ["close"]),
            ([bug], [ask, wait(1, "plan", close)], ["ask", "close"]),
            ([bug], [verify], []),
            ([bug], [ask, lambda: ha.sleep(60), verify], ["ask"]),
            ([remind, bug], [wait(9 * HOUR, "verified", remind, close)], ["remind", "close"]),
        ]
        for n, (on_timeout, after, want) in enumerate(cases):
            with self.subTest(n):
                self.assertEqual(self.effects_after([wait(1, "plan", *on_timeout)], after, 2 * HOUR), want)
