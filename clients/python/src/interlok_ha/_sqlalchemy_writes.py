"""Notes what a step writes through SQLAlchemy, and gives its run up if the step leaves writes uncommitted.

It observes through public events, and changes a session or a connection only to roll such writes back. The package
never imports SQLAlchemy unless the program has.
"""

import asyncio
import collections
import contextlib
import contextvars
import importlib
import re
import sys
import threading
import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ._attempt import Attempt, current, enclosing
from ._errors import Suspended
from ._sqlalchemy_locks import Locks, note_statement, write_locks

_UNCOMMITTED = (
    "has ended with uncommitted writes in a session or a connection of SQLAlchemy. A crash can lose them after the "
    "step has completed, and a retry can write them twice; commit them in the step, or give each step its own unit of "
    "work, and then retry the run:\n"
    "    @interlok_ha.around_steps\n"
    "    @contextlib.contextmanager\n"
    "    def unit_of_work():\n"
    "        with app.app_context():  # or whatever opens and closes your session\n"
    "            yield\n"
    "            db.session.commit()"
)

_WRITE = re.compile(
    r"\s*(?:--[^\n]*\n\s*|/\*[^*]*\*/\s*)*(?:WITH\b.*[()]\s*)?(?:INSERT|UPDATE|DELETE|MERGE|REPLACE(?!\s*\())\b",
    re.IGNORECASE | re.DOTALL,
)
_COMMIT = re.compile(r"\s*COMMIT\b", re.IGNORECASE)
_WORD = re.compile(r"\b[^\W\d]\w*")


def _worker() -> object:
    """Return the running task, or else the current thread."""
    with contextlib.suppress(RuntimeError):  # no event loop is running
        if task := asyncio.current_task():
            return task
    return threading.current_thread()


class _Try:
    """What one try of a step does in sessions and connections."""

    def __init__(self) -> None:
        self.mark = object()  # it stands for the try where a reference would keep the try's connections alive
        self.completed = False
        self.is_surrounded = False  # whether a manager of around_steps surrounds it
        # For each connection, the transactions and savepoints of sessions in which the try has sent a write.
        self.written = weakref.WeakKeyDictionary[Any, weakref.WeakSet[Any]]()
        self.locks_before = weakref.WeakKeyDictionary[Any, Locks | None]()  # for each connection that it has used
        self.workers = weakref.WeakKeyDictionary[Any, object]()  # for each of those, the task or thread of its last use
        self.words = collections.Counter[str]()  # its adds and writes, by each word that may name their table
        self.new = weakref.WeakKeyDictionary[Any, int]()  # the states of its new rows, each with its share of those
        self.refused = set[Any]()  # the sessions in which it has left writes for which its run is given up
        # For each open transaction of a connection, whether the try has written in it, and in each of its savepoints.
        self.levels = dict[Any, list[bool]]()
        self.refused_transactions = list[Any]()  # those of them in which it has left writes

    def levels_of(self, connection: Any) -> list[bool]:
        """Return the entry of `levels` for the transaction of a connection, or an unused one if it has none."""
        if (transaction := connection.get_transaction()) is None:
            return [False]
        if transaction not in self.levels:
            self.levels = {t: levels for t, levels in self.levels.copy().items() if t.is_active}
        return self.levels.setdefault(transaction, [False])

    def may_still_work(self, worker: object) -> bool:
        """Return whether a task or a thread, other than the caller, may go on with the work of the try."""
        caller = _worker()
        if worker is caller:
            return False
        if isinstance(worker, asyncio.Task):
            return not worker.done()
        if not isinstance(caller, asyncio.Task):
            return True

        # A thread of asyncio.to_thread lives on in its pool, and works only for the task that awaits it.
        return any(task.get_context().get(_try) is self for task in asyncio.all_tasks() - {caller})

    def correct_by_locks(self) -> None:
        """Correct what was read from the SQL. That still decides if the caller had already taken all the locks."""
        for connection, before in self.locks_before.copy().items():
            if _last_user.get(connection) is not self.mark:  # the locks may be those of another branch
                continue

            # A task or thread that outlives the try may still use its connection, and a query would disturb it.
            if self.may_still_work(self.workers.get(connection)):
                continue

            held = write_locks(connection)
            if held == set():
                self.levels.pop(connection.get_transaction(), None)
                self.written.pop(connection, None)
            elif held and before is not None and held - before:
                self.levels[connection.get_transaction() or connection.begin()] = [True]

    def uncommitted(self) -> list[Any]:
        """Return the open transactions of connections in which the try has written, except for that of a test."""
        written = [t for t, levels in self.levels.copy().items() if t.is_active and any(levels)]
        return [t for t in written if not _in_test.is_set() or t.connection in _begun_by_run]

    def unflushed(self) -> dict[int, Any]:
        """Map the id of each changed row to its session, except in the sessions of a parallel or failed try."""
        rows = dict[int, Any]()
        with contextlib.suppress(Exception):  # another branch may change a shared session meanwhile
            for session, user in list(_sessions().items()):
                if user is None or user is self or user.completed:
                    changed = [*session.new, *session.deleted, *filter(session.is_modified, session.dirty)]
                    rows.update(dict.fromkeys(map(id, changed), session))
        return rows

    def roll_back(self) -> None:
        """Discard the refused writes. If other code committed them, the retry of the run would write them twice."""
        for session in self.refused:
            with contextlib.suppress(Exception):  # A connection that has failed commits nothing either.
                session.rollback()
        for transaction in self.refused_transactions:
            with contextlib.suppress(Exception):
                if transaction.is_active:  # otherwise its session has ended it
                    transaction.rollback()

    async def call_async(self, method: Callable[[], None]) -> None:
        """Call a method that uses the try's connections. A driver for asyncio needs SQLAlchemy's greenlet for that."""
        may_be_async = "sqlalchemy.ext.asyncio" in sys.modules and "greenlet" in sys.modules
        if may_be_async and (self.locks_before or self.refused):
            await sys.modules["sqlalchemy.util"].greenlet_spawn(method)
        else:
            method()


