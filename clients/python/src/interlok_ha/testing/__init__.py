"""Runs workflows in unit tests, without a cluster. The program interlok-ha has to be in PATH, and runs the engine.

`run` calls one workflow or step::

    assert testing.run(orders, order, signals={"paid": 20}, replay=True) == "shipped"

Within an `Instance`, the application itself can start runs, send signals and wait::

    with testing.Instance(), TestClient(app) as client:
        client.post("/orders/17")
        client.post("/orders/17/paid")
        assert orders.wait("17") == "shipped"

While a test waits for a result and no step runs, the clock of the runs jumps to the end of the next sleep, back-off or
timeout. Schedules start no runs.
"""

import asyncio
import contextlib
import datetime
import inspect
import os
import time
from collections.abc import Callable, Coroutine, Iterable, Mapping
from typing import Any, overload

from .. import _django, _sqlalchemy_writes
from .._branch import caller
from .._errors import Error
from .._socket import Json
from .._workflow import Workflow
from ._program import program
from ._runner import POLL, Runner

__all__ = ["Instance", "run", "run_async"]

Signals = Mapping[str, object] | Iterable[tuple[str, object]]

_SOCKET = "INTERLOK_HA_SOCKET"
_PATIENCE_MS = 10_000  # For this long, another thread may still end a deadlock.
_MAX_ADVANCE = 200 * 365 * 86400  # These seconds outlast any sleep.


class Instance:
    """Stands in for an instance during a `with` block, and begins without runs.

    Workflows run with and without launch(). With `replay`, each is replayed before every step and at its end, and is
    given up unless it repeats its calls, their arguments and its result. Each step still runs once.
    """

    def __init__(self, *, replay: bool = False) -> None:
        self._replay = replay
        self._target: Workflow[..., Any] | None = None  # `run` sets it.
        self._loop: asyncio.AbstractEventLoop | None = None

    def __enter__(self) -> Instance:
        loop, self._loop = self._loop, None
        patience = 0 if self._target else _PATIENCE_MS
        self._socket = program.call("open", replay=self._replay, deadlockMs=patience)["socket"]

        with contextlib.ExitStack() as cleanup:
            cleanup.callback(_set_socket, os.environ.get(_SOCKET))
            _set_socket(self._socket)
            cleanup.enter_context(_django.guard_transactions())
            cleanup.enter_context(_sqlalchemy_writes.sparing_test())

            self._runner = Runner(self._command, self._target, loop)
            cleanup.callback(self._runner.close)
            self._runner.start()
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *error: object) -> None:
        self._cleanup.close()

    async def __aenter__(self) -> Instance:
        """Do the same as `with`, and run async workflows in the event loop of the test."""
        self._loop = asyncio.get_running_loop()
        return self.__enter__()

    async def __aexit__(self, *error: object) -> None:
        await asyncio.to_thread(self.__exit__)

    def advance(self, seconds: float | datetime.timedelta = 0) -> None:
        """Let this much time pass for the runs, and return once each has ended or waits."""
        if isinstance(caller(), asyncio.Task):
            raise Error("advance() would block the event loop; await advance_async() instead")

        seconds = seconds.total_seconds() if isinstance(seconds, datetime.timedelta) else seconds
        left = round(min(seconds, _MAX_ADVANCE) * 1000)
        self._runner.serve_new_workflows()
        while True:
            skip = self._command("skip", ms=max(0, left))
            left -= skip["skippedMs"]
            if skip["busy"]:
                time.sleep(POLL)
            elif left <= 0:
                return

    async def advance_async(self, seconds: float | datetime.timedelta = 0) -> None:
        """Do the same as advance without blocking the event loop."""
        await asyncio.to_thread(self.advance, seconds)

    def _command(self, op: str, **fields: object) -> Json:
        return program.call(op, socket=self._socket, **fields)


def _set_socket(path: str | None) -> None:
    os.environ.pop(_SOCKET, None)
    if path is not None:
        os.environ[_SOCKET] = path


class _Single(Instance):
    """The instance of one call of `run`."""

    def __init__(self, target: Any, args: tuple[Any, ...], kwargs: Json, replay: bool) -> None:
        super().__init__(replay=replay)
        self._results: list[object] = []  # A target that is no workflow returns its result here.
        if not isinstance(target, Workflow):
            target, args, kwargs = _around(target, args, kwargs, self._results), (), {}
        self._target, self._args, self._kwargs = target, args, kwargs

    def run(self, id: str, signals: Signals) -> Any:
        target = self._target
        assert target
        self._runner.keep_for_test(target.name, id)
        target._start(id, self._args, self._kwargs)
        for n, (name, value) in enumerate(signals.items() if isinstance(signals, Mapping) else signals):
            target._send(id, name, value, f"test-{n}")

        self._runner.run_kept()
        result = target.wait(id)
        return self._results[-1] if self._results else result


def _around(fn: Callable[..., Any], args: tuple[Any, ...], kwargs: Json, results: list[object]) -> Workflow[..., Any]:
    """Return a workflow that calls a step, or a function with steps, and appends its result to `results`."""

    def plain() -> None:
        results.append(fn(*args, **kwargs))

    async def awaiting() -> None:
        results.append(await fn(*args, **kwargs))

    if not callable(fn):
        raise TypeError(f"run() needs a workflow or a step, not a {type(fn).__name__}; write run(orders, order)")
    is_async = inspect.iscoroutinefunction(inspect.unwrap(fn, stop=inspect.iscoroutinefunction))
    return Workflow(awaiting if is_async else plain, {"name": "test", "cron": "", "attempts": 1})


@overload
def run[R](target: Workflow[..., R] | Callable[..., Coroutine[Any, Any, R]], /, *args: Any, **kwargs: Any) -> R: ...


@overload
def run[R](target: Callable[..., R], /, *args: Any, **kwargs: Any) -> R: ...


def run(
    target: Any, /, *args: Any, run_id: str = "test", signals: Signals = (), replay: bool = False, **kwargs: Any
) -> Any:
    """Run a workflow or a step in an `Instance` of its own, and return the result, or raise Failed or GivenUp.

    `signals` are there from the start, as a dict or as pairs of name and value. A plain function runs in the calling
    thread, so it shares the test's connection to a database. A step alone is tried once, unless it has `attempts`.
    """
    single = _Single(target, args, kwargs, replay)
    with single:
        return single.run(run_id, signals)


async def run_async(
    target: Any, /, *args: Any, run_id: str = "test", signals: Signals = (), replay: bool = False, **kwargs: Any
) -> Any:
    """Do the same as run in the event loop of the test."""
    single = _Single(target, args, kwargs, replay)
    async with single:
        return await asyncio.to_thread(single.run, run_id, signals)
