"""Words the error of a constructor for a run's record, which readers see."""

import sys
from typing import Any, cast

# The parts of pydantic's messages that come from the model, and not from the input.
_CONSTRAINTS = {"expected", "gt", "ge", "lt", "le", "multiple_of", "min_length", "max_length", "pattern", "class_name"}


def reason(error: Exception) -> str:
    """Return the text of an error, without the input that pydantic quotes."""
    if not isinstance(error, getattr(sys.modules.get("pydantic_core"), "ValidationError", ())):
        return str(error)
    found = cast(Any, error).errors()
    return "; ".join(f"{'.'.join(map(str, each['loc'])) or 'the value'}: {_message(each)}" for each in found)


def _message(error: dict[str, Any]) -> str:
    """Return the message of one of pydantic's errors, or its code if the message may be made from the input."""
    context = error.get("ctx", {})
    is_of_validator = isinstance(context.get("error"), ValueError | AssertionError)  # the program has worded it
    return str(error["msg"] if is_of_validator or context.keys() <= _CONSTRAINTS else error["type"])
