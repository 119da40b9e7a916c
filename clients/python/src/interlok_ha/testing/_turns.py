"""Decides which run of each order key may work."""

import collections

from ._run import Run


class Turns:
    """Has a queue for each workflow and order key. The first run of a queue holds the turn."""

    def __init__(self) -> None:
        self._queues: dict[tuple[str, str], collections.OrderedDict[Run, None]] = {}
        # A cancelled run stays in its queue until the run itself and all its descendants have stopped. _keepers maps
        # each cancelled run to its keepers, which are those of these runs that have not stopped yet.
        self._keepers: dict[Run, dict[Run, None]] = {}
        self._kept: dict[Run, list[Run]] = {}  # This maps each keeper to the cancelled runs that wait for it.

    def join(self, run: Run) -> None:
        """Put a run at the back of its queue, if it has a key."""
        if run.order_key:
            self._queues.setdefault((run.workflow, run.order_key), collections.OrderedDict())[run] = None

    def keep(self, run: Run, descendants: list[Run]) -> None:
        """Keep the turn of a run that is about to be cancelled, until the run and these descendants have stopped."""
        self._keepers[run] = dict.fromkeys([*descendants, run])
        for keeper in self._keepers[run]:
            self._kept.setdefault(keeper, []).append(run)

    def leave(self, run: Run) -> list[Run]:
        """Record that a run has stopped, and return the runs that get a turn because of that."""
        leavers = [] if run in self._keepers else [run]
        for cancelled in self._kept.pop(run, []):
            del self._keepers[cancelled][run]
            if not self._keepers[cancelled]:
                del self._keepers[cancelled]
                leavers.append(cancelled)

        return [successor for leaver in leavers if (successor := self._remove(leaver))]

    def _remove(self, run: Run) -> Run | None:
        """Remove a run from its queue, and return the run to which it passes the turn, if any."""
        queue = self._queues.get((run.workflow, run.order_key))
        if not queue or run not in queue:
            return None

        had_turn = self.holder_before(run) is None
        del queue[run]
        return next(iter(queue), None) if had_turn else None

    def holder_before(self, run: Run) -> Run | None:
        """Return the holder of the turn for which a run waits, if it does."""
        queue = self._queues.get((run.workflow, run.order_key))
        if not queue or run not in queue:
            return None

        holder = next(iter(queue))
        return None if holder is run else holder

    def describe(self, holder: Run) -> str:
        """Name the run that keeps others waiting: the run that has the turn, or one of its descendants."""
        keeper = next(iter(self._keepers.get(holder, [])), holder)
        if keeper is holder:
            return f"the run {holder.id}, which has the same order key"
        return f"the run {keeper.id} of {keeper.workflow}, which keeps the turn of the cancelled run {holder.id}"
