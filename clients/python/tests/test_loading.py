"""Tests of launch() in applications that a tool or Django loads. Each has a process of its own."""

import importlib.util
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import interlok_ha

VIEWS = """
import django.db, interlok_ha as ha
@ha.workflow
def query(): ha.step(lambda: django.db.connection.ensure_connection(), name="connect")()
"""
DJANGO = """
import sys, django.core.wsgi, django.test, interlok_ha.testing
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
django.conf.settings.configure(ROOT_URLCONF="views", DATABASES={"default": database})
django.setup()
django.test.TestCase._enter_atomics()
with interlok_ha.testing.Instance():
    interlok_ha.launch()
    sys.modules["views"].query.start("1")
    sys.modules["views"].query.wait("1")
"""


def errors_of(*args, **modules):
    env = os.environ | {"PYTHONPATH": str(pathlib.Path(interlok_ha.__file__).parents[1]), "INTERLOK_HA_SOCKET": ""}
    with tempfile.TemporaryDirectory() as folder:
        for name, text in modules.items():
            pathlib.Path(folder, name + ".py").write_text(text)
        return subprocess.run([sys.executable, *args], cwd=folder, env=env, capture_output=True, text=True).stderr


class Loading(unittest.TestCase):
    def test_only_a_test_needs_no_instance(self):
        app = "import interlok_ha; interlok_ha.launch()"
        self.assertIn("Ran 0 tests", errors_of("-m", "unittest", "app", app=app))
        self.assertIn("is not set", errors_of("app.py", app=app))

    @unittest.skipUnless(importlib.util.find_spec("django"), "check.sh installs Django")
    def test_django_has_its_views_loaded_and_its_transaction_guarded(self):
        self.assertIn("TransactionTestCase", errors_of("app.py", app=DJANGO, views=VIEWS))
