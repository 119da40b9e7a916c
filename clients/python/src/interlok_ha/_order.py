"""The order keys of runs."""

import inspect
import uuid
from collections.abc import Callable
from typing import Any

from . import _hints
from ._attempt import Attempt
from ._branch import Branch
from ._errors import log
from ._identity import is_plain_text
from ._socket import Json

MAX_KEY = 700  # bytes

KeyFunction = Callable[..., str | int | uuid.UUID]


def check_key(key: str) -> None:
    """Raise ValueError if an instance would refuse an order key."""
    if not key or not is_plain_text(key, MAX_KEY):
        raise ValueError(f"the order key {key[:64]!r} must be 1 to {MAX_KEY} bytes of UTF-8 without control characters")


class Order:
    """The option order_by of a workflow with this signature."""

    def __init__(self, workflow: str, signature: inspect.Signature, function: KeyFunction) -> None:
        self._workflow = workflow
        self._signature = signature
        self._function = function
        self._has_warned = False

        if not callable(function) or inspect.iscoroutinefunction(function) or not self._takes_arguments():
            empty = inspect.Parameter.empty
            bare = [p.replace(annotation=empty, default=empty) for p in signature.parameters.values()]
            raise TypeError(
                f"order_by must be a plain function that takes all arguments of the workflow {workflow} in order; "
                f"write order_by=lambda {str(inspect.Signature(bare))[1:-1]}: KEY"
            )

    def _takes_arguments(self) -> bool:
        parameters = self._signature.parameters.values()
        if any(p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD) for p in parameters):
            return True  # Only a start shows which arguments there are.

        args = [p.name for p in parameters if p.kind != p.KEYWORD_ONLY]
        kwargs = {p.name: p.name for p in parameters if p.kind == p.KEYWORD_ONLY}
        try:
            bound = _hints.signature(self._function).bind(*args, **kwargs)
        except ValueError:  # Some built-in functions have no signature.
            return True
        except TypeError:
            return False

        # A parameter that is named after one argument and receives another would silently give a wrong key.
        return all(given == name for name, given in bound.arguments.items() if name in args and given in args)

    def key(self, args: tuple[Any, ...], kwargs: Json) -> str:
        """Return the key of a start, which does not depend on whether an argument is named or left to its default."""
        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        key = self._function(*bound.args, **bound.kwargs)

        # The text of an enum can be its name, and that of other objects can depend on the process.
        if isinstance(key, int):
            return str(int(key))
        if isinstance(key, uuid.UUID):
            return str(key)
        if not isinstance(key, str):
            raise TypeError(f"order_by of {self._workflow} must return a str, int or UUID, not {type(key).__name__}")

        check_key(key)
        return key

    def note_spawn(self, parent: Attempt, branch: Branch, key: str) -> None:
        """Record that a branch starts a child, and warn once if parallel branches use the same order key.

        Each start is compared only with the previous start that has the same key. That is enough, because the order of
        all starts is fixed if no two consecutive starts run in parallel.
        """
        if not branch.race_path:
            return

        with parent.lock:
            last = parent.keyed_spawns.get((self._workflow, key), branch)
            parent.keyed_spawns[self._workflow, key] = branch

        if branch.races_with(last) and not self._has_warned:
            self._has_warned = True
            log.warning(
                "Parallel branches of the run %s of %s start children of %s with the same order key, so these run in "
                "any order; to keep the order of the items, call spawn() in a plain loop",
                parent.task["id"],
                parent.task["workflow"],
                self._workflow,
            )
