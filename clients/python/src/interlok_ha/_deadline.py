"""Timeouts of steps, and those of asyncio around a wait."""

import asyncio
import collections
import contextlib
import contextvars
import ctypes
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

IN_PLACE_MS = 1000  # the instance serves a wait up to this length without ending the attempt


class _Interrupted(BaseException):
    """Ends the thread of a step that has exceeded its timeout."""


def _too_late(ms: int) -> TimeoutError:
    return TimeoutError(f"the step has not returned within {ms / 1000:g} s")


def call_within(ms: int, body: Callable[[], Any]) -> Any:
    """Call body, or raise TimeoutError unless ms is 0.

    A late body must not overtake its retry or its compensation, so an exception is raised in its thread. If that is
    blocked outside of Python, it receives the exception when the blocking call returns.
    """
    if not ms:
        return body()
    result = Future[Any]()
    alive = threading.Lock()  # keeps the thread from ending, because another one could receive its id

    def run() -> None:
        with contextlib.suppress(_Interrupted):
            try:
                value = body()
                with alive:
                    result.set_result(value)
            except _Interrupted:
                raise
            except BaseException as e:
                with alive:
                    result.set_exception(e)

    thread = threading.Thread(target=contextvars.copy_context().run, args=(run,), name="interlok_ha", daemon=True)
    thread.start()
    thread.join(ms / 1000)
    with alive:
        if not result.done():
            ctypes.pythonapi.PyThreadState_SetAsyncExc(
                ctypes.c_ulong(thread.ident or 0), ctypes.py_object(_Interrupted)
            )
            raise _too_late(ms)
    return result.result()


async def await_within(ms: int, body: Callable[[], Any]) -> Any:
    """Do the same as call_within for an async function, which is cancelled if it is late."""
    if not ms:
        return await body()
    task = asyncio.ensure_future(body())
    try:
        return await asyncio.wait_for(task, ms / 1000)
    except asyncio.TimeoutError:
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
    if getattr(timer._callback, "__name__", "") == "_release_waiter":  # wait_for before Python 3.12
        return any(getattr(done, "args", None) == timer._args for done, _ in getattr(task, "_callbacks", None) or ())
    return getattr(getattr(timer._callback, "__self__", None), "_task", None) is task
