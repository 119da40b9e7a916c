"""What the worker does with values that Python cannot read, and when its thread dies."""

import os
import subprocess
import sys
import unittest
from dataclasses import dataclass
from typing import Any
from unittest import mock

from interlok_ha import _socket, _values, _worker

MAX_DEPTH = 100  # This has the value of internal/workflow/flowapi/depth.go.


@dataclass
class Link:
    next: Link | None


class Unreadable(unittest.TestCase):
    def test_only_the_run_with_such_a_value_is_given_up(self) -> None:
        deep = b"[" * 100_000 + b"]" * 100_000
        run = b'{"type":"run","attempt":"%s","workflow":"w","id":"1","input":%s}'
        worker = mock.MagicMock(_tasks=[run % (b"deep", deep), run % (b"flat", b"1")])
        worker._reconnect.return_value = False
        with mock.patch.object(_socket, "post") as post, self.assertLogs("interlok_ha", "ERROR"):
            _worker.Worker._receive(worker)

        self.assertEqual([(c.args[1]["op"], c.args[1]["attempt"]) for c in post.mock_calls], [("give-up", "deep")])
        self.assertEqual([c.args[0]["attempt"] for c in worker._handle.mock_calls], ["flat"])

    def test_each_value_within_the_limit_is_readable(self) -> None:
        data: Any = None
        for _ in range(MAX_DEPTH):
            data = {"next": data}
        for hint in Any, Link:
            self.assertEqual(_values.dump("it", _values.load("it", data, hint), hint), data)


DYING = """
import interlok_ha
from interlok_ha._worker import Worker

Worker._connect = lambda self: None
Worker._receive = lambda self: 1 / 0
interlok_ha.workflow(name="w")(lambda: None)
interlok_ha.launch().wait()
"""


class Death(unittest.TestCase):
    def test_the_process_ends_with_the_thread(self) -> None:
        environment = os.environ | {"INTERLOK_HA_SOCKET": "unused"}
        ended = subprocess.run([sys.executable, "-c", DYING], env=environment, capture_output=True, timeout=60)
        self.assertEqual(ended.returncode, 1)
        self.assertRegex(ended.stderr.decode(), "(?s)The program ends.*ZeroDivisionError")
