"""A stored result goes to no other call."""

import dataclasses
import unittest

from interlok_ha._identity import Calls, digest, register


@dataclasses.dataclass
class Person:
    name: str


def replay(recorded: str, called: str) -> str:
    """Return the first objection to calls of one step. Each letter stands for arguments, and a dash for no record."""
    calls = Calls()
    for n, (old, new) in enumerate(zip(recorded, called, strict=True), 1):
        outcome = {} if old == "-" else {"function": "f", "digest": old}
        if wrong := calls.check(f"pay#{n}", {"function": "f", "digest": new}, outcome):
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
        self.assertIn("sms:send", Calls().check("send#1", call, {"function": register(replay), "digest": "a"}))
        self.assertEqual("", Calls().check("send#1", call, {"function": "moved:send", "digest": "a"}))

    def test_a_digest_depends_only_on_data(self) -> None:
        self.assertEqual(digest({"a": object(), "b": Person("x")}), digest({"b": Person("x"), "a": object()}))
        self.assertNotEqual(digest(Person("x")), digest(Person("y")))
