"""The greeting, against a server that plays instances of several releases."""

import asyncio
import http.server
import os
import socketserver
import tempfile
import threading
import unittest
from unittest import mock

from interlok_ha import Error, _socket, _version

PRESENT = {"Interlok-Ha-Level": str(_version.LEVEL)}


class Plain(unittest.TestCase):
    def start(self):
        return _socket.post("start", {})

    def serve(self, greeting):
        """Return the list of the requests, each as its path and its level."""
        answers = {_version.GREETING_PATH: greeting, "/v1/flow/start": (200, {}, "{}")}
        requests = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                requests.append((self.path, self.headers["Interlok-Ha-Level"]))
                status, headers, body = answers[self.path]
                head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
                self.wfile.write(f"HTTP/1.0 {status} -\r\n{head}\r\n{body}".encode())

            do_POST = do_GET

        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        server = socketserver.UnixStreamServer(f"{folder.name}/s", Handler)
        self.addCleanup(server.server_close)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.shutdown)

        environ = mock.patch.dict(os.environ, INTERLOK_HA_SOCKET=server.server_address)
        environ.start()
        self.addCleanup(environ.stop)
        return requests

    def test_accepted_instance_is_greeted_once(self):
        requests = self.serve((200, PRESENT, "{}"))
        self.start()
        self.start()
        paths = [_version.GREETING_PATH, "/v1/flow/start", "/v1/flow/start"]
        self.assertEqual(requests, [(path, str(_version.LEVEL)) for path in paths])

    def test_refused_instance_gets_no_work(self):
        last = {"Interlok-Ha-Level": str(_version.LEVEL - 1), "Interlok-Ha-Version": "0.1.2"}
        for greeting, text in (
            ((200, {}, '{"openapi": "3"}'), "upgrade the instances first"),
            ((200, last, "{}"), "has interlok-ha 0.1.2, .*; upgrade the instances first"),
            ((409, PRESENT, '{"detail": "the program is too old"}'), "the program is too old"),
        ):
            requests = self.serve(greeting)
            self.assertRaisesRegex(Error, text, self.start)
            self.assertNotIn("/v1/flow/start", dict(requests))


class Async(Plain):
    def start(self):
        return asyncio.run(_socket.post_async("start", {}))
