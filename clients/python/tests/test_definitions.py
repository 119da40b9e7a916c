"""Tests of what a definition passes to the instance, and of the remedies for a direct call."""

import unittest

import interlok_ha as ha


class Definitions(unittest.TestCase):
    def test_missed(self):
        nightly = ha.workflow(name="nightly", cron="@daily", zone="UTC", missed="skip")(lambda: None)
        self.assertTrue(nightly._settings["skipMissed"])
        self.assertRaises(ValueError, ha.workflow(name="wrong", missed=False), lambda: None)

    def test_direct_calls(self):
        self.assertRaisesRegex(TypeError, "testing.run", ha.workflow(name="direct")(lambda: None))
        self.assertRaisesRegex(ha.Error, "testing.run", ha.step(lambda: None))
