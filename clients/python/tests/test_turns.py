"""Tests order keys in the test kit: how it skips time, and how it reports runs that cannot go on."""

import logging
import unittest
from unittest import mock

import interlok_ha as ha
from interlok_ha import _workflow, testing


class KeptTurns(unittest.TestCase):
    def cancel_first_of_two(self, attempts):
        """Cancel a run whose child fails once in its compensation, and return the instance and the calls."""
        definitions = mock.patch.dict(_workflow.defined, clear=True)
        definitions.start()
        self.addCleanup(definitions.stop)
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        calls = []

        @ha.step(compensation=True, attempts=attempts)
        def drop():
            calls.append("drop")
            if len(calls) == 1:
                raise ha.RetryAfter("busy", 3600)

        @ha.workflow(cancelled="raise")
        def database():
            try:
                ha.receive("approved")
            except ha.Cancelled:
                drop()
                raise

        @ha.workflow(order_by=lambda n: "tenant")
        def provision(n):
            if n == 1:
                database.call()
            else:
                ha.step(calls.append, name="create")("create")

        instance = testing.Instance().__enter__()
        self.addCleanup(instance.__exit__, None, None, None)
        provision.start("1", 1)
        provision.start("2", 2)
        instance.advance()
        provision.cancel("1")
        return instance, calls

    def test_the_next_run_waits_for_the_pause_of_a_compensation(self):
        instance, calls = self.cancel_first_of_two(attempts=2)
        instance.advance(3500)
        self.assertEqual(["drop"], calls)

        instance.advance(200)
        self.assertEqual(["drop", "drop", "create"], calls)

    def test_a_deadlock_names_the_child_that_keeps_the_turn(self):
        instance, calls = self.cancel_first_of_two(attempts=1)
        instance.advance(7200)
        self.assertEqual(["drop"], calls)
        self.assertRegex(instance._command("skip")["stuck"], "behind flow/database/.*keeps the turn of a cancelled run")
