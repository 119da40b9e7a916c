"""The names of a script's classes and functions stay the same after its end."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

SCRIPT = """
import atexit, sys

class Paid: pass
def ship(): pass
def branch(step): return lambda: step()

def show():
    from interlok_ha._identity import digest_function, fingerprint, register
    from interlok_ha._tags import find, tag_of

    print(tag_of(Paid), register(ship), find("shop:Paid") is Paid, find("__main__.:Paid") is Paid, end=" ")
    print(digest_function(ship), digest_function(branch(ship)), fingerprint())

if "late" in sys.argv:
    import concurrent.futures.thread  # Python refuses this import during its exit.
else:
    show()
atexit.register(show)
"""


class EndedScript(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.script = pathlib.Path(folder.name, "shop.py")
        self.script.write_text(SCRIPT)

    def python(self, *args: str) -> list[str]:
        return subprocess.check_output([sys.executable, *args], input=SCRIPT, text=True).splitlines()

    def test_names_and_digests_stay(self) -> None:
        before, after = self.python(str(self.script))
        self.assertEqual(["__main__.shop:Paid", "shop:ship", "True", "True"], before.split()[:4])
        self.assertEqual(before, after)
        self.assertEqual([before], self.python(str(self.script), "late"))

    def test_they_stay_for_a_script_from_standard_input(self) -> None:
        before, after = self.python("-")
        self.assertEqual(before, after)

    def test_a_module_reads_the_tag_that_lacks_its_name(self) -> None:
        lines = self.python("-c", f"import sys; sys.path.append({str(self.script.parent)!r}); import shop")
        self.assertEqual(["shop:Paid", "shop:ship", "True", "True"], lines[0].split()[:4])
