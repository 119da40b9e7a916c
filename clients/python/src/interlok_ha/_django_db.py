"""Returns Django's connections after a step, as Django does after a request, and closes them when their thread ends.

A connection that the workflow's own code has used belongs to that code, which may have a transaction, a cursor or a
lock on it. It stays open until the attempt ends. Only that of a pool is returned earlier, if it has none of the three,
because the runs could otherwise hold the whole pool while their branches wait for it.
"""

import asyncio
import contextlib
import contextvars
import importlib
import sys
import threading
import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import Executor
from typing import Any

from ._attempt import current, current_key
from ._errors import log

# The id of a thread that will close its connections when it ends, so that they may outlast a step.
_closer = contextvars.ContextVar("interlok_ha.closer", default=0)


class Watch:
    """Observes the statements on one connection. It is an execute_wrapper of Django."""

    def __init__(self, owned: bool) -> None:
        self.owned = owned  # the workflow's own code has used the connection
        self.locks = False  # that code has taken an advisory lock
        self.cursors = weakref.WeakSet[Any]()  # of that code
        self.depth_of_test = 0  # how many atomic() blocks were open before the attempt began
        self.transaction: Any = None  # see _django_atomic

    def __call__(self, execute: Callable[..., Any], sql: object, params: object, many: bool, context: Any) -> Any:
        if current.get() and not current_key.get():
            self.owned = True
            self.locks |= "advisory_lock" in str(sql)
            self.cursors.add(context["cursor"])
        return execute(sql, params, many, context)

    def holds_something(self) -> bool:
        return self.locks or any(not getattr(cursor, "closed", False) for cursor in self.cursors)


def watch(connection: Any, owned: bool = True) -> Watch:
    """Return the Watch of a connection. `owned` is for a new one."""
    found = next((w for w in connection.execute_wrappers if isinstance(w, Watch)), None)
    if found is None:
        connection.execute_wrappers.insert(0, found := Watch(owned))  # execute_wrapper() pops the last one
    return found


def _opened(connection: Any, **_: object) -> None:
    if current.get():
        it = watch(connection)
        it.owned, it.locks, it.depth_of_test = not current_key.get(), False, 0
        if shared := _shared.get():
            shared.connections.add(connection)


def _is_loaded() -> bool:
    return "django.db" in sys.modules and bool(getattr(_settings(), "configured", False))


def _settings() -> Any:
    return getattr(sys.modules.get("django.conf"), "settings", None)


def _listen() -> None:
    if "django.db" in sys.modules:  # its settings may still be lazy
        importlib.import_module("django.db.backends.signals").connection_created.connect(_opened)


def open_connections() -> list[Any]:
    """Return the open connections of this thread."""
    if not _is_loaded() or (handler := getattr(sys.modules["django.db"], "connections", None)) is None:
        return []
    every = handler.all(initialized_only=True) if sys.modules["django"].VERSION >= (4, 1) else handler.all()
    return [c for c in every if c.connection is not None]


def _depth(connection: Any) -> int:
    """Return the number of open atomic() blocks."""
    return int(connection.in_atomic_block) + len(connection.savepoint_ids)


def depth_of_test(connection: Any) -> int:
    """Return how many of them are a test's. An async attempt begins in another thread, so it relies on their mark."""
    marked = sum(getattr(block, "_from_testcase", False) for block in getattr(connection, "atomic_blocks", ()))
    return max(marked, watch(connection).depth_of_test)


def _in_transaction(connection: Any) -> bool:
    return bool(connection.in_atomic_block or not connection.autocommit and watch(connection).owned)


def in_transactions(plain: bool) -> list[Any]:
    """Return the connections with an open transaction that a plain or an async step would use."""
    shared = _shared.get()
    found = open_connections() if plain else list(shared.connections.copy()) if shared else []
    return [c for c in found if c.connection is not None and _in_transaction(c) and not c.closed_in_transaction]


