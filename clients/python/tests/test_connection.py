"""Streams, against a server that answers a call with its body, and with the number of the connection."""

import asyncio
import contextlib
import itertools
import json
import os
import queue
import signal
import socket
import tempfile
import threading
import unittest
from unittest import mock

from interlok_ha import Error, Unknown, _socket, _version

PATIENCE = 10  # seconds


def response(status, body="", level=_version.LEVEL):
    release = f"Interlok-Ha-Level: {level}\r\nInterlok-Ha-Version: 0.{level}.0\r\n" if level else ""
    length = f"Content-Length: {len(body)}\r\n" if status != 101 else ""
    return f"HTTP/1.1 {status} -\r\n{release}{length}\r\n{body}".encode()


class Server:
    """Plays an instance. The field "do" of a body makes it hold the answer, refuse the call, or hang up."""

    def __init__(self, test, *upgrades):
        self.upgrades = list(upgrades)  # the responses to the first connections
        self.calls = []  # each as its operation and its timeout
        self.held = queue.Queue()  # for each held call, its tag and the function that answers it
        self.ends = queue.Queue()  # the tag of each abandoned call, and the number of each closed connection
        self._stopping = threading.Event()

        folder = test.enterContext(tempfile.TemporaryDirectory())
        self._listener = test.enterContext(socket.create_server(f"{folder}/s", family=socket.AF_UNIX))
        test.enterContext(mock.patch.dict(os.environ, INTERLOK_HA_SOCKET=f"{folder}/s"))

        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()
        test.addCleanup(self._stop)

    def _accept(self):
        for number in itertools.count(1):
            conn, _ = self._listener.accept()
            if self._stopping.is_set():
                conn.close()
                return
            threading.Thread(target=self._serve, args=(conn, number), daemon=True).start()

    def _stop(self):
        """End the thread first, or it could accept a connection of the next test, which gets the same descriptor."""
        self._stopping.set()
        with socket.socket(socket.AF_UNIX) as waker:
            waker.connect(self._listener.getsockname())
            self._acceptor.join()

    def _serve(self, conn, number):
        with contextlib.suppress(OSError), conn, conn.makefile("rb") as lines:
            self.conn = conn
            while lines.readline().strip():
                pass
            conn.sendall(self.upgrades.pop(0) if self.upgrades else response(101))

            for line in lines:
                self._handle(conn, number, *line.decode().rstrip("\n").split("\t"))
        self.ends.put(number)

    def _handle(self, conn, number, tag, op, timeout="", body=""):
        if op == "abandon":
            self.ends.put(tag)
            return
        self.calls.append((op, timeout))

        def answer():
            conn.sendall(f'{tag}\tok\t{{"stream":{number},"echo":{body}}}\n'.encode())

        match json.loads(body).get("do"):
            case "hold":
                self.held.put((tag, answer))
            case "refuse":
                conn.sendall(f'{tag}\tproblem\t{{"kind":"unknown","detail":"no run","mend":"start it"}}\n'.encode())
            case "be busy":
                conn.sendall(f'{tag}\tproblem\t{{"kind":"busy"}}\n'.encode())
            case "hang up":
                conn.shutdown(socket.SHUT_RDWR)
            case _:
                answer()


