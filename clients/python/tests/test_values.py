"""Values come back as they were given."""

from __future__ import annotations

import enum
import importlib.util
import json
import math
import re
import socket
import unittest
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypedDict, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import interlok_ha as ha
from interlok_ha._signal import Signal, dump_signal
from interlok_ha._values import Values, dump, load, unstorable

T = TypeVar("T")
ONE, DAY = Decimal("1.50"), date(2026, 3, 1)


class State(str, enum.Enum):
    PAID = "paid"


class Rate(enum.Enum):
    LOW = ONE


@dataclass(frozen=True)
class Card:
    fee: Decimal
    backup: Card | None = None


class Gift(Card):
    pass


@dataclass
class Page(Generic[T]):
    items: list[T]


@dataclass
class Days(Page[date]):
    pass


@dataclass
class Gross:
    cents: int
    tax: InitVar[int] = 19
    note: str = field(init=False, default="")

    def __post_init__(self, tax: int) -> None:
        self.cents += tax


class Row(TypedDict):
    day: date


class Pair(NamedTuple):
    day: date
    state: State


class Conversion(unittest.TestCase):
    def returns(self, value: object, hint: Any) -> Any:
        data = dump("it", value, hint)
        self.assertEqual(repr(value), repr(load("it", data, hint)))
        return data

    def test_an_annotated_value_is_plain_json(self) -> None:
        for hint, value, data in [
            (Card, Card(ONE, Card(ONE)), {"fee": "1.50", "backup": {"fee": "1.50", "backup": None}}),
            (Page[date], Page([DAY]), {"items": ["2026-03-01"]}),
            (Days, Days([DAY]), {"items": ["2026-03-01"]}),
            (Gross, Gross(100), {"cents": 119, "note": ""}),
            (Row, {"day": DAY}, {"day": "2026-03-01"}),
            (Pair, Pair(DAY, State.PAID), ["2026-03-01", "paid"]),
            (Rate, Rate.LOW, "LOW"),
            (Literal[State.PAID], State.PAID, "paid"),
            (datetime, datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Rome")), "2026-01-01T00:00:00+01:00[Europe/Rome]"),
            (tuple[bytes, timedelta], (b"\xff", timedelta(minutes=1)), ["/w==", 60]),
            (Sequence[Annotated[NewType("File", Path), 1]], [Path("a")], ["a"]),
            (set[tuple[int, ...]], {(1, 2)}, [[1, 2]]),
            (dict[int, dict[State, Decimal]], {1: {State.PAID: ONE}}, {"1": {"paid": "1.50"}}),
            (Counter[date], Counter([DAY]), {"2026-03-01": 1}),
            (Days | None, Days([]), {"items": []}),
            (Decimal | str, "1", "1"),
        ]:
            with self.subTest(hint):
                self.assertEqual(data, self.returns(value, hint))

    def test_a_missing_wrong_or_ambiguous_annotation_changes_no_value(self) -> None:
        @dataclass
        class Local:
            day: date

        typed = [Gift(ONE), Local(DAY), ONE, {(1, State.PAID)}, {UUID(int=1): [DAY]}, Rate.LOW, math.inf, Path("a")]
        plain = [{"fee": "1"}, "2026-03-01", ["1"], None, {"$python": "decimal:Decimal", "value": "1"}, {"1": 1}]
        for hint in Any, int, Card, date, Card | Gift, str | Decimal, set[str], list[Decimal], dict[int, int], Pair:
            for value in typed + plain:
                with self.subTest(hint=hint, value=value):
                    self.returns(value, hint)

    def test_what_json_accepts_is_stored_as_in_release_0_2_0(self) -> None:
        value = {1: (State.PAID, 1.5), None: Counter("a"), State.PAID: True}
        for hint in Any, dict, str, int | str, socket.socket, "a remark":
            self.assertEqual(json.loads(json.dumps(value)), dump("it", value, hint))

    def test_a_release_may_change_a_class(self) -> None:
        self.assertEqual(Card(ONE), load("it", {"fee": 1.5}, Card))
        self.assertEqual(Card(ONE), load("it", dump("it", Card(ONE), Card) | {"removed": 1}, Card))
        self.assertEqual(Card(ONE), load("it", {"$python": "gone:Old", "value": {"fee": "1.5"}}, Card))
        self.assertRaisesRegex(ValueError, "it does not fit.*'fee'", load, "it", {}, Card)

    def test_a_defaultdict_keeps_its_default(self) -> None:
        hint = defaultdict[int, list[date]]
        back = load("it", dump("it", defaultdict(list, {1: [DAY]}), hint), hint)
        self.assertEqual(([DAY], []), (back[1], back[2]))

    def test_attributes_that_are_no_fields_come_back(self) -> None:
        @dataclass
        class Derived:
            storable: bool

            def __post_init__(self) -> None:
                self.extra = DAY if self.storable else len

        for value in Derived(True), Derived(False):
            self.assertEqual(value.extra, load("it", dump("it", value, Derived), Derived).extra)

    def test_a_tag_makes_only_data(self) -> None:
        self.assertRaises(ValueError, load, "it", {"$python": "io:StringIO", "value": ""}, Any)

    def test_each_argument_has_its_annotation(self) -> None:
        def fn(due: datetime, *fees: Decimal, hidden: Missing = 0, **days: date) -> None: ...  # noqa: F821

        data = {"args": ["2026-01-01T00:00:00Z", "1.5", "1.5"], "kwargs": {"hidden": "1", "first": "2026-03-01"}}
        given = [datetime(2026, 1, 1, tzinfo=UTC), ONE, ONE], {"hidden": "1", "first": DAY}
        self.assertEqual(given, Values(fn).load_input(data))

    def test_an_annotation_is_checked_at_the_definition(self) -> None:
        def good() -> Page[Card] | Row | Sequence[tuple[State, ...]] | None: ...
        def bad() -> Page[socket.socket]: ...

        with self.assertLogs("interlok_ha") as logs:
            for fn in good, bad, bad:
                ha.step(fn)
        (line,) = logs.output
        self.assertRegex(line, r"result of bad \(.*test_values.py:\d+\).*has a socket")
        self.assertRaises(TypeError, Signal, "paid", socket.socket)

    def test_a_signal_is_checked_when_it_is_sent(self) -> None:
        self.assertEqual({"fee": "1", "backup": None}, dump_signal(Signal("paid", Card), {"fee": 1})["value"])
        self.assertRaisesRegex(ValueError, "this str is no Decimal", dump_signal, Signal("paid", Card), {"fee": "x"})

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "needs pydantic")
    def test_models(self) -> None:
        import pydantic

        def model(hint: Any, **options: Any) -> Any:
            return pydantic.create_model("Model", it=(hint, pydantic.Field(**options)))

        aliased = model(Decimal, alias="It")
        self.assertEqual([{"It": "1.50"}], self.returns([aliased(It=ONE)], list[aliased]))
        patches = model(list[model(int | None, default=None)])
        stored = {"it": [{"$unset": ["it"]}, {"it": None}]}
        self.assertEqual(stored, self.returns(patches(it=[{}, {"it": None}]), patches))
        for hint, options, value in [
            (pydantic.HttpUrl, {"serialization_alias": "It"}, "http://localhost/"),
            (int, {"exclude": True, "default": 0}, 1),
            (Annotated[int, pydantic.AfterValidator(lambda n: n * 100)], {}, 1),
            (Any, {}, DAY),
            (tuple[pydantic.HttpUrl, dict[str, Any]], {}, ("http://localhost/", {"at": DAY})),
            (datetime, {}, datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Rome"))),
            (pydantic.RootModel[Any], {}, DAY),
            (pydantic.RootModel[list[date]], {}, [DAY]),
            (re.Pattern, {}, "a+"),
            (bytes, {}, b"\xff"),
        ]:
            kind = model(hint, **options)
            self.returns(kind(it=value), kind)
            self.returns(kind(it=value), Any)
        past = model(pydantic.FutureDate).model_construct(it=date(2000, 1, 1))
        for value in model(pydantic.SecretStr)(it=""), model(bool, default=True)(), past:
            back = load("it", dump("it", value, type(value)), type(value))
            self.assertEqual((value, value.model_fields_set), (back, back.model_fields_set))


class FrozenDict(unittest.TestCase):
    def test_it_is_stored_like_any_mapping(self) -> None:
        prices = frozendict({DAY: ONE})
        for value, hint, want in [
            (prices, frozendict[date, Decimal], prices),
            (prices, frozendict[date, Decimal] | None, prices),
            (prices, frozendict, prices),
            (prices, Mapping[date, Decimal], {DAY: ONE}),
            (frozendict(a=1), Any, {"a": 1}),
            ({"a": 1}, frozendict[str, int], frozendict(a=1)),
        ]:
            with self.subTest(hint):
                got = load("it", dump("it", value, hint), hint)
                self.assertEqual((type(got), got), (type(want), want))
        self.assertEqual(dump("it", prices, frozendict[date, Decimal]), {"2026-03-01": "1.50"})

    def test_it_keeps_its_hash_in_a_set(self) -> None:
        value = {frozendict(a=(1, 2)), frozendict({(1, 2): frozendict(b=DAY)})}
        for hint in Any, set[frozendict[Any, Any]], set[Mapping[Any, Any]]:
            with self.subTest(hint):
                self.assertEqual(load("it", dump("it", value, hint), hint), value)

    def test_its_annotation_causes_no_warning(self) -> None:
        self.assertEqual(unstorable(frozendict[str, int], []), "")
