"""Compares the calls of an attempt with the recorded ones."""

import logging
import os
from collections.abc import Iterable

from ._identity import MAX_DEPTH, digest, is_defined
from ._socket import Json

_PROCESS = os.urandom(4).hex()


def _series(slot: str) -> str:
    """Return the name of a step with its branch."""
    return slot.rstrip("0123456789")


class Calls:
    """Finds calls whose order has changed. The attempt's lock guards it.

    Arguments may differ, as a time does. A call has moved if its record lies at the position of another call, or if
    its position was recorded for another item of the same list in the run's data.

    A random choice among a few servers looks the same. But a set keeps its order within a process, and only parallel
    parts end in another order. If neither explains a move, the step is recorded as one whose arguments vary.
    """

    def __init__(self, task: Json) -> None:
        self.parallel = False  # whether a call has run outside of the function's own task or thread
        self._run = task.get("id")
        self._steps: dict[str, Json] = task.get("steps", {})
        self._recorded: dict[str, Json] = task.get("tried", {}) | self._steps
        self._varying = {_series(slot) for slot, call in self._recorded.items() if call.get("varies")}
        self._replayed: set[str] = set()  # the functions whose results were replayed
        self._lists: dict[str, str] = {}  # for each text in a list of the input or of a result, where that list is
        # Both have slots by series and digest.
        self._calls: dict[tuple[str, str], str] = {}  # the calls that have not found their record
        self._records: dict[tuple[str, str], str] = {}  # the records that have gone to other arguments
        given = task.get("input")
        if isinstance(given, dict) and isinstance(given.get("args"), list):  # arguments are no items of a list
            given = given | {"args": dict(enumerate(given["args"]))}
        self.note_data(given, "")

    def note_data(self, value: object, place: str, listed: bool = False, depth: int = 0) -> None:
        """Record the items of the lists in the input or in a result."""
        if isinstance(value, str) and listed:
            self._lists.setdefault(value, place)
        elif isinstance(value, list) and depth < MAX_DEPTH:
            for item in value:
                self.note_data(item, place, True, depth + 1)
        elif isinstance(value, dict) and depth < MAX_DEPTH:
            for name, field in value.items():
                self.note_data(field, f"{place}/{name!s:.64}", listed, depth + 1)

    def check(self, slot: str, call: Json, args: Iterable[object] = ()) -> str:
        """Complete the description of a call, and return how it contradicts the journal, or ""."""
        if function := self._steps.get(slot, {}).get("function"):
            if function != call["function"] and is_defined(function):
                return f"it calls {call['function']} as the step {slot}, where this run has called {function}"
            self._replayed.add(function)
        call["process"] = f"{_PROCESS}{os.getpid():x}"
        if item := next((a for a in args if type(a) is str and a in self._lists), ""):
            call["item"] = f"{digest(self._lists[item])[:8]}:{digest(item)}"
        if _series(slot) not in self._varying:
            origin, how = self._move(slot, call)
            if not how or self.parallel or self._recorded[origin].get("process") != call["process"]:
                return how
            self._varying.add(_series(slot))
            logging.getLogger("interlok_ha").warning(
                "The run %s replays by position, although %s; if the order matters, use each()", self._run, how
            )
        call["varies"] = True
        return ""

    def _move(self, slot: str, call: Json) -> tuple[str, str]:
        """Return the slot of a record that has gone to another call, and a description. Both may be empty."""
        record = self._recorded.get(slot, {})
        if record.get("digest") == call["digest"]:
            return "", ""
        was, now = record.get("item", ""), call.get("item", "")
        if was != now and was.partition(":")[0] == now.partition(":")[0]:
            return slot, f"it calls the step {slot} for another item of the list than before"
        own, recorded = (_series(slot), call["digest"]), (_series(slot), record.get("digest", ""))
        self._calls[own] = self._records[recorded] = slot
        for key in own, recorded:
            if key in self._calls and (origin := self._records.get(key)):
                return origin, f"it calls the step {self._calls[key]} with the arguments that {origin} had"
        return "", ""

    def replaces_none(self, call: Json, unreached: Iterable[Json]) -> bool:
        """Return whether the journal shows that a release has not put this new call in the place of a completed one."""
        known = {record.get("function") for record in self._recorded.values()} - {None}
        steps = [record for record in unreached if "function" in record]
        missing = {record["function"] for record in steps}
        if not known or any(record.get("digest") == call.get("digest") for record in steps):
            return False
        return all(map(is_defined, missing)) and (call.get("function") in known or missing <= self._replayed)
