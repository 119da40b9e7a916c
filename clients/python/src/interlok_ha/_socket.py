"""Requests to the instance's socket. Each has its own connection, and HTTP/1.0 ends the answer by closing it."""

import asyncio
import json
import os
import socket
import time
from collections.abc import Callable
from typing import Any, BinaryIO

from ._errors import Error, Full, NotMaster, Unknown

MAX_VALUE = 256 << 10
PAUSE = 0.05  # seconds before a request is repeated

Json = dict[str, Any]


class Unreachable(Error):
    """The instance has not answered."""


class Busy(Error):
    """The instance has too many such requests."""


def encode(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()


def stored(what: str, value: object) -> Any:
    """Return a value as it comes back from the cache, or raise ValueError."""
    try:
        data = encode(value)
    except (TypeError, ValueError, RecursionError) as e:
        raise ValueError(f"{what} cannot be stored as JSON: {e}") from None
    if len(data) > MAX_VALUE:
        raise ValueError(
            f"{what} has {len(data)} bytes as JSON, and the limit is {MAX_VALUE}; "
            "store it elsewhere, and pass a reference"
        )
    return json.loads(data)


def _path() -> str:
    path = os.environ.get("INTERLOK_HA_SOCKET")
    if not path:
        raise Error("INTERLOK_HA_SOCKET is not set; start this program with: interlok-ha run -- PROGRAM")
    return path


def _request(route: str, body: Json) -> bytes:
    data = encode(body)
    head = f"POST /v1/flow/{route} HTTP/1.0\r\nHost: instance\r\nContent-Length: {len(data)}\r\n\r\n"
    return head.encode() + data


def _answer(response: bytes) -> Json:
    head, _, body = response.partition(b"\r\n\r\n")
    try:
        status, answer = int(head[9:12]), dict(json.loads(body))
    except ValueError:
        raise Unreachable(f"the instance on {_path()} has hung up") from None
    if status == 200:
        return answer
    kinds = {"not-master": NotMaster, "full": Full, "unknown": Unknown, "busy": Busy}
    text = "; ".join(answer[field] for field in ("detail", "mend") if answer.get(field))
    raise kinds.get(answer.get("kind", ""), Error)(text)


def _connect() -> socket.socket:
    conn = socket.socket(socket.AF_UNIX)
    try:
        conn.connect(_path())
    except BaseException:
        conn.close()
        raise
    return conn


def _unreachable(e: OSError) -> Unreachable:
    return Unreachable(f"no instance answers on {_path()}: {e}")


def _never() -> bool:
    return False


def post(route: str, body: Json, persist: Callable[[], bool] = _never) -> Json:
    """Send a request. It is repeated while the instance is busy, or is unreachable and persist returns true."""
    while True:
        try:
            with _connect() as conn, conn.makefile("rb") as reader:
                conn.sendall(_request(route, body))
                return _answer(reader.read())
        except Busy:
            pass
        except (OSError, Unreachable) as e:
            if not persist():
                raise (_unreachable(e) if isinstance(e, OSError) else e) from None
        time.sleep(PAUSE)


async def post_async(route: str, body: Json, persist: Callable[[], bool] = _never) -> Json:
    """Do the same as post without blocking the event loop."""
    loop = asyncio.get_running_loop()
    while True:
        try:
            with socket.socket(socket.AF_UNIX) as conn:
                conn.setblocking(False)
                conn.connect(_path())  # a Unix socket connects at once, unless its queue is full
                await loop.sock_sendall(conn, _request(route, body))
                parts = []
                while part := await loop.sock_recv(conn, 1 << 16):
                    parts.append(part)
                return _answer(b"".join(parts))
        except (Busy, BlockingIOError):
            pass
        except (OSError, Unreachable) as e:
            if not persist():
                raise (_unreachable(e) if isinstance(e, OSError) else e) from None
        await asyncio.sleep(PAUSE)


def stream(route: str, body: Json) -> tuple[socket.socket, BinaryIO]:
    """Send a request, and return its connection with a reader that stands at the first line of the answer."""
    try:
        conn = _connect()
        reader = conn.makefile("rb")
        conn.sendall(_request(route, body))
        head = b""
        while (line := reader.readline()) not in (b"", b"\r\n"):
            head += line
        if head[9:12] != b"200":
            with conn, reader:
                _answer(head + b"\r\n" + reader.read())
    except OSError as e:
        raise _unreachable(e) from None
    return conn, reader
