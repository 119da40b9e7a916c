"""The stream that the tasks of an event loop share.

A loop borrows its stream from a pool, and returns it when its last call is answered. So nothing has to be closed when
the loop ends, and a program may use any number of loops.
"""

import asyncio
import itertools
import weakref

from ._connection import NO_SIGPIPE, Pool, Stream, path
from ._errors import Error, Unreachable

_pool = Pool(blocking=False)
_tags = itertools.count(1)
# The keys are the id of a loop and the path of a socket. Only the loop and its calls keep a value alive.
_borrowed = weakref.WeakValueDictionary[tuple[int, str], "_LoopStream"]()


class _LoopStream:
    """A stream with the calls that are open on it. Only the thread of its loop uses it."""

    def __init__(self, loop: asyncio.AbstractEventLoop, stream: Stream) -> None:
        self.stream = stream
        self._loop = loop
        self._fd = stream.conn.fileno()
        self._answers: dict[bytes, asyncio.Future[bytes | Exception]] = {}  # by the tags of the open calls
        self._unsent = bytearray()
        self._awaits_room = False  # whether the loop waits until the socket takes more

        loop.add_reader(self._fd, self._read)
        _borrowed[id(loop), stream.path] = self

    async def call(self, call: bytes) -> bytes | Exception:
        """Return the answer to a call, or the error that has ended the stream."""
        tag = b"%d" % next(_tags)
        answer: asyncio.Future[bytes | Exception] = self._loop.create_future()
        self._answers[tag] = answer
        self._unsent += b"%b\t%b\n" % (tag, call)
        self._write()

        try:
            return await answer
        except asyncio.CancelledError:
            self._abandon(tag)
            raise

    def _abandon(self, tag: bytes) -> None:
        if self._answers.pop(tag, None) is None:
            return

        if self._answers:
            self._unsent += tag + b"\tabandon\n"
            self._write()
        else:  # No call is left, and the loop may end before the instance answers, so close the stream.
            self._release()
            self.stream.conn.close()

    def _write(self) -> None:
        if not self.stream.is_open:
            return

        try:
            del self._unsent[: self.stream.conn.send(self._unsent, NO_SIGPIPE)]
        except BlockingIOError:
            pass
        except ConnectionError:  # The instance may have answered other calls, and _read finds the end after those.
            self._unsent.clear()
        except OSError as e:
            self._fail(e)
            return

        if self._unsent and not self._awaits_room:
            self._loop.add_writer(self._fd, self._write)
        elif self._awaits_room and not self._unsent:
            self._loop.remove_writer(self._fd)
        self._awaits_room = bool(self._unsent)

    def _read(self) -> None:
        was_open = self.stream.is_open
        try:
            lines = self.stream.receive()
        except BlockingIOError:
            return
        except (OSError, Error) as e:
            self._fail(e)
            return

        if not was_open:
            self._write()
            return

        for line in lines:
            tag, _, rest = line.partition(b"\t")
            answer = self._answers.pop(tag, None)
            if answer and not answer.done():
                answer.set_result(rest)

        if not self._answers:
            self._release()
            if self._unsent:  # The rest of an abandoned call would spoil the next line.
                self.stream.conn.close()
            else:
                _pool.put(self.stream)

    def _fail(self, error: Exception) -> None:
        self._release()
        self.stream.conn.close()

        for answer in self._answers.values():
            if not answer.done():
                answer.set_result(error)
        self._answers.clear()

    def _release(self) -> None:
        """Detach the stream from its event loop."""
        del _borrowed[id(self._loop), self.stream.path]
        self._loop.remove_reader(self._fd)
        if self._awaits_room:
            self._loop.remove_writer(self._fd)


async def exchange(call: bytes) -> bytes:
    """Do the same as _connection.exchange without blocking the event loop. A cancel abandons the call."""
    loop = asyncio.get_running_loop()
    while True:
        to = path()
        shared = _borrowed.get((id(loop), to)) or _LoopStream(loop, _pool.get(to))
        was_open = shared.stream.is_open

        answer = await shared.call(call)
        if isinstance(answer, bytes):
            return answer
        if not (was_open and isinstance(answer, ConnectionError | Unreachable)):
            raise type(answer)(*answer.args)  # Each caller's traceback needs an exception of its own.
