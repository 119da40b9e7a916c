"""Whole attempts of a workflow. A dictionary stands in for the journal of the instance."""

import asyncio
import contextvars
import inspect
import json
import runpy
import tempfile
import threading
import unittest
import uuid
from dataclasses import dataclass, field, make_dataclass
from datetime import date, timedelta
from decimal import Decimal
from http import HTTPStatus
from typing import Any
from unittest import mock

import interlok_ha as ha
from interlok_ha._attempt import Attempt
from interlok_ha._deadline import holds_back
from interlok_ha._signal import Signal
from interlok_ha._workflow import Workflow, defined


class Runs(unittest.TestCase):
    def setUp(self) -> None:
        self.steps: dict[str, Any] = {}
        self.signals: dict[str, Any] = {}
        self.reports: list[Any] = []

    def post(self, route: str, report: dict[str, Any], *_: object) -> dict[str, Any]:
        self.reports.append(report)
        if report.get("op") == "complete" and "step" in report:
            self.steps[report["step"]] = report | {"state": "done"}
        if "signals" in report:
            signal = report["signals"][0]
            outcome = {"state": "done", "signal": signal, "result": self.signals.get(signal, "1.5")}
            return {"proceed": True, "outcome": outcome | ({} if "paid" in signal else {"form": "objects"})}
        if report.get("op") == "fail":
            return {"proceed": True, "outcome": {}}
        return {"proceed": True, "key": "w/1/key", "id": "w/1/key"}

    def play(self, fn: Any, given: object = None, code: str = "", **more: object) -> Any:
        """Run an attempt, and return its last report."""
        self.reports = []
        task = {"attempt": "a", "id": "1", "workflow": "w", "input": given, "code": code, **more}
        attempt = Attempt(task | {"steps": dict(self.steps)}, threading.Event(), "present")
        workflow = Workflow(fn, {"name": "w", "cron": ""})
        with mock.patch.multiple("interlok_ha._socket", post=self.post, post_async=mock.AsyncMock(wraps=self.post)):
            if inspect.iscoroutinefunction(fn):
                asyncio.run(workflow._run_async(attempt))
            else:
                contextvars.copy_context().run(workflow._run, attempt)
        return self.reports[-1]

    def test_inputs_signals_and_children_have_their_types(self) -> None:
        def fee(day: date) -> Decimal: ...

        def bill(day: date) -> tuple[int, Decimal]:
            paid = ha.receive(Signal("paid", Decimal), timeout=timedelta(minutes=1))
            return day.month, paid + Workflow(fee, {"name": "fee"}).call(day)

        self.assertEqual([3, "3.0"], self.play(bill, "2026-03-01", form="given")["result"])
        self.assertEqual(60_000, self.reports[0]["ms"])

    def test_values_of_release_0_2_0_are_read_and_written_as_plain_json(self) -> None:
        @ha.step
        def people() -> set[str]:
            return ["b", "a"]

        def pay(day: date) -> tuple[str, ...]:
            return [day[:4], *people()[:1]]

        for _ in range(2):
            self.assertEqual({"attempt": "a", "op": "complete", "result": ["2026", "b"]}, self.play(pay, "2026-03-01"))
        self.assertEqual(["b", "a"], self.steps["people#1"]["result"])
        self.assertEqual({"input": "today"}, Workflow(pay, {"name": "w"})._values.dump_input(["today"], {}))

    def test_values_from_outside_are_validated_once_and_a_wrong_signal_is_skipped(self) -> None:
        made = []

        @dataclass
        class Order:
            item: str
            id: uuid.UUID = field(default_factory=uuid.uuid4)

            def __post_init__(self) -> None:
                made.append(str(self.id))

        def plain(order: Order) -> list[uuid.UUID]:
            return [order.id, ha.receive(Signal("paid", Order)).id]

        async def awaiting(order: Order) -> list[uuid.UUID]:
            return [order.id, (await ha.receive_async(Signal("paid", Order))).id]

        self.signals = {"paid#1": {"name": "b"}, "paid#2": {"item": "b"}}
        for fn in plain, awaiting:
            self.steps, made = {}, []
            with self.assertLogs("interlok_ha") as logs:
                for _ in range(2):
                    self.assertEqual(made, self.play(fn, {"item": "a"}, form="given")["result"])
            self.assertEqual(1, len(logs.output))
        self.steps = {}  # a release has added the field
        with self.assertLogs("interlok_ha"):
            self.assertIn("default_factory", self.play(plain, {"item": "a"}, form="objects")["error"])

    def test_a_retry_accepts_items_with_other_fields(self) -> None:
        def ship(_: object) -> list[str]:
            return ha.each(lambda line: line.sku, lines)

        lines = [make_dataclass("Line", ["sku", "note"])(sku, "x") for sku in "ab"]
        self.play(ship)
        lines = [make_dataclass("Line", ["sku"])(sku) for sku in "ab"]
        with self.assertLogs("interlok_ha"):
            self.assertRegex(self.play(ship)["error"], "retry the run, which accepts replay by position$")
        self.assertEqual(["a", "b"], self.play(ship, byPosition=True)["result"])

    def test_an_item_keeps_its_branch_when_python_learns_its_characters(self) -> None:
        def greet(_: object) -> list[str]:
            return ha.each(lambda text: text, texts)

        texts = ["\N{GRINNING FACE} \N{SHAKING FACE}", "a"]
        self.play(greet)
        self.steps["(items)#1"]["result"] = ["5dee297b74fcc62d", "b2ffbd5b2bd4ecf4"]  # Python 3.11 has stored these.
        self.assertEqual(texts, self.play(greet).get("result"))

        texts[0] = "\N{GRINNING FACE} \N{MELTING FACE}"
        with self.assertLogs("interlok_ha"):
            self.assertIn("1 are among the 2", self.play(greet)["error"])

    def test_a_retry_accepts_an_enum_that_python_has_renamed(self) -> None:
        def count(_: object) -> list[int]:
            return ha.each(int, [HTTPStatus(413)])

        self.play(count)
        self.steps["(items)#1"]["result"] = ["03b1a7b9dec5c26a"]  # Python 3.11 has stored this.
        with self.assertLogs("interlok_ha"):
            self.assertRegex(self.play(count)["error"], "retry the run, which accepts replay by position$")
        self.assertEqual([413], self.play(count, byPosition=True)["result"])

    def test_annotations_may_name_what_is_defined_later_or_never(self) -> None:
        def by_sku(line: Line, context: Unknown = None) -> str:  # noqa: F821
            return line.sku

        @ha.step
        def pick() -> list[Line]:
            return [Line("a", Price(Decimal(2)))]

        def pack(line: Line, context: Unknown = None) -> str:  # noqa: F821
            return line.sku

        with mock.patch.dict(defined, clear=True):
            ha.workflow(order_by=by_sku)(pack)

        @dataclass
        class Line:
            sku: str
            price: Price

        @dataclass
        class Price:
            amount: Decimal

        for _ in range(2):
            self.assertEqual("Decimal('2')", self.play(lambda _: repr(pick()[0].price.amount)).get("result"))
        self.assertEqual([{"sku": "a", "price": {"amount": "2"}}], self.steps["pick#1"]["result"])

    def test_a_step_whose_result_cannot_be_stored_is_not_repeated(self) -> None:
        effects = []

        def charge() -> Any:
            return effects.append(1) or object()

        for _ in range(2):
            with self.assertLogs("interlok_ha"):
                self.assertIn("with -> None", self.play(lambda _: ha.step(charge)())["error"])
        charge.__annotations__["return"] = None
        self.assertEqual(("complete", [1]), (self.play(lambda _: ha.step(charge)())["op"], effects))

    def test_an_error_names_the_line_of_the_user(self) -> None:
        with self.assertLogs("interlok_ha") as logs:
            self.assertIn(f"({__file__}:", self.play(lambda _: json.loads(""))["error"])
        self.assertRegex(logs.output[0], r"(?s)run 1 of w.*Traceback.*decoder.py")

    def test_only_another_import_may_define_a_workflow_again(self) -> None:
        with mock.patch.dict(defined), tempfile.NamedTemporaryFile("w", suffix=".py") as file:
            print("import interlok_ha\n@interlok_ha.workflow\ndef twice(): ...", file=file, flush=True)
            for name in "__main__", "__mp_main__", "shop":
                last = runpy.run_path(file.name, run_name=name)["twice"]
            self.assertIs(last, defined["twice"])
            self.assertRaisesRegex(ValueError, "defined twice", ha.workflow(name="twice"), lambda: None)
            print("@interlok_ha.workflow\ndef twice(): ...", file=file, flush=True)
            self.assertRaisesRegex(ValueError, "defined twice", runpy.run_path, file.name)

    @mock.patch("interlok_ha._step.REPLAY_WAIT", 0)
    def test_a_lock_gives_no_run_of_release_0_2_0_up(self) -> None:
        async def pages(_: None) -> None:
            lock = asyncio.Lock()

            async def part(*names: str) -> None:
                async with lock:
                    for name in names:
                        await ha.step(asyncio.sleep, name=name)(0)

            await asyncio.gather(part("new"), part("a", "b"))

        self.steps = {slot: {"state": "done"} for slot in ("a#1", "b#1", "renamed#1")}
        with self.assertLogs("interlok_ha"), mock.patch("interlok_ha._inferred.REPLAY_WAIT", 0):
            self.assertEqual("give-up", self.play(pages)["op"])
        del self.steps["renamed#1"]
        self.play(pages)
        self.assertEqual([{"attempt": "a", "op": "suspend", "code": "present"}], self.reports)
        self.assertEqual("complete", self.play(pages, code="present")["op"])

    def test_a_compensation_waits_for_a_blocked_try(self) -> None:
        answered = threading.Event()
        self.addCleanup(answered.set)

        def answer_when_awaited(run: str) -> bool:
            if held := holds_back(run):
                answered.set()
            return held

        def trip(_: None) -> object:
            with self.assertRaisesRegex(ha.Permanent, "may still take effect"):
                ha.step(answered.wait, timeout=0.2, exhausted="raise")()
            return ha.step(answered.is_set, compensation=True)()

        with self.assertLogs("interlok_ha") as logs, mock.patch("interlok_ha._step.holds_back", answer_when_awaited):
            self.assertIs(True, self.play(trip)["result"])
        self.assertIn("wait#1 of the run 1 of w has returned", logs.output[-1])
