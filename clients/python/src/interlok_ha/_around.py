"""The context managers that surround each try of a step."""

import contextlib
import inspect
from collections.abc import Awaitable, Callable
from typing import Any

from . import _sqlalchemy_writes
from ._socket import Json

Factory = Callable[[], contextlib.AbstractContextManager[Any] | contextlib.AbstractAsyncContextManager[Any]]

_ADVICE = "write @around_steps above @contextlib.contextmanager or @contextlib.asynccontextmanager"

_factories: list[Factory] = []  # the outermost comes first


def around_steps[F: Factory](factory: F) -> F:
    """Surround each try of each step in this process with a new context manager from `factory`, and return `factory`.

    This gives a step its own unit of work::

        @interlok_ha.around_steps
        @contextlib.contextmanager
        def unit_of_work():
            with app.app_context():
                yield
                db.session.commit()

    The manager runs in the step's thread or task and within its timeout, and may call key(). The step's result is
    encoded before the exit, and recorded only after an exit without an error. The manager sees the step's exception,
    and cannot suppress it. An async manager surrounds only async steps. The first one registered is the outermost.
    """
    if not callable(factory) or isinstance(factory, contextlib.ContextDecorator | contextlib.AsyncContextDecorator):
        raise TypeError(f"around_steps needs a function that returns a context manager, not a {type(factory).__name__}")
    if any(f(factory) for f in (inspect.isgeneratorfunction, inspect.isasyncgenfunction, inspect.iscoroutinefunction)):
        raise TypeError(f"{_name(factory)} returns no context manager; {_ADVICE}")
    _factories.append(factory)
    return factory


def _name(factory: object) -> str:
    return getattr(factory, "__qualname__", type(factory).__name__)


def _make(factory: Factory) -> Any:
    manager = factory()
    if not hasattr(manager, "__enter__") and not hasattr(manager, "__aenter__"):
        raise TypeError(f"{_name(factory)} has returned a {type(manager).__name__}, not a context manager; {_ADVICE}")
    return manager


def _has_work() -> bool:
    """Return whether a try needs wrapping: in a context manager, or in the check of SQLAlchemy's writes."""
    return bool(_factories) or _sqlalchemy_writes.listen()


def call(slot: str, body: Callable[[], Json]) -> Json:
    """Call the body of a plain step within the plain managers."""
    if not _has_work():
        return body()

    with _sqlalchemy_writes.watching(slot) as watched, contextlib.ExitStack() as stack:
        for manager in map(_make, tuple(_factories)):
            if hasattr(manager, "__enter__"):
                stack.enter_context(_Unsuppressed(manager))
                watched.is_surrounded = True
        return body()


async def call_async(slot: str, body: Callable[[], Awaitable[Json]]) -> Json:
    """Await the body of an async step within all managers."""
    if not _has_work():
        return await body()

    async with _sqlalchemy_writes.watching_async(slot) as watched, contextlib.AsyncExitStack() as stack:
        for manager in map(_make, tuple(_factories)):
            if hasattr(manager, "__aenter__"):
                await stack.enter_async_context(_Unsuppressed(manager))
            else:
                stack.enter_context(_Unsuppressed(manager))
            watched.is_surrounded = True
        return await body()


class _Unsuppressed:
    """Ignores what the exit of a manager returns. Otherwise the managers around it would commit a failed try."""

    def __init__(self, manager: Any) -> None:
        self._manager = manager

    def __enter__(self) -> None:
        self._manager.__enter__()

    def __exit__(self, *error: object) -> None:
        self._manager.__exit__(*error)

    async def __aenter__(self) -> None:
        await self._manager.__aenter__()

    async def __aexit__(self, *error: object) -> None:
        await self._manager.__aexit__(*error)
