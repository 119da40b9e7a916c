"""How an exception of the user's code is logged and stored."""

import logging
import os
import re
import traceback

from ._attempt import current
from ._errors import Cancelled, Permanent, Suspended, log
from ._identity import is_users
from ._retry_after import pause_ms
from ._socket import Json

MAX_ERROR = 4 << 10

# SQLAlchemy lists the parameters of a failed statement. Later errors of its session quote that text without a cause.
_PARAMETERS = re.compile(r"\n\[parameters: .*?(?=\n\(Background on this error|\Z)", re.DOTALL)


def failure(e: BaseException, task: Json, slot: str = "") -> Json:
    """Log an exception of a step or of the workflow's function, and return its report."""
    try:
        said = _PARAMETERS.sub("", str(e))
    except Exception:  # its method __str__ is faulty, and the error must be reported all the same
        said = traceback.format_exception_only(e)[0].strip()
    text, place = said or type(e).__name__, ""
    if not isinstance(e, Permanent):
        text, place = f"{type(e).__name__}: {said}", f" ({_place(e)})"
    if isinstance(e, AttributeError | TypeError) and (attempt := current.get()) and attempt.unconverted:
        place += (
            f"; the stored result of {attempt.unconverted} is plain JSON, because it predates the step's annotation "
            "or did not fit it; if that is the cause, let the workflow accept both"
        )
    text = _cut(text, MAX_ERROR - len(place.encode(errors="replace"))) + _cut(place, MAX_ERROR)
    if not _is_planned(e):
        level, what = (logging.WARNING, f"The step {slot} of the run") if slot else (logging.ERROR, "The run")
        log.log(level, "%s %s of %s has raised an error", what, task.get("id"), task.get("workflow"), exc_info=e)

    report = {"op": "fail", "error": text, "permanent": isinstance(e, Permanent)}
    if ms := pause_ms(e):
        report["ms"] = ms
    return report


def _cut(text: str, size: int) -> str:
    return text.encode(errors="replace")[:size].decode(errors="ignore")


def _is_planned(e: BaseException) -> bool:
    if type(e) is BaseExceptionGroup:  # that of a task group
        return all(map(_is_planned, e.exceptions))
    return isinstance(e, Suspended | Cancelled)


def _place(e: BaseException) -> str:
    """Return the innermost line of the user's code, or else of a library."""
    best, place = (False, False), ""
    for frame, line in traceback.walk_tb(e.__traceback__):
        path = frame.f_code.co_filename
        foreign = os.path.dirname(path) != os.path.dirname(__file__)
        rank = foreign, not path.startswith("<") and is_users(frame.f_globals.get("__name__", ""), path)
        if rank >= best:
            best, place = rank, f"{path}:{line}"
    return place
