"""A forked child does not go on with the greenlets of its parent."""

import importlib.util
import subprocess
import sys
import unittest

PROGRAM = """
from gevent import monkey
monkey.patch_all()
import gevent, multiprocessing, os, socket, subprocess, threading
from interlok_ha._worker import Worker

worker = Worker.__new__(Worker)
worker._conn = socket.socket(socket.AF_UNIX)
os.register_at_fork(after_in_child=worker._forked)
go = threading.Event()

def step():
    try:
        go.wait()
    finally:
        os.write(1, b"step ")

def work():
    go.set()
    gevent.spawn(subprocess.run, ["echo", "child"]).get()

begun = gevent.spawn(step)
gevent.sleep(0)
pending = gevent.spawn(step)
child = multiprocessing.get_context("fork").Process(target=work)
child.start()
child.join()
go.set()
gevent.joinall([begun, pending])
"""


@unittest.skipUnless(importlib.util.find_spec("gevent"), "needs gevent")
class Fork(unittest.TestCase):
    def test_steps_go_on_only_in_the_parent(self) -> None:
        command = [sys.executable, "-W", "ignore", "-c", PROGRAM]
        output = subprocess.check_output(command, stderr=subprocess.STDOUT, text=True, timeout=60)
        self.assertEqual(["child", "step", "step"], output.split())
