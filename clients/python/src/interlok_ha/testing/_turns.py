"""Decides which run of each order key may work."""

import collections
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._engine import Run


class Turns:
    """Has a queue for each workflow and order key. The first run of a queue holds the turn."""

    def __init__(self) -> None:
        self._queues: dict[tuple[str, str], collections.OrderedDict[Run, None]] = {}

    def join(self, run: "Run") -> None:
        """Put a run at the back of its queue, if it has a key."""
        if run.order_key:
            self._queues.setdefault((run.workflow, run.order_key), collections.OrderedDict())[run] = None

    def leave(self, run: "Run") -> "Run | None":
        """Remove a run from its queue, and return the run to which it passes the turn, if any."""
        queue = self._queues.get((run.workflow, run.order_key))
        if not queue or run not in queue:
            return None

        had_turn = self.holder_before(run) is None
        del queue[run]
        return next(iter(queue), None) if had_turn else None

    def holder_before(self, run: "Run") -> "Run | None":
        """Return the holder of the turn for which a run waits, if it does."""
        queue = self._queues.get((run.workflow, run.order_key))
        if not queue or run not in queue:
            return None

        holder = next(iter(queue))
        return None if holder is run else holder
