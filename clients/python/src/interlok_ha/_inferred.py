"""Serves programs that call steps from plain tasks and threads, as with asyncio.gather.

This module infers their structure, and gets no new rule. each() and parallel() declare theirs; see _scope.py.
"""

import asyncio
import collections
import contextvars
import logging
import math
import sys
import threading
import time
from collections.abc import Callable
from typing import NamedTuple, NoReturn

from ._branch import caller
from ._socket import Json

REPLAY_WAIT = 5.0  # how many seconds a new step waits until parallel parts have reached the steps of earlier attempts
WARN_AFTER = 10.0  # how many seconds a step waits for the others before that is logged
SLEEP = "(sleep)"
SLEEP_TOLERANCE_MS = 1000  # by how much parallel sleeps may differ


class Entry(NamedTuple):
    """A call of a step or a sleep."""

    caller: object  # a task or a thread
    number: int  # counts all calls of the attempt
    ms: int  # the length of a sleep


# The first call in this context. It stands for a branch of the workflow, because a pool uses its threads again.
first_entry: contextvars.ContextVar[Entry | None] = contextvars.ContextVar("interlok_ha.first", default=None)


def has_raised(part: object) -> bool:
    """Return whether a task has ended with an exception. Of a thread that is not known, so it may have."""
    if not isinstance(part, asyncio.Task):
        return True
    return part.done() and (part.cancelled() or part.exception() is not None)


class Parts:
    """The tasks and threads of an attempt. The attempt's lock guards the fields."""

    def __init__(
        self, lock: threading.RLock, unreached: dict[str, Json], begun: str, give_up: Callable[[str], NoReturn]
    ) -> None:
        self.lock, self._unreached, self.give_up = lock, unreached, give_up
        self.root: object = None  # the task or thread that runs the function
        self._outer: BaseException | None = None  # what the program was handling when it started the event loop
        self._parallel = False  # whether another task or thread has called a step
        self._begun = begun  # the step that began last, until the function reaches it
        self._caught_up = False  # whether the unreached steps are no longer awaited
        self._erred: list[object] = []  # the parallel tasks and threads in which a step has raised Permanent
        self._beside = 0  # steps in progress, without those that wait for the others
        self._open = collections.Counter[str]()  # steps in progress, by name
        self._last: dict[str, tuple[Entry, Entry]] = {}  # for each name, its last call and the first of that branch
        self._entered = 0
        self._advanced = 0.0  # when the function last reached a completed step, or the search began
        self.searching = False

    def bind(self) -> None:
        self.root, self._outer = caller(), sys.exc_info()[1]

    def reach(self, slot: str) -> None:
        if slot in self._unreached:
            self._advanced = time.monotonic()
        if slot == self._begun:
            self._begun = ""
            self._caught_up |= caller() is self.root and bool(self._erred)

    def advances(self) -> bool:
        """Return whether the function may still be on its way to further completed steps."""
        return bool(self._unreached) and time.monotonic() - self._advanced < REPLAY_WAIT

    def search(self) -> None:
        """Prepare to end an attempt whose code may have changed.

        New steps raise Suspended, which frees their locks, and completed ones still replay. The run is given up only
        if the parallel parts do not call them all even then.
        """
        self.searching, self._advanced = True, time.monotonic()

    def note_error(self) -> None:
        if caller() is not self.root:
            self._erred.append(caller())

    def handles_error(self) -> bool:
        """Return whether the function itself is calling from an except or finally block, after a parallel part's error.

        The other parts of an asyncio.gather or a thread pool go on then, and a refund must not overtake them. Later
        steps must not wait, because a task in the background may be waiting for them.
        """
        handling = caller() is self.root and sys.exc_info()[1] is not self._outer
        return handling and any(map(has_raised, self._erred))

    def check_order(self, name: str, ms: int) -> None:
        """Give the run up if another attempt could number this call differently.

        Parallel branches arrive in another order when completed steps return at once. The function itself makes its
        calls in the same order each time, even if it gathers them.
        """
        self._entered += 1
        entry, first = Entry(caller(), self._entered, ms), first_entry.get()
        if first is None or first.caller is not entry.caller:
            first_entry.set(first := entry)
        last, branch = self._last.get(name, (entry, first))
        self._last[name] = entry, first
        if entry.caller is self.root:
            return
        self._parallel = True
        beside = branch is not first and first.number < last.number
        if name != SLEEP and (beside or self._open[name]):
            self.give_up(
                f"two steps named {name} run at once or in parallel tasks, so their results could be swapped; "
                "use each() or parallel(), and start the run anew"
            )
        overlaps = self._open[name] and first is not entry  # branches that begin with their sleep keep their order
        if (beside or overlaps) and abs(ms - last.ms) > SLEEP_TOLERANCE_MS:
            self.give_up(
                f"parallel tasks sleep for {last.ms / 1000:g} s and {ms / 1000:g} s, and these could be swapped; "
                "use each() or parallel(), and start the run anew"
            )

    def count(self, name: str, change: int, waits: bool) -> None:
        """Record that a step is in progress, or no longer, and whether it waits for the others."""
        with self.lock:
            self._open[name] += change
            self._beside += 0 if waits else change

    def others_busy(self) -> bool:
        return self._beside > 0

    def refuse_overtaking(self, slot: str) -> None:
        if self.others_busy():
            self.give_up(
                f"the plain step {slot} follows an error while parallel steps go on, and could overtake them; "
                "make it async, or use each_async() or parallel_async()"
            )

    def busy(self) -> bool:
        with self.lock:
            return any(self._open.values()) or self.searching and self.advances()

    def excusable(self) -> bool:
        """Return whether an excuse would end the caller's wait; see awaited."""
        return self._parallel and (not self._begun or caller() is self.root)

    def awaited(self, excuse: bool) -> str:
        """Describe a step of an earlier attempt for which a new step has to wait, or return "".

        With `excuse` parallel parts count as held up, for example by a semaphore. A parallel step still waits for a
        refund that has begun, because a task group may have cancelled it before that refund, and would do so again.
        """
        with self.lock:
            self._caught_up |= excuse and self._parallel
            if self._unreached and not self._caught_up:
                return f"{next(iter(self._unreached))}, which this run has completed"
            if self._begun and caller() is not self.root:
                return f"{self._begun}, which this run has begun after an error"
        return ""


class Turn:
    """Keeps a step that handles an error from overtaking the parallel parts."""

    def __init__(self, parts: Parts) -> None:
        self._parts, self.waits = parts, parts.handles_error()
        self._quiet = 0  # how often in a row it has seen no other step in progress
        self._warn_at = time.monotonic() + WARN_AFTER

    def has_come(self, slot: str, run: object) -> bool:
        if not self.waits or self._quiet > 1:  # a single look could fall between two steps of a parallel part
            return True
        self._quiet = 0 if self._parts.others_busy() else self._quiet + 1
        if time.monotonic() >= self._warn_at:
            self._warn_at = math.inf
            logging.getLogger("interlok_ha").warning(
                "The step %s of the run %s follows an error, and waits until no parallel step is in progress; "
                "if one is endless or waits for it, use each() or parallel()",
                slot,
                run,
            )
        return False
