"""A stored result goes to no other call."""

import dataclasses
import types
import unittest

from interlok_ha._calls import Calls
from interlok_ha._identity import digest, digest_call, register


@dataclasses.dataclass
class Person:
    name: str


def replay(recorded: str, called: str) -> str:
    """Return the first objection to calls of one step. Each letter stands for arguments, and a dash for no record."""
    calls = Calls({"steps": {f"pay#{n}": {"digest": old} for n, old in enumerate(recorded, 1) if old != "-"}})
    for n, new in enumerate(called, 1):
        if wrong := calls.check(f"pay#{n}", {"function": "f", "digest": new}):
            return wrong
    return ""


class Identity(unittest.TestCase):
    def test_another_order_stops_the_run(self) -> None:
        for recorded, called in ("ab", "ba"), ("a-", "ba"), ("-a", "ab"):
            self.assertIn("with the arguments that", replay(recorded, called))

    def test_equal_or_merely_different_arguments_replay(self) -> None:
        for recorded, called in ("aa-", "aaa"), ("-a", "aa"), ("ab-", "xyz"):
            self.assertEqual("", replay(recorded, called))

    def test_another_function_counts_only_while_it_is_defined(self) -> None:
        call = {"function": "sms:send", "digest": "a"}
        self.assertIn("sms:send", Calls({"steps": {"send#1": {"function": register(replay)}}}).check("send#1", call))
        self.assertEqual("", Calls({"steps": {"send#1": {"function": "moved:send"}}}).check("send#1", call))

    def test_the_state_of_a_client_does_not_count(self) -> None:
        self.assertEqual(*(digest_call((types.SimpleNamespace(requests=n),), {}) for n in (1, 2)))
        self.assertNotEqual(*(digest_call((types.SimpleNamespace(id=n),), {}) for n in (1, 2)))

    def test_a_new_field_with_a_default_does_not_count(self) -> None:
        later = dataclasses.make_dataclass("Person", ["name", ("gift", bool, False)])
        self.assertEqual(digest(Person("x")), digest(later("x")))
        self.assertNotEqual(digest(Person("x")), digest(later("x", True)))

    def test_a_digest_depends_only_on_data(self) -> None:
        self.assertEqual(digest({"a": object(), "b": Person("x")}), digest({"b": Person("x"), "a": object()}))
        self.assertNotEqual(digest(Person("x")), digest(Person("y")))
