"""A process that supervises copies of the program is recognised by its handler of SIGTERM."""

import os
import unittest
from unittest import mock

from interlok_ha import _process


class SupervisionTest(unittest.TestCase):
    def test_only_the_parent_of_a_reloader_supervises(self) -> None:
        for module, environment, want in [
            ("shop", {}, False),
            ("werkzeug._reloader", {}, True),
            ("werkzeug._reloader", {"WERKZEUG_RUN_MAIN": "true"}, False),
            ("django.utils.autoreload", {}, True),
            ("django.utils.autoreload", {"RUN_MAIN": "true"}, False),
        ]:
            with (
                self.subTest(module=module, environment=environment),
                mock.patch.dict(os.environ, environment),
                mock.patch("signal.getsignal", return_value=mock.Mock(__module__=module)),
            ):
                self.assertEqual(_process.Supervision().has_begun(), want)
