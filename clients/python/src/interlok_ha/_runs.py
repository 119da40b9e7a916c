"""Reading and cancelling the runs of a workflow."""

import builtins
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Literal

from . import _socket
from ._socket import Json

State = Literal["running", "given-up", "done", "failed", "cancelled"]
Phase = Literal["working", "queued", "sleeping", "retrying", "waiting"]


@dataclass(frozen=True)
class CompletedStep:
    """A call of a step that has returned a result, which is in its stored form."""

    name: str
    branch: str  # "2.7" is the seventh branch of the second each() or parallel(); empty outside of branches
    result: Any
    ended: datetime
    took: timedelta


@dataclass(frozen=True)
class RunState:
    """How far a run has come. Values are in their stored form, and a list has neither values nor steps."""

    id: str
    state: State
    phase: Phase | None  # None unless the run is running
    error: str | None  # why the run has not succeeded, or is retrying
    started: datetime
    updated: datetime
    wakes: datetime | None  # when a waiting run goes on by itself
    input: Any
    result: Any
    steps: list[CompletedStep]
    partial: bool  # the run has ended, and its input and steps were evicted


class Runs:
    """The methods of a workflow that read and cancel its runs, on any instance. A workflow calls them in a step."""

    name: str

    def state(self, id: str) -> RunState:
        """Return the state of a run with its completed steps, without waiting for its end, or raise Unknown."""
        return _run_state(_socket.post("state", self._name(id)))

    async def state_async(self, id: str) -> RunState:
        """Do the same as state without blocking the event loop."""
        return _run_state(await _socket.post_async("state", self._name(id)))

    def list(
        self, *, state: State | None = None, phase: Phase | None = None, after: str | None = None, limit: int = 100
    ) -> builtins.list[RunState]:
        """Return up to 10,000 runs, the one that was started last first. `after` is the last id of the page before."""
        query = {"workflow": self.name, "state": state, "phase": phase, "after": after, "limit": limit}
        return [_run_state(run) for run in _socket.post("list", query)["runs"]]

    async def list_async(
        self, *, state: State | None = None, phase: Phase | None = None, after: str | None = None, limit: int = 100
    ) -> builtins.list[RunState]:
        """Do the same as list without blocking the event loop."""
        query = {"workflow": self.name, "state": state, "phase": phase, "after": after, "limit": limit}
        return [_run_state(run) for run in (await _socket.post_async("list", query))["runs"]]

    def cancel(self, id: str) -> bool:
        """Cancel a run and its children, or raise Unknown. Return False if the run is done or has failed.

        It returns once the cancel is committed, and compensations may follow. Repeating it does not cut them off.
        """
        return bool(_socket.post("cancel", self._name(id))["cancelled"])

    async def cancel_async(self, id: str) -> bool:
        """Do the same as cancel without blocking the event loop."""
        return bool((await _socket.post_async("cancel", self._name(id)))["cancelled"])

    def _name(self, id: str) -> Json:
        if not isinstance(id, str):
            raise TypeError(f"the id of a run must be a str, not {type(id).__name__}")
        return {"workflow": self.name, "id": id}


def _time(ms: int) -> datetime:
    return datetime.fromtimestamp(ms / 1000, UTC)


def _completed_step(step: Json) -> CompletedStep:
    took = timedelta(microseconds=step["tookUs"])
    return CompletedStep(step["name"], step.get("branch", ""), step.get("result"), _time(step["endedMs"]), took)


def _run_state(run: Json) -> RunState:
    return RunState(
        id=run["id"],
        state=run["state"],
        phase=run.get("phase"),
        error=run.get("error"),
        started=_time(run["startedMs"]),
        updated=_time(run["updatedMs"]),
        wakes=_time(run["wakesMs"]) if "wakesMs" in run else None,
        input=run.get("input"),
        result=run.get("result"),
        steps=[_completed_step(step) for step in run.get("steps", [])],
        partial=run.get("partial", False),
    )
