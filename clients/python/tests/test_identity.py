"""A stored result goes to no other call."""

import dataclasses
import pathlib
import subprocess
import sys
import tempfile
import types
import unittest

from interlok_ha._calls import Calls
from interlok_ha._identity import digest, digest_call, digest_function, register

ENDING_SCRIPT = """
import atexit
from interlok_ha._calls import Calls
from interlok_ha._identity import register

def ship(): pass
def mail(): pass

calls = Calls({"steps": {"ship#1": {"function": register(ship)}}})
atexit.register(lambda: print([bool(calls.check("ship#1", {"function": register(fn)})) for fn in (ship, mail)]))
"""


@dataclasses.dataclass
class Person:
    name: str


def replay(recorded: str, called: str) -> str:
    """Return the positions of calls, or ! for a stop. Each letter stands for arguments, and a dash for no record."""
    calls = Calls({"steps": {f"pay#{n}": {"digest": old} for n, old in enumerate(recorded, 1) if old != "-"}})
    places = [calls.place("pay#", {"digest": new}) for new in called]
    return "".join("!" if repeats else slot[-1] for slot, repeats in places)


class Identity(unittest.TestCase):
    def test_a_call_finds_its_result_and_is_not_repeated(self) -> None:
        for recorded, called, want in ("ab", "bac", "213"), ("a", "ba", "1!"), ("abc", "cdez", "3124"):
            self.assertEqual(want, replay(recorded, called))
        self.assertIn("!", replay("axbxcx", "cxdxexaxbx"))

    def test_equal_or_merely_different_arguments_replay(self) -> None:
        for recorded, called in ("aa", "aaa"), ("a", "aaa"), ("ab", "xyz"), ("ab", "aab"):
            self.assertEqual("123", replay(recorded, called))

    def test_another_function_counts_only_while_it_is_defined(self) -> None:
        call = {"function": "sms:send", "digest": "a"}
        self.assertIn("sms:send", Calls({"steps": {"send#1": {"function": register(replay)}}}).check("send#1", call))
        self.assertEqual("", Calls({"steps": {"send#1": {"function": "moved:send"}}}).check("send#1", call))

    def test_a_function_stays_the_same_after_its_script_has_ended(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            script = pathlib.Path(folder, "shop.py")
            script.write_text(ENDING_SCRIPT)
            self.assertEqual("[False, True]\n", subprocess.check_output([sys.executable, script], text=True))

    def test_the_fields_of_an_object_count_unless_it_is_self(self) -> None:
        self.assertEqual(*(digest_call((types.SimpleNamespace(requests=n),), {}, method=True) for n in (1, 2)))
        self.assertNotEqual(*(digest_call((types.SimpleNamespace(name=n),), {}) for n in "ab"))

    def test_a_new_field_with_a_default_does_not_count(self) -> None:
        later = dataclasses.make_dataclass("Person", ["name", ("gift", bool, False)])
        self.assertEqual(digest(Person("x")), digest(later("x")))
        self.assertNotEqual(digest(Person("x")), digest(later("x", True)))

    def test_a_digest_depends_only_on_data(self) -> None:
        self.assertEqual(digest({"a": object(), "b": Person("x")}), digest({"b": Person("x"), "a": object()}))
        self.assertNotEqual(digest(Person("x")), digest(Person("y")))

    def test_a_frozendict_counts_as_a_dict(self) -> None:
        self.assertEqual(digest({"a": 1}), digest(frozendict(a=1)))

    def test_functions_have_the_digests_that_python_3_11_has_stored(self) -> None:
        for source, want in [
            ("lambda: ship()", "b68726d39a89a097"),
            ("lambda: ship('a', 1)", "efa534f2698b37fb"),
            ("lambda: ship('a', 2)", "a8b27492822ca32a"),
            ("lambda: ship(None, True, 1, -1, '', 1)", "cacbd1e79c37ee5d"),
            ("lambda: ship(300, to=('b', 'c'))", "beb5d3e32018948d"),
        ]:
            with self.subTest(source):
                self.assertEqual(want, digest_function(eval(source, {"__name__": "shop"})))

    def test_a_class_has_the_digest_that_python_3_11_has_stored(self) -> None:
        for blank_lines in 0, 1:
            module = types.ModuleType("shop")
            exec("\n" * blank_lines + "class Order: item: str", vars(module))
            self.assertEqual("9cb5aabe5f475083", digest(dataclasses.dataclass(module.Order)))
