"""Kept connections, against a server that answers with its name and the number of the connection."""

import asyncio
import contextlib
import itertools
import os
import socket
import tempfile
import threading
import unittest
from unittest import mock

from interlok_ha import _socket, _version


class Plain(unittest.TestCase):
    def post(self, body):
        return _socket.post("report", body)

    def serve(self, name):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        listener = socket.create_server(f"{folder.name}/s", family=socket.AF_UNIX)
        self.addCleanup(listener.close)
        environ = mock.patch.dict(os.environ, INTERLOK_HA_SOCKET=listener.getsockname())
        _version.accepted.add(listener.getsockname())
        environ.start()
        self.addCleanup(environ.stop)

        def answer(conn, number):
            with contextlib.suppress(OSError), conn, conn.makefile("rb") as reader:
                self.conn = conn
                for line in reader:
                    if line.startswith(b"Content-Length"):
                        body = b'{"by":"%s%d","echo":%s}' % (name, number, reader.read(2 + int(line[16:])))
                        conn.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        stopping = threading.Event()

        def accept():
            for number in itertools.count(1):
                conn, _ = listener.accept()
                if stopping.is_set():
                    conn.close()
                    return
                threading.Thread(target=answer, args=(conn, number), daemon=True).start()

        acceptor = threading.Thread(target=accept, daemon=True)
        acceptor.start()

        # The thread has to end before the listener is closed. Otherwise it could accept a connection of the next
        # test, whose listener gets the same descriptor.
        def stop():
            stopping.set()
            with socket.socket(socket.AF_UNIX) as waker:
                waker.connect(listener.getsockname())
                acceptor.join()

        self.addCleanup(stop)

    def setUp(self):
        self.serve(b"a")
        self.assertEqual(self.post({})["by"], "a1")

    def test_large_bodies_use_the_same_connection(self):
        body = {"text": "ä" * 300_000}
        self.assertTrue(self.post(body) == {"by": "a1", "echo": body})

    def test_closed_connection_is_replaced(self):
        self.conn.shutdown(socket.SHUT_RDWR)
        self.assertEqual(self.post({})["by"], "a2")

    def test_another_path_has_its_own_connection(self):
        self.serve(b"b")
        self.assertEqual(self.post({})["by"], "b1")

    def test_forked_child_has_its_own_connection(self):
        if (child := os.fork()) == 0:
            try:
                os._exit(self.post({})["by"] != "a2")
            finally:
                os._exit(2)
        self.assertEqual((os.waitpid(child, 0)[1], self.post({})["by"]), (0, "a1"))


class Async(Plain):
    def post(self, body):
        return asyncio.run(_socket.post_async("report", body))
