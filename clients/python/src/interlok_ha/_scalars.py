"""The types that are stored as one text or number."""

import base64
import contextlib
import datetime
import decimal
import math
import pathlib
import uuid
import zoneinfo
from collections.abc import Callable
from typing import Any

Duration = float | datetime.timedelta  # a number counts seconds


def in_seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration


def in_ms(duration: Duration) -> int:
    return math.ceil(in_seconds(duration) * 1000)


def _write_datetime(value: datetime.datetime) -> str:
    zone = getattr(value.tzinfo, "key", None)  # an offset alone would be wrong after the next change of the clocks
    return value.isoformat() + (f"[{zone}]" if zone not in (None, "UTC") else "")


def _read_datetime(text: str) -> datetime.datetime:
    text, _, zone = text.removesuffix("]").partition("[")
    value = datetime.datetime.fromisoformat(text)
    if zone:
        with contextlib.suppress(zoneinfo.ZoneInfoNotFoundError):
            return value.astimezone(zoneinfo.ZoneInfo(zone))
    return value


def _write_bytes(value: bytes) -> str:
    return base64.b64encode(value).decode()


# How each type is written and read. A subclass comes back as the first of these that it derives from.
SCALARS: dict[type, tuple[Callable[[Any], Any], Callable[[Any], Any]]] = {
    datetime.datetime: (_write_datetime, _read_datetime),
    datetime.date: (datetime.date.isoformat, datetime.date.fromisoformat),
    datetime.time: (datetime.time.isoformat, datetime.time.fromisoformat),
    datetime.timedelta: (in_seconds, lambda number: datetime.timedelta(seconds=number)),
    decimal.Decimal: (str, lambda number: decimal.Decimal(str(number))),
    uuid.UUID: (str, uuid.UUID),
    pathlib.Path: (str, pathlib.Path),
    pathlib.PurePath: (str, pathlib.PurePath),
    bytes: (_write_bytes, lambda text: base64.b64decode(text, validate=True)),
    bytearray: (_write_bytes, lambda text: bytearray(base64.b64decode(text, validate=True))),
}


def scalar_of(kind: Any) -> type | None:
    return next((base for base in getattr(kind, "__mro__", ()) if base in SCALARS), None)
