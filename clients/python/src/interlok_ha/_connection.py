"""The streams on which this package calls the instance. PROTOCOL.md §12.9 describes their lines.

A thread has a stream to itself while its call lasts. So it reads its own answer, and an exception that interrupts it,
such as KeyboardInterrupt, disturbs no other call. The tasks of an event loop share a stream; see _loop_stream.py.
"""

import atexit
import contextlib
import os
import socket
import threading
from collections.abc import Iterator

from . import _version
from ._errors import Error, Unreachable, refusal

MAX_IDLE = 16  # streams that a pool keeps; the instance serves 384 for all processes together
NO_SIGPIPE = int(getattr(socket, "MSG_NOSIGNAL", 0))  # a program may have restored the default action of SIGPIPE
_READ = 1 << 16
_UPGRADE = (
    "POST /v1/flow/work HTTP/1.1\r\nHost: instance\r\nConnection: Upgrade\r\nUpgrade: interlok-ha-flow/1\r\n"
    f"{_version.ANNOUNCEMENT}\r\n"
).encode()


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


def connect(to: str, request: bytes, blocking: bool = True) -> socket.socket:
    """Return a new connection on which a short HTTP request is sent."""
    conn = socket.socket(socket.AF_UNIX)
    try:
        conn.setblocking(blocking)  # this also overrules socket.setdefaulttimeout
        conn.connect(to)  # a Unix socket connects at once, unless its queue is full
        conn.sendall(request, NO_SIGPIPE)
    except BaseException:
        conn.close()
        raise
    return conn


def hung_up(to: str) -> Unreachable:
    return Unreachable(f"the instance on {to} has hung up")


class Stream:
    """A connection that has requested the upgrade to lines."""

    def __init__(self, to: str, blocking: bool = True) -> None:
        self.path = to
        self.conn = connect(to, _UPGRADE, blocking)
        self.is_open = False  # whether the instance has accepted the upgrade; no call is sent before that
        self._unread = bytearray()  # the beginning of a line, or of the response to the upgrade

    def receive(self) -> list[bytes]:
        """Read once, and return the lines that are whole now. It raises Error if the instance hangs up or refuses."""
        data = self.conn.recv(_READ)
        if not data:
            raise hung_up(self.path)
        if not self.is_open:
            self._unread += data
            self._read_upgrade()
            return []

        *lines, rest = data.split(b"\n")
        if lines and self._unread:
            lines[0] = b"".join((self._unread, lines[0]))
            self._unread.clear()
        self._unread += rest
        return lines

    def _read_upgrade(self) -> None:
        head, has_ended, body = bytes(self._unread).partition(b"\r\n\r\n")
        if not has_ended or len(body) < int(_version.header(head, "Content-Length") or 0):
            return

        is_accepted = head[9:12] == b"101"
        if not is_accepted and not body:  # An instance that is stopping sends an empty response.
            raise hung_up(self.path)
        _version.check(head)
        if not is_accepted:
            raise refusal(body)

        self.is_open = True
        self._unread.clear()

    def call(self, call: bytes) -> Iterator[bytes]:
        """Send the only call of a blocking stream, and yield its answers. Calls and answers are lines without a tag."""
        while not self.is_open:
            self.receive()

        self.conn.sendall(b"1\t%b\n" % call, NO_SIGPIPE)
        while True:
            for line in self.receive():
                yield line.partition(b"\t")[2]


class Pool:
    """Streams without an open call. Appending to a list and popping from it need no lock."""

    def __init__(self, blocking: bool) -> None:
        self._blocking = blocking
        self._idle: list[Stream] = []
        atexit.register(self.close)
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self.close)  # a child must not read the answers of its parent

    def get(self, to: str) -> Stream:
        while self._idle and _may_use_pool():
            try:
                stream = self._idle.pop()
            except IndexError:  # Another thread has taken the last one.
                break

            # Unit tests change the path, and gevent replaces the class.
            if stream.path == to and type(stream.conn) is socket.socket:
                return stream
            stream.conn.close()
        return Stream(to, self._blocking)

    def put(self, stream: Stream) -> None:
        if len(self._idle) < MAX_IDLE and _may_use_pool():
            self._idle.append(stream)
        else:
            stream.conn.close()

    def close(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().conn.close()


def _may_use_pool() -> bool:
    """Return whether this thread may use the pool of streams.

    A socket of gevent works only in the thread that has made it. So under gevent, only the process's first thread may.
    """
    return socket.socket.__module__ == "socket" or threading.get_native_id() == os.getpid()


_pool = Pool(blocking=True)


def exchange(call: bytes) -> bytes:
    """Return the answer to a call.

    The instance closes idle streams. So if a stream fails that was open before, the call is repeated, which all
    operations allow. If the caller is interrupted, its stream is closed, and that abandons the call.
    """
    while True:
        stream = _pool.get(path())
        was_open = stream.is_open
        try:
            answer = next(stream.call(call))
        except BaseException as e:
            stream.conn.close()
            if not (was_open and isinstance(e, ConnectionError | Unreachable)):
                raise
        else:
            _pool.put(stream)
            return answer
