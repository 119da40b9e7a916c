"""A value that does not fit its type is refused, and one that never did comes back as it was."""

import enum
import importlib.util
import sys
import threading
import types
import unittest
from contextvars import copy_context
from dataclasses import field, make_dataclass
from decimal import Decimal
from ipaddress import IPv4Address
from typing import Annotated, Any, Literal
from unittest import mock

import interlok_ha as ha
from interlok_ha._attempt import Attempt
from interlok_ha._failure import failure
from interlok_ha._signal import dump_signal
from interlok_ha._values import GIVEN, TYPED, dump, load

MISFITS = [("2", int), ("a", list[str]), ([1], list[str]), (None, int), ("b", Literal["a"]), ({}, bool | None)]


def record(*fields: Any) -> Any:
    return make_dataclass("Record", fields)


def reread(value: object, kind: Any) -> Any:
    return load("it", dump("it", value, type(value)), kind)


class Misfits(unittest.TestCase):
    def test_a_field_with_another_type(self) -> None:
        for value, hint in [*MISFITS, (("a",), tuple[int])]:
            kind = record(("it", hint))
            self.assertRaisesRegex(ValueError, "field 'it' of Record", reread, record("it")(value), kind)
            self.assertEqual(kind(value), reread(kind(value), kind))
        self.assertEqual(1, reread(record(("it", int))(1), record(("it", float | None))).it)
        self.assertIsNone(load("it", {"it": None}, record(("it", int, None)), GIVEN).it)
        for value, hint in MISFITS:  # plain JSON may have any annotation as a parameter
            self.assertEqual(value, load("it", value, hint, GIVEN))

    def test_the_error_quotes_no_value(self) -> None:
        hints: list[Any] = [int, Decimal, IPv4Address, enum.Enum("Plain", "A"), enum.Enum("Named", {"A": (1,)})]
        kinds = [record(("it", hint)) for hint in hints]
        if importlib.util.find_spec("pydantic"):
            from pydantic import create_model

            kinds += [create_model("Model", it=(int, ...)), create_model("Model", missing=(int, ...))]
        for kind in kinds:
            with self.assertRaisesRegex(ValueError, "does not fit its type") as raised:
                load("it", {"it": "secret"}, kind, GIVEN)
            self.assertNotIn("secret", str(raised.exception))

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "needs pydantic")
    def test_the_messages_of_pydantic_quote_no_value(self) -> None:
        from pydantic import AfterValidator, ByteSize, Field, create_model

        def refuse(_: str) -> str:
            raise ValueError("it is blocked")

        card, cash = (create_model(name, kind=(Literal[name], ...)) for name in ("card", "cash"))
        cases: list[tuple[Any, Any, str]] = [
            (Annotated[card | cash, Field(discriminator="kind")], {"kind": "secret"}, "union_tag_invalid"),
            (ByteSize, "1 secret", "byte_size_unit"),
            (Annotated[str, Field(max_length=3)], "secret", "at most 3 characters"),
            (Annotated[str, AfterValidator(refuse)], "secret", "it is blocked"),
        ]
        for hint, value, reason in cases:
            with self.assertRaisesRegex(ValueError, f"paid: .*{reason}") as raised:
                load("it", {"paid": value}, create_model("Model", paid=(hint, ...)), GIVEN)
            self.assertNotIn("secret", str(raised.exception))

    def test_the_error_names_the_field_that_cannot_be_converted(self) -> None:
        kind, data = record(("net", Decimal), ("fee", Decimal)), {"net": "1", "fee": "x"}
        for form in GIVEN, TYPED:
            self.assertRaisesRegex(ValueError, "field 'fee' .* is no Decimal", load, "it", data, kind, form)

    def test_a_renamed_field(self) -> None:
        kind = record(("new", int, 0))
        self.assertRaisesRegex(ValueError, "'old'.*'new'", reread, record("old")(5), kind)
        self.assertEqual(kind(), load("it", {"old": 5}, kind, GIVEN))

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "needs pydantic")
    def test_a_renamed_field_of_a_model(self) -> None:
        from pydantic import AliasChoices, Field, create_model

        def model(**fields: Any) -> Any:
            return create_model("Model", note=(str | None, None), **fields)

        old = model(old=(int, 0))(old=5)
        for alias in "old", AliasChoices("new", "old"):
            self.assertEqual(5, reread(old, model(new=(int, Field(0, validation_alias=alias)))).new)
        self.assertRaises(ValueError, reread, old, model(new=(int | None, None)))
        self.assertIsNone(reread(old, model()).note)

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "needs pydantic")
    def test_fields_of_a_model_that_were_never_assigned(self) -> None:
        from pydantic import create_model

        cart = create_model("Cart", items=(list[str], []), note=(str | None, None))()
        cart.items.append("tea")
        self.assertRaisesRegex(ValueError, "'items'", reread, cart, create_model("Cart", lines=(list[str], [])))
        self.assertIsNone(reread(cart, create_model("Cart", note=(str | None, ...))).note)

    def test_an_empty_field_makes_way_for_another(self) -> None:
        self.assertFalse(reread(record("fax")(None), record(("gift", bool, False))).gift)
        self.assertRaises(ValueError, reread, record("active")(False), record(("enabled", bool, True)))

    def test_a_misfit_does_not_become_another_member_of_its_union(self) -> None:
        paid, declined = make_dataclass("Paid", ["id"]), make_dataclass("Declined", ["id", ("reason", str)])
        self.assertRaisesRegex(ValueError, "'reason'", load, "it", {"id": 1, "reason": None}, paid | declined, GIVEN)
        other = record("id", ("kind", Literal["other"]))
        self.assertEqual(paid(1), load("it", {"id": 1, "kind": "paid"}, paid | other, GIVEN))
        stored = dump("it", declined(1, "funds"), paid | declined)
        renamed = make_dataclass("Declined", ["id", "why"])
        self.assertRaisesRegex(ValueError, "'why'", load, "it", stored, paid | renamed)

    def test_a_constructor_may_convert_a_field(self) -> None:
        convert = {"__post_init__": lambda form: setattr(form, "cents", int(form.cents))}
        form = make_dataclass("Form", [("cents", int), ("ok", bool, True)], namespace=convert)
        self.assertEqual(form(5), load("it", {"cents": "5"}, form | record("other"), GIVEN))
        self.assertRaisesRegex(ValueError, "'ok'", load, "it", {"cents": "5", "ok": "no"}, form, GIVEN)

    def test_a_new_field_that_the_constructor_does_not_take(self) -> None:
        kind = record(("gross", int, field(init=False)))
        self.assertRaisesRegex(ValueError, "'gross'", reread, record()(), kind)
        self.assertFalse(hasattr(reread(kind(), kind), "gross"))

    def test_signals(self) -> None:
        kind, other = make_dataclass("Approval", [("ok", bool)]), record()
        records = [(None, kind), (other(), kind), ([other()], list[kind]), ({"ok": "no"}, kind), (other(), bool)]
        for value, hint in [*MISFITS, ("false", bool), ({"1"}, set[int]), (other(), Literal["a"]), *records]:
            self.assertRaises(ValueError, dump_signal, ha.Signal("s", hint), value)
        for value, hint in (None, kind | None), (type("Sub", (kind,), {})(True), kind), (1, float), ({1}, set[int]):
            self.assertEqual(value, load("it", dump_signal(ha.Signal("s", hint), value)["value"], hint))

    def test_a_script_becomes_a_module_and_back(self) -> None:
        def loaded_as(name: str) -> Any:
            kind = type("Order", (record(),), {"__module__": name})
            return mock.patch.dict(sys.modules, {name: types.SimpleNamespace(Order=kind, __file__="/srv/shop.py")})

        for first, second in ("__main__", "shop"), ("shop", "__main__"):
            with loaded_as(first):
                data = dump("it", sys.modules[first].Order(), Any)
            with loaded_as(second):
                self.assertIsInstance(load("it", data, Any), sys.modules[second].Order)

    def test_an_error_names_a_result_that_predates_its_annotation(self) -> None:
        kind = record("ok")

        @ha.step(name="fetch")
        def fetch() -> kind: ...

        def error() -> str:
            Attempt({"steps": {"fetch#1": {"state": "done", "result": {"ok": 1}}}}, threading.Event()).bind()
            with self.assertRaises(AttributeError) as caught:
                _ = fetch().ok
            return failure(caught.exception, {})["error"]

        with self.assertLogs("interlok_ha"):
            self.assertRegex(copy_context().run(error), "fetch#1.*predates")

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "needs pydantic")
    def test_a_model_that_rejects_its_stored_values_does_not_quote_them(self) -> None:
        from pydantic import BaseModel, Field

        class Payout(BaseModel):
            iban: str = Field(max_length=3)
            country: str = ""

            def model_post_init(self, _: object) -> None:
                self.country = self.iban[:2]

        with self.assertRaisesRegex(ValueError, "rejects the stored values.*at most 3") as raised:
            load("it", {"iban": "secret"}, Payout)
        self.assertNotIn("secret", str(raised.exception))

    @unittest.skipUnless(importlib.util.find_spec("sqlalchemy"), "needs SQLAlchemy")
    def test_a_failed_statement_is_reported_without_its_parameters(self) -> None:
        from sqlalchemy import create_engine, exc, text

        engine = create_engine("sqlite://")
        self.addCleanup(engine.dispose)
        with self.assertRaises(exc.OperationalError) as raised, engine.begin() as db:
            db.execute(text("INSERT INTO payouts VALUES (:iban)"), {"iban": "secret"})

        wrapped = ha.Permanent(f"cannot book: {raised.exception}")
        pending = exc.PendingRollbackError(f"Original exception was: {raised.exception}")  # as a session words it
        for error in raised.exception, wrapped, pending:
            with self.assertLogs("interlok_ha"):
                stored = failure(error, {})["error"]
            self.assertRegex(stored, "(?s)no such table.*INSERT INTO payouts")
            self.assertNotIn("secret", stored)
            self.assertIn("secret", str(error))
