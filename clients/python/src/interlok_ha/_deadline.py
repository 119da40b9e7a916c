"""Timeouts of steps, and those of asyncio around a wait."""

import asyncio
import collections
import contextvars
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any


def _too_late(ms: int) -> TimeoutError:
    return TimeoutError(f"the step has not returned within {ms / 1000:g} s")


def call_within(ms: int, body: Callable[[], Any]) -> Any:
    """Call body, or raise TimeoutError unless ms is 0. Python cannot end a thread, so a late one is left behind."""
    if not ms:
        return body()
    result = Future[Any]()

    def run() -> None:
        try:
            result.set_result(body())
        except BaseException as e:
            result.set_exception(e)

    thread = threading.Thread(target=contextvars.copy_context().run, args=(run,), name="interlok_ha", daemon=True)
    thread.start()
    thread.join(ms / 1000)
    if not result.done():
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
        self._waited = collections.Counter[tuple[float, object]]()  # milliseconds, by deadline and branch

    def exceeded(self, ms: int, branch: object, tasks: set[object]) -> bool:
        """Count a wait, replayed or not, and return whether those under a deadline of the tasks add up to more."""
        loop, exceeded = asyncio.get_running_loop(), False
        for timer in getattr(loop, "_scheduled", ()):
            if not timer.cancelled() and any(_limits(timer, task) for task in tasks):
                self._waited[timer.when(), branch] += ms
                exceeded |= self._waited[timer.when(), branch] / 1000 > timer.when() - loop.time()
        return exceeded


def _limits(timer: Any, task: object) -> bool:
    if getattr(timer._callback, "__name__", "") == "_release_waiter":  # wait_for before Python 3.12
        return any(getattr(done, "args", None) == timer._args for done, _ in getattr(task, "_callbacks", None) or ())
    return getattr(getattr(timer._callback, "__self__", None), "_task", None) is task
