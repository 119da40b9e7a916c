"""The rule by which this package and an instance decide whether they work together. PROTOCOL.md §12.1 describes it."""

import re

from ._errors import Error

# These have the values of internal/release/release.go.
VERSION = "0.16.0"
LEVEL = 17

ANNOUNCEMENT = f"Interlok-Ha-Version: {VERSION}\r\nInterlok-Ha-Level: {LEVEL}\r\n"


def check(head: bytes) -> None:
    """Raise Error if the head of a response comes from an instance that is too old for this package."""
    if int(header(head, "Interlok-Ha-Level") or 0) < LEVEL:
        version = header(head, "Interlok-Ha-Version") or "of an early release"
        raise Error(
            f"the instance has interlok-ha {version}, which is too old for this program; "
            "upgrade the instances first, and then the programs"
        )


def header(head: bytes, name: str) -> str:
    found = re.search(rf"\r\n{name}: ([^\r]*)", head.decode(errors="replace"))
    return found[1] if found else ""