@contextlib.contextmanager
def _logging_errors() -> Iterator[None]:
    try:
        yield
    except Exception:  # the step has its outcome, and must not be repeated for this
        log.warning("A connection to the database cannot be closed", exc_info=True)


def _tidy(connection: Any, in_use: bool = False) -> None:
    it = watch(connection)
    if _in_transaction(connection):
        return
    is_pooled = connection.settings_dict.get("OPTIONS", {}).get("pool")
    with _logging_errors():
        if in_use or it.owned and (not is_pooled or it.holds_something()):
            if connection.errors_occurred and not connection.is_usable():
                connection.close()
        elif _closer.get() == threading.get_ident():
            connection.close_if_unusable_or_obsolete()
        else:
            connection.close()


def before_call() -> None:
    """Call this in the thread of a plain step, sleep or scope, before that begins."""
    for connection in open_connections():
        watch(connection).owned |= connection.autocommit != connection.settings_dict["AUTOCOMMIT"]
        _tidy(connection)


def after_step(in_use: bool = False) -> None:
    """Call this in the thread of a step that has ended. With `in_use` another step still has the connections."""
    for connection in open_connections():
        watch(connection, owned=False)
        _tidy(connection, in_use)


def close_all(but: list[Any] | None = None) -> None:
    """Close the connections of a thread that ends. The garbage collector would not return them to their pool."""
    for connection in open_connections():
        if connection not in (but or ()):
            with _logging_errors():
                connection.close()


@contextlib.contextmanager
def own_thread() -> Iterator[None]:
    """Surround the work of a thread. CONN_MAX_AGE holds within it, and what a test had opened before stays open."""
    _listen()
    of_test, token = open_connections(), _closer.set(threading.get_ident())
    for connection in of_test:
        watch(connection).owned, watch(connection).depth_of_test = True, _depth(connection)
    try:
        yield
    finally:
        _closer.reset(token)
        close_all(but=of_test)


class _Shared:
    """The thread in which sync_to_async runs the queries of one async attempt, as it has one for each request.

    Parallel steps share it, because a thread for each would need up to 10,000 connections.
    """

    def __init__(self, sync: Any) -> None:
        self.context, self.executors = sync.ThreadSensitiveContext(), sync.SyncToAsync.context_to_thread_executor
        self.connections: set[Any] = set()
        self.steps = 0  # in progress; only the event loop uses it

    async def call(self, fn: Callable[[], None]) -> None:
        """Call fn in that thread, if there is one yet, and even if the caller is cancelled."""

        def persisting() -> None:
            _closer.set(threading.get_ident())
            fn()

        executor: Executor | None = self.executors.get(self.context)
        if executor:
            await asyncio.shield(asyncio.get_running_loop().run_in_executor(executor, persisting))


_shared: contextvars.ContextVar[_Shared | None] = contextvars.ContextVar("interlok_ha.shared", default=None)


@contextlib.asynccontextmanager
async def own_task() -> AsyncIterator[None]:
    """Do the same as own_thread for the task of an async attempt."""
    sync = sys.modules.get("asgiref.sync") if "django.db" in sys.modules else None
    # The event loop of an async test of Django passes all queries to the test's thread, which has its transaction.
    if sync is None or asyncio.get_running_loop() in sync.AsyncToSync.loop_thread_executors:
        yield
        return
    _listen()
    _shared.set(shared := _Shared(sync))
    sync.SyncToAsync.thread_sensitive_context.set(shared.context)
    try:
        yield
    finally:
        try:
            await shared.call(close_all)
        finally:
            if executor := shared.executors.pop(shared.context, None):
                executor.shutdown(wait=False)


@contextlib.asynccontextmanager
async def async_step() -> AsyncIterator[None]:
    """Surround a try of an async step."""
    if (shared := _shared.get()) is None:
        yield
        return
    shared.steps += 1
    try:
        if shared.steps == 1 and shared.connections:
            await shared.call(before_call)
        yield
    finally:
        shared.steps -= 1
        in_use = shared.steps > 0
        if shared.connections:
            await shared.call(lambda: after_step(in_use))
