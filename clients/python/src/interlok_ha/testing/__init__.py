"""Runs workflows in unit tests, without an instance.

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
import collections
import contextlib
import contextvars
import copy
import datetime
import inspect
import json
import os
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from typing import Any, TypeVar, overload

from .. import _django, _worker
from .._attempt import Attempt
from .._branch import caller
from .._errors import Error, Suspended
from .._socket import Json, encode
from .._workflow import Workflow, defined
from ._run import Post, Run
from ._server import Server, spawn

__all__ = ["Instance", "run", "run_async"]

R = TypeVar("R")
Signals = Mapping[str, object] | Iterable[tuple[str, object]]

_SOCKET = "INTERLOK_HA_SOCKET"


class Instance:
    """Stands in for an instance during a `with` block, and begins without runs.

    Workflows run with and without launch(). With `replay`, each is replayed before every step and at its end, and is
    given up unless it repeats its calls, their arguments and its result. Each step still runs once.
    """

    def __init__(self, *, replay: bool = False) -> None:
        self._replay = replay
        self._workflows = collections.ChainMap[str, Workflow[..., Any]]({}, defined)
        self._attempts: dict[str, Attempt] = {}
        self._root = ("", "")  # the run that `run` has started
        self._inline = collections.deque[Attempt]()  # of that run and its children, for the thread of the test
        self._loop: asyncio.AbstractEventLoop | None = None

    def __enter__(self) -> "Instance":
        self._server = Server(self._place, self._replay)
        self._engine, self._cleanup = self._server.engine, contextlib.ExitStack()
        self._previous, os.environ[_SOCKET] = os.environ.get(_SOCKET), self._server.path
        self._cleanup.enter_context(_django.guard_transactions())
        self._earlier = _worker._latest
        return self

    def __exit__(self, *error: object) -> None:
        if _worker._latest and _worker._latest is not self._earlier:  # it would serve the next test too
            _worker._latest._retire()
        self._server.close()
        for attempt in list(self._attempts.values()):
            attempt.abandoned = True
        self._cleanup.close()
        self._loop = None
        os.environ.pop(_SOCKET, None)
        if self._previous is not None:
            os.environ[_SOCKET] = self._previous

    async def __aenter__(self) -> "Instance":
        """Do the same as `with`, and run async workflows in the event loop of the test."""
        self._loop = asyncio.get_running_loop()
        return self.__enter__()

    async def __aexit__(self, *error: object) -> None:
        await asyncio.to_thread(self.__exit__)

    def advance(self, seconds: float | datetime.timedelta = 0) -> None:
        """Let this much time pass for the runs, and return once each has ended or waits."""
        if isinstance(caller(), asyncio.Task):
            raise Error("advance() would block the event loop; await advance_async() instead")
        engine = self._engine
        with engine.changed:
            left = (seconds.total_seconds() if isinstance(seconds, datetime.timedelta) else seconds) * 1000
            while engine.changed.wait_for(lambda: not engine.is_busy()) and left > 0:
                jump = max(0, min(left, engine.next_due() - engine.now()))
                engine.skip_to(engine.now() + jump)
                engine.dispatch()
                left -= jump

    async def advance_async(self, seconds: float | datetime.timedelta = 0) -> None:
        """Do the same as advance without blocking the event loop."""
        await asyncio.to_thread(self.advance, seconds)

    def _place(self, run: Run) -> tuple[Json, Post] | None:
        workflow = self._workflows.get(run.workflow)
        return (workflow._settings, self._post) if workflow else None

    def _post(self, task: Json) -> None:
        if task["type"] == "run":  # the copy keeps a workflow from changing its journal
            self._begin(Attempt(json.loads(encode(task)), threading.Event()))
        elif attempt := self._attempts.get(task["attempt"]):
            if task["type"] == "wake":
                attempt.scheduler.wake(task["step"])
            else:
                attempt.abandoned = True
                attempt.scheduler.drain()

    def _begin(self, attempt: Attempt) -> None:
        self._attempts[attempt.task["attempt"]] = attempt
        if self._engine.attempts[attempt.task["attempt"]].root == self._root:
            self._inline.append(attempt)
        else:
            spawn(self._execute, attempt)

    def _execute(self, attempt: Attempt) -> None:
        workflow = self._workflows[attempt.task["workflow"]]
        if inspect.iscoroutinefunction(workflow._fn):
            future = asyncio.run_coroutine_threadsafe(workflow._run_async(attempt), self._event_loop())
            attempt.future = future
            future.add_done_callback(lambda _: self._attempts.pop(attempt.task["attempt"]))
        else:
            contextvars.copy_context().run(_run_plain, workflow, attempt)
            del self._attempts[attempt.task["attempt"]]

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        with self._engine.changed:
            self._loop = self._loop or self._cleanup.enter_context(self._own_loop())
            return self._loop

    @contextlib.contextmanager
    def _own_loop(self) -> Iterator[asyncio.AbstractEventLoop]:
        async def until_closed() -> None:
            await closed.wait()
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

        with contextlib.closing(asyncio.new_event_loop()) as loop:
            closed = asyncio.Event()
            thread = spawn(loop.run_until_complete, until_closed())
            yield loop
            loop.call_soon_threadsafe(closed.set)
            thread.join()

    def _run(self, target: Any, args: tuple[Any, ...], kwargs: Json, id: str, signals: Signals) -> Any:
        if not isinstance(target, Workflow):
            results: list[object] = []
            self._run(_around(target, args, kwargs, results), (), {}, id, signals)
            return results[-1]
        engine, self._workflows[target.name], self._root = self._engine, target, (target.name, id)
        try:
            target._start(id, args, kwargs)
            for n, (name, value) in enumerate(signals.items() if isinstance(signals, Mapping) else signals):
                target._send(id, name, value, f"test-{n}")
            engine.awaited.append(root := engine.runs[self._root])
            while attempt := self._next_attempt(root):
                self._execute(attempt)
        finally:
            with engine.changed:
                engine.closed = True
                for unrun in self._inline:
                    engine.report({"attempt": unrun.task["attempt"], "op": "suspend"})
        return target.wait(id)

    def _next_attempt(self, root: Run) -> Attempt | None:
        engine = self._engine
        with engine.changed:
            while not self._inline and (root.running or engine.attempts) and not engine.closed:
                if why := engine.deadlock():
                    raise Error(why)
                engine.changed.wait()
            return self._inline.popleft() if self._inline else None


def _run_plain(workflow: Workflow[..., Any], attempt: Attempt) -> None:
    """Run an attempt. Ctrl-C and the outcomes of pytest end the test, whereas a worker would try again."""
    interrupts = []

    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            return workflow._fn(*args, **kwargs)
        except (Exception, Suspended, SystemExit):
            raise
        except BaseException as e:
            interrupts.append(e)
            raise

    watched = copy.copy(workflow)
    watched._fn = call
    watched._run(attempt)
    if interrupts:
        raise interrupts[0]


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
def run(target: Workflow[..., R] | Callable[..., Coroutine[Any, Any, R]], /, *args: Any, **kwargs: Any) -> R: ...


@overload
def run(target: Callable[..., R], /, *args: Any, **kwargs: Any) -> R: ...


def run(
    target: Any, /, *args: Any, run_id: str = "test", signals: Signals = (), replay: bool = False, **kwargs: Any
) -> Any:
    """Run a workflow or a step in an `Instance` of its own, and return the result, or raise Failed or GivenUp.

    `signals` are there from the start, as a dict or as pairs of name and value. A plain function runs in the calling
    thread, so it shares the test's connection to a database. A step alone is tried once, unless it has `attempts`.
    """
    with Instance(replay=replay) as instance:
        return instance._run(target, args, kwargs, run_id, signals)


async def run_async(
    target: Any, /, *args: Any, run_id: str = "test", signals: Signals = (), replay: bool = False, **kwargs: Any
) -> Any:
    """Do the same as run in the event loop of the test."""
    async with Instance(replay=replay) as instance:
        return await asyncio.to_thread(instance._run, target, args, kwargs, run_id, signals)
