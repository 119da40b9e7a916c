"""The rule by which this package and an instance decide whether they work together. PROTOCOL.md §12.1 describes it."""

import json
import re

from ._connection import exchange, exchange_async, path
from ._errors import Error

# These have the values of internal/release/release.go.
VERSION = "0.14.0"
LEVEL = 15

ANNOUNCEMENT = f"Interlok-Ha-Version: {VERSION}\r\nInterlok-Ha-Level: {LEVEL}\r\n"
GREETING_PATH = "/v1/openapi.json"  # Every release serves it, and the request changes nothing.

accepted: set[str] = set()  # the sockets of the instances that have passed the greeting


def get_request(route: str) -> bytes:
    return f"GET {route} HTTP/1.0\r\nHost: instance\r\nConnection: keep-alive\r\n{ANNOUNCEMENT}\r\n".encode()


def greet() -> None:
    """Raise Error if the instance does not work with this package. Once it is accepted, this sends nothing."""
    if (socket := path()) not in accepted:
        _check(socket, exchange(get_request(GREETING_PATH)))


async def greet_async() -> None:
    """Do the same as greet without blocking the event loop."""
    if (socket := path()) not in accepted:
        _check(socket, await exchange_async(get_request(GREETING_PATH)))


def _check(socket: str, response: bytes) -> None:
    head, _, body = response.partition(b"\r\n\r\n")
    level = _header(head, "Level")
    if head[9:12] == b"409":  # The instance refuses this package.
        raise Error(json.loads(body)["detail"])
    if not level and b'"openapi"' not in body:  # An instance that is stopping sends an empty answer.
        return
    if int(level or 0) < LEVEL:
        version = _header(head, "Version") or "of an early release"
        raise Error(
            f"the instance has interlok-ha {version}, which is too old for this program; "
            "upgrade the instances first, and then the programs"
        )
    accepted.add(socket)


def _header(head: bytes, name: str) -> str:
    found = re.search(rf"\r\nInterlok-Ha-{name}: ([^\r]*)", head.decode(errors="replace"))
    return found[1] if found else ""
