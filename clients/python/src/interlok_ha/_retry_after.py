"""The pause that a busy receiver demands."""

import datetime
import email.utils
import math
import time

from ._scalars import Duration, in_ms, in_seconds

_LONGEST = 100 * 365 * 24 * 3600  # An instance stores no pause of more seconds.


class RetryAfter(Exception):
    """Raise this in a step, so that its next try does not begin before `seconds` have passed::

        raise RetryAfter("the gateway is busy", response.headers.get("Retry-After"))

    `error` is a text or an exception. `seconds` is a number, a timedelta, or the value of the header Retry-After. The
    step's usual pause applies if that is longer, or if `seconds` is None. The try counts like any other, and the next
    one has the same idempotency key.
    """

    def __init__(self, error: str | BaseException, seconds: Duration | str | None) -> None:
        super().__init__(error, seconds)

        pause = _read_header(seconds) if isinstance(seconds, str) else in_seconds(seconds or 0)
        if not isinstance(pause, int | float) or math.isnan(pause):
            raise ValueError(f'{seconds!r:.64} is no pause for the error {error!s:.200}; write RetryAfter("busy", 30)')
        self._ms = in_ms(max(0, min(pause, _LONGEST)))

    def __str__(self) -> str:
        return str(self.args[0])


def _read_header(text: str) -> float | None:
    """Return the seconds for a number or a date, or None for any other text."""
    try:
        return float(text or 0)
    except ValueError:
        pass

    try:
        date = email.utils.parsedate_to_datetime(text)
    except ValueError:
        return None
    return date.replace(tzinfo=date.tzinfo or datetime.UTC).timestamp() - time.time()


def pause_ms(error: BaseException) -> int:
    """Return the longest pause that an exception, its causes or the members of its group demand, or 0."""
    longest = 0
    todo: list[BaseException | None] = [error]
    seen = set()
    while todo:
        e = todo.pop()
        if e is None or id(e) in seen:
            continue
        seen.add(id(e))

        if isinstance(e, RetryAfter):
            longest = max(longest, getattr(e, "_ms", 0))  # A subclass may have skipped the constructor.
        if isinstance(e, ExceptionGroup):
            todo += e.exceptions
        todo.append(e.__cause__)
    return longest
