"""Serves the stand-in on a socket, so that the application reaches it as it reaches an instance."""

import contextlib
import http.server
import json
import os
import queue
import socket
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

from .._socket import Json, encode
from .._version import ANNOUNCEMENT, GREETING_PATH
from . import _console
from ._engine import Engine, Refusal
from ._run import Post, Run

TICK = 0.05  # seconds between two looks at the clock
GLANCE = 1  # a wait of fewer seconds only looks at a run, so the clock does not jump for it
PATIENCE = 10  # seconds for which another thread may still end a deadlock


def spawn(target: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=target, args=args, name="interlok_ha.testing", daemon=True)
    thread.start()
    return thread


class Server:
    """An engine with its socket. `fallback` places the runs of workflows that no call of launch() serves."""

    def __init__(self, fallback: Callable[[Run], tuple[Json, Post] | None], replay: bool) -> None:
        self.engine = Engine(lambda run: self._launched(run) or fallback(run), replay)
        # The lock of the engine guards these three.
        self._workers: dict[str, tuple[Json, Post]] = {}  # the settings are by workflow
        self._connections: set[socket.socket] = set()
        self._requested = time.monotonic()  # when the last request other than a wait came
        self._folder = tempfile.TemporaryDirectory(dir="/tmp" if len(tempfile.gettempdir()) > 80 else None)
        self.path = os.path.join(self._folder.name, "socket")
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(self.path)
        self._listener.listen(1024)
        self._listener.settimeout(TICK)
        self._closing = False
        self._acceptor = spawn(self._accept)

    def close(self) -> None:
        """Wait for the steps in progress, and close all connections."""
        with self.engine.changed:
            self.engine.closed = True
            self.engine.changed.wait_for(lambda: not self.engine.attempts, PATIENCE)
        self._closing = True
        with socket.socket(socket.AF_UNIX) as knock:
            knock.connect(self.path)
            self._acceptor.join()
        self._listener.close()
        self._folder.cleanup()
        with self.engine.changed:
            for conn in self._connections:
                with contextlib.suppress(OSError):
                    conn.shutdown(socket.SHUT_RDWR)

    def _launched(self, run: Run) -> tuple[Json, Post] | None:
        places = [(named[run.workflow], post) for named, post in self._workers.values() if run.workflow in named]
        return places[-1] if places else None

    def _accept(self) -> None:
        while not self._closing:
            try:
                conn = self._listener.accept()[0]
            except TimeoutError:
                with self.engine.changed:
                    self.engine.dispatch()
                continue
            with self.engine.changed:
                self._connections.add(conn)
            spawn(self._serve, conn)

    def _serve(self, conn: socket.socket) -> None:
        with conn, contextlib.suppress(OSError):
            _Handler(conn, "", self)  # type: ignore[arg-type]
        with self.engine.changed:
            self._connections.remove(conn)

    def answer(self, route: str, request: Json, seconds: float) -> Json:
        engine, answer = self.engine, {}
        with engine.changed:
            if route == "wait":
                return self._wait(engine.find(request), seconds)
            self._requested = time.monotonic()
            if route == "start":
                engine.start(request)
                answer = {"workflow": request["workflow"], "id": request["id"]}
            elif route == "send":
                engine.send(request)
            elif route == "cancel":
                answer = {"cancelled": engine.cancel(engine.find(request))}
            elif route == "state":
                answer = _console.state(engine, engine.find(request))
            elif route == "list":
                answer = _console.listing(engine, request)
            elif route == "report":
                self._workers.pop(request["attempt"], None)  # only the report "leave" has a worker's id
                answer = engine.report(request)
            else:
                raise Refusal(
                    "usage", f"interlok_ha.testing lacks the request {route}; use: interlok-ha dev -- COMMAND"
                )
            engine.dispatch()
        return answer

    def _wait(self, run: Run, seconds: float) -> Json:
        engine = self.engine
        with contextlib.ExitStack() as stack:
            if seconds > GLANCE - TICK:
                engine.awaited.append(run)
                stack.callback(engine.awaited.remove, run)
            engine.dispatch()
            engine.changed.wait_for(lambda: not run.running, seconds)
        if run.running and time.monotonic() - self._requested > PATIENCE and (why := engine.deadlock()):
            raise Refusal("refused", why)
        return run.outcome

    def work(self, request: Json, handler: "_Handler") -> None:
        """Send tasks to a call of launch() until it hangs up."""
        tasks, name = queue.SimpleQueue[Json | None](), "worker-" + os.urandom(8).hex()

        def write() -> None:
            with contextlib.suppress(OSError):
                while task := tasks.get():
                    handler.wfile.write(encode(task) + b"\n")

        with self.engine.changed:
            tasks.put({"type": "ready", "attempt": name})
            self._workers[name] = {w["name"]: w for w in request["workflows"]}, tasks.put
            self.engine.dispatch()
        writer = spawn(write)
        with contextlib.suppress(OSError):
            handler.rfile.read()
        tasks.put(None)
        writer.join()
        with self.engine.changed:
            self._workers.pop(name, None)
            self.engine.disconnect(tasks.put)
            self.engine.dispatch()


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Any

    def do_GET(self) -> None:
        if self.path == GREETING_PATH:
            self._respond("200 OK", b"{}")
        else:
            self._respond("409 Conflict", encode({"kind": "usage", "detail": f"interlok_ha.testing lacks {self.path}"}))

    def do_POST(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        route, query = url.path.removeprefix("/v1/flow/"), dict(urllib.parse.parse_qsl(url.query))
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if route == "work":
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")
            self.server.work(request, self)
            return
        try:
            status, body = (
                "200 OK",
                encode(self.server.answer(route, request, int(query.get("timeoutMs", 4000)) / 1000)),
            )
        except Refusal as e:
            status, body = "409 Conflict", encode({"kind": e.args[0], "detail": e.args[1]})
        self._respond(status, body)

    def _respond(self, status: str, body: bytes) -> None:
        connection = "close" if self.close_connection else "keep-alive"
        head = f"{self.request_version} {status}\r\nConnection: {connection}\r\n{ANNOUNCEMENT}"
        self.wfile.write(f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body)
