"""One test of an application does not disturb the next one."""

import unittest

import interlok_ha as ha
from interlok_ha import _attempt, _socket, testing


class LateReports(unittest.TestCase):
    def test_a_report_of_an_earlier_test_repeats_no_step(self) -> None:
        attempts: list[str] = []

        @ha.step
        def charge() -> None:
            if attempts:
                _socket.post("report", {"attempt": attempts[0], "op": "idle"})

            attempt = _attempt.current.get()
            assert attempt
            attempts.append(attempt.task["attempt"])

        testing.run(charge)
        testing.run(charge)
        self.assertEqual(len(attempts), 2)
