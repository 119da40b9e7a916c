"""Connections to the instance's socket, which are kept from one request to the next."""

import asyncio
import atexit
import contextlib
import os
import socket

from ._errors import Error

MAX_IDLE = 16  # connections that a pool keeps; the instance accepts 512 from all processes together
_READ = 1 << 16
_NO_SIGPIPE = int(getattr(socket, "MSG_NOSIGNAL", 0))  # a program may have restored the default action of SIGPIPE
_LENGTH = b"\r\nContent-Length: "


def path() -> str:
    found = os.environ.get("INTERLOK_HA_SOCKET")
    if not found:
        raise Error(
            "INTERLOK_HA_SOCKET is not set; start this program with: interlok-ha run -- PROGRAM, "
            "or while you develop it: interlok-ha dev -- PROGRAM; in a test use interlok_ha.testing.Instance; "
            "to reach a running instance from a shell, set it to that instance's socket, "
            "which is usually interlok-ha/CLUSTER/NAME.sock in /run or in $XDG_RUNTIME_DIR"
        )
    return found


def connect(blocking: bool = True) -> socket.socket:
    conn = socket.socket(socket.AF_UNIX)
    try:
        conn.setblocking(blocking)  # this also overrules socket.setdefaulttimeout
        conn.connect(path())  # a Unix socket connects at once, unless its queue is full
    except BaseException:
        conn.close()
        raise
    return conn


class _Pool:
    """Idle connections. Appending to a list and popping from it need no lock."""

    def __init__(self, blocking: bool) -> None:
        self._blocking = blocking
        self._idle: list[tuple[str, socket.socket]] = []  # each with its path, which changes in unit tests
        atexit.register(self.close)
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self.close)  # a child must not read the answers of its parent

    def get(self, to: str) -> tuple[socket.socket, bool]:
        """Return a connection, and whether it was used before."""
        try:
            while (idle := self._idle.pop())[0] != to:
                idle[1].close()
            return idle[1], True
        except IndexError:
            pass
        return connect(self._blocking), False

    def put(self, to: str, conn: socket.socket, reusable: bool) -> None:
        # A socket of gevent works only in the thread that has made it.
        if reusable and len(self._idle) < MAX_IDLE and socket.socket.__module__ == "socket":
            self._idle.append((to, conn))
        else:
            conn.close()

    def close(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop()[1].close()


_plain, _async = _Pool(blocking=True), _Pool(blocking=False)


def _is_whole(response: bytes) -> bool:
    end = response.find(b"\r\n\r\n")
    at = response.find(_LENGTH, 0, end + 1)
    return at > 0 and len(response) - end - 4 == int(response[at + len(_LENGTH) : response.find(b"\r", at + 2)])


def exchange(request: bytes) -> bytes:
    """Return the response to a request, or as much of it as has arrived when the instance hangs up.

    The instance closes idle connections. If a kept one fails, the request is repeated, which all routes allow.
    """
    while True:
        conn, kept = _plain.get(to := path())
        response, whole = b"", False
        try:
            conn.sendall(request, _NO_SIGPIPE)
            while not whole and (part := conn.recv(_READ)):
                response += part
                whole = _is_whole(response)
        except ConnectionError:
            if not kept:
                raise
        finally:
            _plain.put(to, conn, whole)
        if response or not kept:
            return response


async def exchange_async(request: bytes) -> bytes:
    """Do the same as exchange without blocking the event loop."""
    loop = asyncio.get_running_loop()
    while True:
        conn, kept = _async.get(to := path())
        response, whole = b"", False
        try:
            if rest := request[conn.send(request, _NO_SIGPIPE) :]:
                await loop.sock_sendall(conn, rest)
            while not whole:
                await _readable(loop, conn.fileno())
                if not (part := conn.recv(_READ)):
                    break
                response += part
                whole = _is_whole(response)
        except ConnectionError:
            if not kept:
                raise
        finally:
            _async.put(to, conn, whole)
        if response or not kept:
            return response


async def _readable(loop: asyncio.AbstractEventLoop, fd: int) -> None:
    """Wait for data. Unlike sock_recv, this leaves the loop nothing to do with a socket that another may use next."""
    ready = loop.create_future()
    loop.add_reader(fd, lambda: None if ready.done() else ready.set_result(None))
    try:
        await ready
    finally:
        loop.remove_reader(fd)
