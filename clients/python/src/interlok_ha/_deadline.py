"""Timeouts of steps, and those of asyncio around a wait."""

import asyncio
import collections
import contextlib
import contextvars
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from ._errors import log
from ._process import interrupter

IN_PLACE_MS = 1000  # the instance serves a wait up to this length without ending the attempt
LATE_WAIT = 10.0  # for how many seconds after its timeout a blocked try holds the compensations of its run back

_late: dict[threading.Thread, tuple[str, float]] = {}  # for each such try, its run and the time of its timeout


class _Interrupted(BaseException):
    """Ends the thread of a step that has exceeded its timeout."""


def _too_late(ms: int, more: str = "") -> TimeoutError:
    return TimeoutError(f"the step has not returned within {ms / 1000:g} s{more}")


def holds_back(run: str) -> bool:
    """Return whether a compensation has to wait for a late try. That may never return, so the wait has a limit."""
    return any(its == run and time.monotonic() - since < LATE_WAIT for its, since in _late.copy().values())


def _watch(thread: threading.Thread, slot: str) -> None:
    thread.join()
    run, since = _late[thread]
    log.error(
        "The step %s of the run %s has returned %.1f s after its timeout, and may have taken effect after its retry or "
        "compensation; check its receiver, and give its blocking call a shorter timeout",
        slot,
        run,
        time.monotonic() - since,
    )
    del _late[thread]


def call_within(ms: int, body: Callable[[], Any], run: str, slot: str, tidy: Callable[[], None] | None = None) -> Any:
    """Call body, or raise TimeoutError unless ms is 0.

    A late body must not overtake its retry or its compensation, so an exception is raised in its thread. If that is
    blocked outside of Python, it receives the exception when the blocking call returns. That thread calls `tidy` last.
    """
    if not ms:
        return body()
    result, interrupt = Future[Any](), Future[Callable[[], object]]()
    alive = threading.Lock()  # keeps the thread from ending, because another one could receive its id

    def call() -> None:
        with contextlib.suppress(_Interrupted):
            try:
                interrupt.set_result(interrupter(_Interrupted))
                value = body()
                with alive:
                    result.set_result(value)
            except _Interrupted:
                raise
            except BaseException as e:
                with alive:
                    result.set_exception(e)
        if tidy:
            tidy()

    thread = threading.Thread(target=contextvars.copy_context().run, args=(call,), name="interlok_ha", daemon=True)
    thread.start()
    thread.join(ms / 1000)
    with alive:
        if result.done():
            return result.result()
        interrupt.result()()
    thread.join(0.05)  # a thread that is not blocked ends at once
    if not thread.is_alive():
        raise _too_late(ms)
    _late[thread] = run, time.monotonic()
    threading.Thread(target=_watch, args=(thread, slot), name="interlok_ha", daemon=True).start()
    raise _too_late(ms, "; it is blocked in a call that may still take effect")


async def await_within(ms: int, body: Callable[[], Any]) -> Any:
    """Do the same as call_within for an async function, which is cancelled if it is late."""
    if not ms:
        return await body()
    task = asyncio.ensure_future(body())
    try:
        return await asyncio.wait_for(task, ms / 1000)
    except TimeoutError:
        if task.cancelled():
            raise _too_late(ms) from None
        raise


class Deadlines:
    """Finds an asyncio.timeout or wait_for that would never fire, because it begins anew in each attempt.

    asyncio has no public way to ask for them, so this reads the timers of its event loop. Another loop shows none.
    """

    def __init__(self) -> None:
        self._skipped = collections.Counter[tuple[float, object]]()  # milliseconds, by deadline and branch
        self._last: dict[object, object] = {}  # the last call of each branch, with its result
        self._unchanged: dict[object, bool] = {}  # whether the one before it was the same

    def note(self, branch: object, call: object, result: object) -> None:
        """Record the result of a step."""
        self._unchanged[branch] = result is not None and self._last.get(branch) == (call, result)
        self._last[branch] = call, result

    def polls(self, ms: int, branch: object, tasks: set[object]) -> bool:
        """Return whether a branch repeats a call with the same result, so that only a deadline may end its loop.

        A deadline that not even one sleep fits is not meant for that.
        """
        end = asyncio.get_running_loop().time() + ms / 1000
        return self._unchanged.get(branch, False) and all(end < d for d in _deadlines(tasks))

    def skip(self, ms: int, branch: object, tasks: set[object]) -> None:
        """Count the part of a wait that has passed before this attempt, so that the deadlines have missed it."""
        for deadline in _deadlines(tasks):
            self._skipped[deadline, branch] += max(0, ms)

    def exceeded(self, ms: int, branch: object, tasks: set[object]) -> bool:
        """Return whether a wait would end the attempt, and outlast a deadline of the tasks."""
        end = asyncio.get_running_loop().time() + ms / 1000
        return ms > IN_PLACE_MS and any(end + self._skipped[d, branch] / 1000 > d for d in _deadlines(tasks))


def _deadlines(tasks: set[object]) -> set[float]:
    timers = getattr(asyncio.get_running_loop(), "_scheduled", ())
    return {t.when() for t in timers if not t.cancelled() and any(_limits(t, task) for task in tasks)}


def _limits(timer: Any, task: object) -> bool:
    return getattr(getattr(timer._callback, "__self__", None), "_task", None) is task