class Plain(unittest.TestCase):
    def post(self, body, op="report", **options):
        return _socket.post(op, body, **options)

    def stream(self):
        """Make a call, and return the number of its connection."""
        return self.post({})["stream"]

    def test_large_bodies_use_the_same_stream(self):
        Server(self)
        body = {"text": "ä\t\n" * 150_000}
        for _ in range(2):
            self.assertTrue(self.post(body) == {"stream": 1, "echo": body})

    def test_only_a_report_has_no_timeout(self):
        server = Server(self)
        self.post({}, "start")
        self.post({}, "report")
        self.assertEqual(server.calls, [("start", "30000"), ("report", "")])

    def test_refused_call_leaves_the_stream_open(self):
        Server(self)
        self.assertRaisesRegex(Unknown, "^no run; start it$", self.post, {"do": "refuse"})
        self.assertEqual(self.stream(), 1)

    def test_closed_stream_is_replaced(self):
        server = Server(self)
        self.stream()
        server.conn.shutdown(socket.SHUT_RDWR)
        self.assertEqual(self.stream(), 2)

    def test_call_fails_if_a_new_stream_ends_too(self):
        server = Server(self)
        self.stream()
        self.assertRaisesRegex(Error, "has hung up", self.post, {"do": "hang up"})
        self.assertEqual(len(server.calls), 3)

    def test_busy_instance_is_called_again(self):
        Server(self, response(429, '{"kind": "busy"}'))
        self.assertEqual(self.stream(), 2)

    def test_busy_wait_returns_to_its_caller(self):
        Server(self)
        self.assertEqual(self.post({"do": "be busy"}, "wait", timeout_ms=1), {"state": "running"})

    def test_another_path_has_its_own_stream(self):
        for _ in range(2):
            server = Server(self)
            self.stream()
            self.assertEqual(len(server.calls), 1)

    def test_forked_child_has_its_own_stream(self):
        Server(self)
        self.stream()
        if (child := os.fork()) == 0:
            try:
                os._exit(self.stream() != 2)
            finally:
                os._exit(2)
        self.assertEqual((os.waitpid(child, 0)[1], self.stream()), (0, 1))

    def test_instance_of_another_release_gets_no_call(self):
        last = _version.LEVEL - 1
        for upgrade, text in (
            (response(404, "not found", level=0), "of an early release, .*; upgrade the instances first"),
            (response(400, '{"detail": "no body"}', last), f"interlok-ha 0.{last}.0, .*; upgrade the instances first"),
            (response(101, level=last), "upgrade the instances first"),
            (response(409, '{"detail": "the program is too old"}'), "the program is too old"),
            (response(200, level=0), "has hung up"),
        ):
            server = Server(self, upgrade, upgrade)
            self.assertRaisesRegex(Error, text, self.stream)
            self.assertRaisesRegex(Error, text, _socket.work, {})
            self.assertEqual(server.calls, [])


class Async(Plain):
    """Each call has a new event loop."""

    def post(self, body, op="report", **options):
        return asyncio.run(_socket.post_async(op, body, **options))


class Interrupted(unittest.TestCase):
    def test_next_call_does_not_get_the_late_answer(self):
        server = Server(self)
        previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGUSR1, previous)

        def interrupt():
            _, answer_late = server.held.get(timeout=PATIENCE)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
            with contextlib.suppress(OSError):
                answer_late()

        threading.Thread(target=interrupt).start()
        self.assertRaises(KeyboardInterrupt, _socket.post, "wait", {"do": "hold"})
        self.assertEqual(server.ends.get(timeout=PATIENCE), 1)
        self.assertEqual(_socket.post("wait", {}), {"stream": 2, "echo": {}})


class Tasks(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.server = Server(self)

    async def next_of(self, events):
        return await asyncio.to_thread(events.get, timeout=PATIENCE)

    async def hold(self):
        """Begin a call that the server holds. Return its task, its tag, and the function that answers it."""
        task = asyncio.create_task(_socket.post_async("wait", {"do": "hold"}))
        return task, *await self.next_of(self.server.held)

    async def test_tasks_share_a_stream_and_get_their_own_answers(self):
        held, _, answer = await self.hold()
        bodies = [{"text": str(i) * 100_000} for i in range(10)]
        answers = await asyncio.gather(*(_socket.post_async("report", body) for body in bodies))
        self.assertTrue(answers == [{"stream": 1, "echo": body} for body in bodies])

        answer()
        self.assertEqual(await held, {"stream": 1, "echo": {"do": "hold"}})

    async def test_cancel_abandons_only_its_call(self):
        cancelled, tag, answer_late = await self.hold()
        other, _, answer = await self.hold()
        cancelled.cancel()
        self.assertEqual(await self.next_of(self.server.ends), tag)

        answer_late()
        answer()
        self.assertEqual((await other)["stream"], 1)

    async def test_cancel_of_the_last_call_closes_the_stream(self):
        held, _, _ = await self.hold()
        held.cancel()
        self.assertEqual(await self.next_of(self.server.ends), 1)
        self.assertEqual((await _socket.post_async("wait", {}))["stream"], 2)

    async def test_each_open_call_is_repeated_after_a_hang_up(self):
        await _socket.post_async("wait", {})
        tasks = [(await self.hold())[0] for _ in range(2)]
        self.server.conn.shutdown(socket.SHUT_RDWR)

        for _ in tasks:
            _, answer = await self.next_of(self.server.held)
            answer()
        self.assertEqual([answer["stream"] for answer in await asyncio.gather(*tasks)], [2, 2])

    async def test_another_loop_has_its_own_stream(self):
        held, _, answer = await self.hold()
        other = await asyncio.to_thread(asyncio.run, _socket.post_async("wait", {}))
        answer()
        self.assertEqual(((await held)["stream"], other["stream"]), (1, 2))
