"""A run whose instance has gone away is resumed later, so the log must not say that it is given up."""

import asyncio
import os
import tempfile
import threading
import unittest
from collections.abc import Callable
from unittest import mock

from interlok_ha._attempt import Attempt
from interlok_ha._errors import Suspended


class LostAttempt(unittest.TestCase):
    def check_suspended(self, send: Callable[[Attempt], object]) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(mock.patch.dict(os.environ, INTERLOK_HA_SOCKET=f"{folder}/missing"))
        attempt = Attempt({"attempt": "a", "workflow": "w", "id": "1"}, threading.Event())
        attempt.abandoned = True

        with self.assertNoLogs("interlok_ha"):
            self.assertRaises(Suspended, send, attempt)
            self.assertEqual({"op": "suspend"}, attempt.last_report(attempt.close({"op": "fail"})))

    def test_in_a_thread(self) -> None:
        self.check_suspended(lambda attempt: attempt.send({"op": "complete"}))

    def test_in_a_task(self) -> None:
        self.check_suspended(lambda attempt: asyncio.run(attempt.send_async({"op": "complete"})))