_try = contextvars.ContextVar[_Try | None]("interlok_ha.try", default=None)
# For each attempt, its sessions with an open transaction, each with the try that has used it last. No event shows that
# a step changes a row which was loaded earlier.
_in_use = weakref.WeakKeyDictionary[Attempt, weakref.WeakKeyDictionary[Any, _Try | None]]()
_session_of = weakref.WeakKeyDictionary[Any, weakref.ref[Any]]()  # by connection
_last_user = weakref.WeakKeyDictionary[Any, object]()  # by connection, the mark of the try that has used it last
_begun_by_run = weakref.WeakSet[Any]()  # the connections whose latest transaction a run has begun
_in_test = threading.Event()  # it is set while the test kit stands in for an instance
# The first call of listen() that finds the engine or the ORM acquires its lock for good.
_listening_to_engines, _listening_to_sessions = threading.Lock(), threading.Lock()


def listen() -> bool:
    """Register for the events, and return False if the program has not imported SQLAlchemy 1.4 or later."""
    engines = sys.modules.get("sqlalchemy.engine")
    if not engines or not hasattr(getattr(engines, "Connection", None), "get_nested_transaction"):
        return False

    if _listening_to_engines.acquire(blocking=False):
        on = importlib.import_module("sqlalchemy.event").listen
        on(engines.Engine, "begin", _note_begin)
        on(engines.Engine, "savepoint", _note_savepoint)
        on(engines.Engine, "release_savepoint", _note_release)
        on(engines.Engine, "rollback_savepoint", _note_undo)
        on(engines.Engine, "before_cursor_execute", _note_sending)
        on(engines.Engine, "after_cursor_execute", _note_statement)

    session = getattr(sys.modules.get("sqlalchemy.orm"), "Session", None)
    if session and _listening_to_sessions.acquire(blocking=False):
        on = importlib.import_module("sqlalchemy.event").listen
        on(session, "after_transaction_create", _note_use)
        on(session, "after_attach", _note_use)
        on(session, "transient_to_pending", _note_add, raw=True)
        on(session, "pending_to_persistent", _note_new, raw=True)
        on(session, "after_begin", _note_connection)
        on(session, "after_commit", _note_commit)
        on(session, "after_transaction_end", _note_end)
    return True


@contextlib.contextmanager
def sparing_test() -> Iterator[None]:
    """Exempt the transactions that no run has begun, because a test begins one to roll back all that it has written."""
    listen()
    _in_test.set()
    try:
        yield
    finally:
        _in_test.clear()


def _note_locks(connection: Any) -> None:
    it = _try.get()
    if it:
        it.workers[connection] = _worker()
        if _last_user.get(connection) is not it.mark:
            it.locks_before[connection] = write_locks(connection)
    _last_user[connection] = it and it.mark


def _note_sending(connection: Any, _: object, statement: str, *__: object) -> None:
    note_statement(connection, statement)
    _note_locks(connection)


def _note_begin(connection: Any) -> None:
    _note_locks(connection)
    if current.get():
        _begun_by_run.add(connection)
    else:
        _begun_by_run.discard(connection)


def _note_savepoint(connection: Any, _: object) -> None:
    if it := _try.get():
        it.levels_of(connection).append(False)


def _note_release(connection: Any, *_: object) -> None:
    """Pass the writes of a released savepoint on to the level around it."""
    if it := _try.get():
        levels = it.levels_of(connection)
        levels[-2:] = [any(levels[-2:])]


def _note_undo(connection: Any, *_: object) -> None:
    """Forget the writes of a savepoint that is rolled back. It may be older than the try."""
    if it := _try.get():
        levels = it.levels_of(connection)
        levels[:] = levels[:-1] or [False]


def _sessions() -> weakref.WeakKeyDictionary[Any, _Try | None]:
    attempt, none = current.get(), weakref.WeakKeyDictionary[Any, _Try | None]()
    return _in_use.setdefault(attempt, none) if attempt else none


def _note_use(session: Any, _: object = None) -> None:
    if current.get():
        _sessions()[session] = _try.get()


