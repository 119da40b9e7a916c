"""The greeting, against a server that plays instances of several releases."""

import asyncio
import http.server
import os
import socketserver
import tempfile
import threading
import unittest
from unittest import mock

from interlok_ha import Error, Unknown, _socket, _version

OF_0120 = 200, {}, '{"openapi": "3"}'
OF_0130 = 200, {}, '{"openapi": "3", "name": "serviceWaitMs"}'
PRESENT = {"Interlok-Ha-Level": str(_version.LEVEL)}


class Plain(unittest.TestCase):
    def start(self):
        return _socket.post("start", {})

    def serve(self, greeting, start=(200, {}, "{}")):
        """Return the list of the requests, each as its path and its level."""
        answers = {
            _version.GREETING_PATH: greeting,
            "/v1/status": (200, {}, '{"instance": {"version": "0.12.0"}}'),
            "/v1/flow/start": start,
        }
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
        for greeting in OF_0130, (200, PRESENT, "{}"):
            requests = self.serve(greeting)
            self.start()
            self.start()
            paths = [_version.GREETING_PATH, "/v1/flow/start", "/v1/flow/start"]
            self.assertEqual(requests, [(path, str(_version.LEVEL)) for path in paths])

    def test_refused_instance_gets_no_work(self):
        announced = {"Interlok-Ha-Level": "12", "Interlok-Ha-Version": "0.12.1"}
        for greeting, text in (
            (OF_0120, f"has interlok-ha 0.12.0, but this program has {_version.VERSION} .*; upgrade"),
            ((200, announced, "{}"), "has interlok-ha 0.12.1, but"),
            ((409, PRESENT, '{"detail": "the program is too old"}'), "the program is too old"),
        ):
            requests = self.serve(greeting)
            self.assertRaisesRegex(Error, text, self.start)
            self.assertNotIn("/v1/flow/start", dict(requests))

    def test_unknown_path_is_not_an_unknown_run(self):
        self.serve(OF_0130, (404, {}, '{"kind": "unknown", "detail": "no such path: /v1/flow/start"}'))
        with self.assertRaisesRegex(Error, "0.13.0, which lacks what this program of") as raised:
            self.start()
        self.assertNotIsInstance(raised.exception, Unknown)


class Async(Plain):
    def start(self):
        return asyncio.run(_socket.post_async("start", {}))
