"""Decides whether the stored timeout of a wait still counts."""

from ._socket import Json

TOLERANCE_MS = 1000  # Two timeouts may differ by so much and still count as equal.


def replaces(wait: Json, stored: Json) -> bool:
    """Return whether a wait is a different one than the stored wait: it shares no signal with it, and lasts longer."""
    if not stored["signals"] or wait.get("ms", 0) <= stored["ms"] + TOLERANCE_MS:
        return False
    return _names(stored).isdisjoint(_names(wait))


def _names(wait: Json) -> set[str]:
    return {signal.rpartition("#")[0] for signal in wait.get("signals", [])}


class LastTimeouts:
    """The waits that have timed out, and that no step has followed. The attempt's lock guards it.

    Unchanged code replays such a timeout like any other outcome. But no step has acted on it, so changed code may also
    leave the wait out, replace it, or put steps before it.
    """

    def __init__(self, waits: dict[str, Json]) -> None:
        self._waits = waits
        self._unpassed = {slot.rpartition("#")[2].rstrip("0123456789"): slot for slot in waits}  # The keys are paths.
        self._reopened: set[str] = set()

    def passes(self, path: str, slot: str, wait: Json) -> bool:
        """Return whether a call in a branch repeats a wait whose timeout still counts. If so, that timeout is final."""
        if self._unpassed.get(path) != slot or slot in self._reopened or replaces(wait, self._waits[slot]):
            return False
        del self._unpassed[path]
        return True

    def reopen(self, path: str) -> list[str]:
        """Withdraw the timeouts that unchanged code passes before a new step in a branch, and return their waits."""
        around = (path[:end] for end in range(len(path) + 1))
        waits = [self._unpassed[branch] for branch in around if branch in self._unpassed]
        self._reopened.update(waits)
        return waits