def _words(text: str) -> set[str]:
    return set(_WORD.findall(text.lower()))


def _note_add(session: object, state: Any) -> None:
    if it := _try.get():
        it.words.update(_words(" ".join(getattr(table, "name", "") for table in state.mapper.tables)))
        _note_new(session, state)


def _note_new(_: object, state: Any) -> None:
    if it := _try.get():
        it.new[state] = it.new.get(state, 0) + 1


def _note_connection(session: Any, _: object, connection: Any) -> None:
    _session_of[connection] = weakref.ref(session)


def _session(connection: Any) -> Any:
    return reference() if (reference := _session_of.get(connection)) else None


def _note_statement(connection: Any, _: object, statement: str, values: object, context: Any, many: bool) -> None:
    if not (it := _try.get()):
        return
    if writes := _WRITE.match(statement):
        is_plain_insert = getattr(context, "isinsert", False) and statement.startswith("INSERT")
        words = _words(statement.partition("(")[0] if is_plain_insert else statement)  # a column is no table
        it.words.update(dict.fromkeys(words, 2 if many else 1))

    awaits_commit = writes and not _commits_at_once(connection)
    if awaits_commit:
        it.levels_of(connection)[-1] = True
    elif _COMMIT.match(statement):  # SQLAlchemy does not notice that the transaction has ended
        it.levels_of(connection)[:] = [False]

    if (session := _session(connection)) is None:
        return
    _note_use(session)
    transaction = session.get_nested_transaction() or session.get_transaction()
    if transaction and awaits_commit:
        it.written.setdefault(connection, weakref.WeakSet()).add(transaction)


def _commits_at_once(connection: Any) -> bool:
    try:
        return bool(connection.dialect.detect_autocommit_setting(connection.connection.dbapi_connection))
    except Exception:  # not every dialect has that method, and none before SQLAlchemy 2.0.43
        return bool(connection.get_execution_options().get("isolation_level") == "AUTOCOMMIT")


def _note_commit(session: Any) -> None:
    """Pass the writes of a released savepoint on to the transaction around it."""
    if (it := _try.get()) and (savepoint := session.get_nested_transaction()):
        for written in it.written.values():
            if savepoint in written:
                written.add(savepoint.parent)


def _note_end(session: Any, transaction: Any) -> None:
    if transaction.parent is None and current.get():
        _sessions().pop(session, None)


def is_new_without(state: Any, relationship: Any) -> bool:
    """Return whether a row is new, and the current try has written no other row where the relationship looks."""
    if not (it := _try.get()):
        return bool(state.pending)
    if not state.pending and state not in it.new:
        return False
    related = relationship.mapper.tables
    tables = related if relationship.secondary is None else [relationship.secondary]
    for table in tables:
        own = it.new.get(state, 0) if table in state.mapper.tables else 0
        if all(it.words[word] > own for word in _words(getattr(table, "name", ""))):
            return False
    if not (session := state.session):
        return True
    inspect, linking = sys.modules["sqlalchemy"].inspect, {*tables, *related}
    unflushed = map(inspect, [*session.dirty, *(() if state.pending else session.new)])
    return all(other is state or linking.isdisjoint(other.mapper.tables) for other in unflushed)


@contextlib.contextmanager
def watching(slot: str) -> Iterator[_Try]:
    """Surround a plain try together with its managers, and refuse the writes that it leaves uncommitted."""
    it = _Try()
    try:
        with _checking(slot, it):
            try:
                yield it
            finally:
                it.correct_by_locks()
    finally:
        it.roll_back()


@contextlib.asynccontextmanager
async def watching_async(slot: str) -> AsyncIterator[_Try]:
    """Do the same as watching for an async try."""
    it = _Try()
    try:
        with _checking(slot, it):
            try:
                yield it
            finally:
                await it.call_async(it.correct_by_locks)
    finally:
        await it.call_async(it.roll_back)


@contextlib.contextmanager
def _checking(slot: str, it: _Try) -> Iterator[None]:
    """Give the run up if a try leaves writes uncommitted.

    A failed try counts too, because the next one would commit its rows a second time. It is exempt if it has a manager,
    which may simply drop its session.
    """
    if not listen():
        yield
        return

    attempt, token, before = enclosing("a step"), _try.set(it), set(it.unflushed())

    def check(how: str) -> None:
        it.refused = {session for row, session in it.unflushed().items() if row not in before}
        it.refused.update(t.session for written in it.written.copy().values() for t in written.copy() if t.is_active)
        it.refused_transactions = it.uncommitted()
        it.refused.update(filter(None, (_session(t.connection) for t in it.refused_transactions)))
        if it.refused or it.refused_transactions:
            attempt.give_up(f"the step {slot}{how} {_UNCOMMITTED}")

    try:
        yield
    except BaseException as e:
        if not (it.is_surrounded or attempt.abandoned or isinstance(e, Suspended)):
            check(f", which has raised {type(e).__name__},")
        raise
    else:
        check("")
        it.completed = True
    finally:
        _try.reset(token)
