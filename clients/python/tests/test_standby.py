"""When launch() declares a program ready in warm standby. test/web adds real instances."""

import importlib.util
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import interlok_ha

# The instance is replaced. The program ends once it is ready, and loaded() gives it the time to do so too early.
FAKE = """
import os, time
from interlok_ha import _socket, _worker

def ready(route):
    print("ready", flush=True)
    os._exit(3)  # with which gunicorn ends too

def loaded():
    time.sleep(0.3)
    print("loaded", flush=True)

_worker.Worker._connect = _worker.Worker._serve = lambda self: None
_socket.get = ready
"""
WSGI = """
import fake, interlok_ha
interlok_ha.launch()
fake.loaded()
def app(environ, start_response): pass
"""
ASGI = """
import asyncio, fake, interlok_ha
interlok_ha.launch()
async def app(scope, receive, send):
    await receive()
    fake.loaded()
    await send({"type": "lifespan.startup.complete"})
    await asyncio.Future()
"""
DJANGO = """
import django.core.wsgi, fake, interlok_ha
django.conf.settings.configure(ROOT_URLCONF="views")
django.setup()
worker = interlok_ha.launch()
fake.loaded()
open("mended", "w").close()
worker.wait()
"""


def output_of(*args, **modules):
    env = os.environ | {"PYTHONPATH": str(pathlib.Path(interlok_ha.__file__).parents[1])}
    env |= {"INTERLOK_HA_INSTANCE": "a", "INTERLOK_HA_TOKEN": "", "INTERLOK_HA_SOCKET": "none"}
    with tempfile.TemporaryDirectory() as folder:
        for name, text in (modules | {"fake": FAKE}).items():
            pathlib.Path(folder, name + ".py").write_text(text)
        command, env["HOME"] = [sys.executable, *args], folder
        return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, timeout=60).stdout.split()


@unittest.skipUnless(all(map(importlib.util.find_spec, ["django", "gunicorn", "uvicorn"])), "check.sh installs them")
class Ready(unittest.TestCase):
    def test_gunicorn_has_loaded_the_application(self):
        self.assertEqual(["loaded", "ready"], output_of("-m", "gunicorn", "-b", "unix:socket", "app:app", app=WSGI))

    def test_uvicorn_has_begun_the_lifespan_of_a_module_that_calls_launch(self):
        for server in "uvicorn --uds socket", "gunicorn -b unix:socket -k uvicorn.workers.UvicornWorker":
            with self.subTest(server):
                self.assertEqual(["loaded", "ready"], output_of("-m", *server.split(), "app:app", app=ASGI))

    def test_django_can_import_its_views(self):
        self.assertEqual(["loaded", "ready"], output_of("app.py", app=DJANGO, views="open('mended').close()"))

    def test_the_urls_of_django_are_a_module_instead_of_its_name(self):
        program = DJANGO.replace('"views"', "fake").replace("worker.wait()", "fake.time.sleep(30)")
        self.assertIn("ready", output_of("app.py", app=program))
