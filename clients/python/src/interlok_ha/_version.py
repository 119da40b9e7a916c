"""The rule by which this package and an instance decide whether they work together. PROTOCOL.md §12.1 describes it."""

import contextlib
import json
import re

from ._connection import exchange, exchange_async, path
from ._errors import Error

# These have the values of internal/release/release.go.
VERSION = "0.14.0"
LEVEL = 14
OLDEST_VERSION = "0.13.0"
OLDEST_LEVEL = 13

ANNOUNCEMENT = f"Interlok-Ha-Version: {VERSION}\r\nInterlok-Ha-Level: {LEVEL}\r\n"
GREETING_PATH = "/v1/openapi.json"  # Every release serves it, and the request changes nothing.

_REMEDY = "upgrade interlok-ha on every machine, and restart it"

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
    if not level:
        _check_unannounced(socket, body)
    elif int(level) < OLDEST_LEVEL:
        raise _too_old(_header(head, "Version"))
    else:
        accepted.add(socket)


def _check_unannounced(socket: str, document: bytes) -> None:
    # UPGRADE(0.13.0): That release announces no level, and inside package ha its status has no version. Its OpenAPI
    # document distinguishes it from all earlier ones, because it has added the parameter serviceWaitMs.
    try:
        json.loads(document)["openapi"]
    except ValueError, KeyError:  # An instance that is stopping sends no whole document.
        return
    if b'"serviceWaitMs"' in document:
        accepted.add(socket)
        return

    version = ""
    with contextlib.suppress(OSError, ValueError, KeyError):  # The message then lacks only the number of the version.
        version = json.loads(exchange(get_request("/v1/status")).partition(b"\r\n\r\n")[2])["instance"]["version"]
    raise _too_old(version)


def _too_old(version: str) -> Error:
    return Error(
        f"the instance has interlok-ha {version or 'before ' + OLDEST_VERSION}, but this program has {VERSION} "
        f"and works only with {OLDEST_VERSION} or later; {_REMEDY}"
    )


def check_supported(head: bytes, state: str, detail: str) -> None:
    """Raise Error if an error response says that an instance of a lower level does not know a part of the request."""
    if level := _header(head, "Level"):
        is_lacking = state == "unsupported" and int(level) < LEVEL
    else:
        # UPGRADE(0.13.0): That release does not send the state, so only the text distinguishes these errors.
        is_lacking = bool(
            re.match("no such path|the parameter .* is not known here|the body .*: unknown field", detail)
        )

    if is_lacking:
        raise Error(
            f"the instance has interlok-ha {_header(head, 'Version') or OLDEST_VERSION}, "
            f"which lacks what this program of {VERSION} has requested ({detail}); {_REMEDY}"
        )


def _header(head: bytes, name: str) -> str:
    found = re.search(rf"\r\nInterlok-Ha-{name}: ([^\r]*)", head.decode(errors="replace"))
    return found[1] if found else ""
