"""Finds the completed steps that a transaction of the workflow's own code has undone.

A step that writes within such a transaction is recorded with the transaction's id. The transaction itself is recorded
like a step, which begins before its first step and completes with its end. So a hand-over waits for the commit, and a
later attempt sees whether there was one. Both records use fields that the instance stores anyway: the id follows
the field `process`, and the transaction has a number of a validated signal that no signal can have.
"""

import contextlib
import functools
import importlib
import re
import secrets
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from . import _django_db
from ._attempt import TRANSACTION, Attempt, current_key
from ._errors import Suspended, log
from ._socket import Json

# How a transaction has ended.
COMMITTED = "committed"
ROLLED_BACK = "rolled back"  # by the workflow, which has to do the same in each replay
LOST = "lost"  # the run was given up for it, so a later attempt follows a retry, and repeats its steps

_OVERDUE_MS = 24 * 3600 * 1000  # many short steps may keep a transaction open for longer than a step may take
_REMEDY = "use transaction.atomic() inside one step"
_COMPILER = "django.db.models.sql.compiler"
_READ = re.compile(
    r"[\s(]*(SELECT|WITH(?!.*\b(UPDATE|DELETE)\b)|SHOW|SET|SAVEPOINT|RELEASE|ROLLBACK TO)\b", re.IGNORECASE | re.DOTALL
)
_MORE = re.compile(r"\bINTO\b|;\s*\S", re.IGNORECASE)
_CALL = re.compile(r"""\b(\w+)["`]?\s*\(""")
# Keywords before a parenthesis, and functions that no class of the ORM names. Any other may be a procedure that writes.
_HARMLESS = re.compile(
    "select|distinct|from|join|on|using|where|by|having|union|intersect|except|all|any|and|or|not|in|like|between|as|"
    "exists|when|then|else|over|filter|varchar|numeric|now|statement_timestamp|extract|date_trunc",
    re.IGNORECASE,
)


def _only_reads(sql: str) -> bool:
    if not _READ.match(sql) or _MORE.search(sql):
        return False
    return all(map(_is_harmless, _CALL.findall(sql))) or _is_from_queryset()


def _is_from_queryset() -> bool:
    """Return whether the ORM has written the statement. Its lookups use many functions that no class names."""
    return any(frame.f_globals.get("__name__") == _COMPILER for frame, _ in traceback.walk_stack(None))


def _is_harmless(function: str) -> bool:
    if _HARMLESS.fullmatch(function):
        return True
    kinds = [importlib.import_module("django.db.models").Func]
    for kind in kinds:
        kinds += kind.__subclasses__()
    return any(k.__module__.startswith("django.") and str(k.function).lower() == function.lower() for k in kinds)


def _ids(outcome: Json) -> list[str]:
    return str(outcome.get("process", "")).split("+")[1:]


def _end_of(attempt: Attempt, id: str) -> Json:
    return attempt.validated.get(TRANSACTION + id, {}).get("result") or {}


def _record(attempt: Attempt, id: str, end: str = "", database: str = "") -> list[Json]:
    """Return the reports that begin and complete the record of a transaction."""
    begin, complete = attempt.record(TRANSACTION + id, {"result": {"transaction": end, "database": database}})
    return [begin | {"timeoutMs": _OVERDUE_MS}, complete]


def _why(slot: str) -> str:
    return (
        f"the completed step {slot} has written within a transaction of the workflow that was interrupted, and is not "
        f"known to be committed; {_REMEDY}, and retry the run, which calls the steps that have written in that "
        "transaction again with the same keys"
    )


def _give_up(attempt: Attempt, undone: dict[str, str]) -> NoReturn:
    """Give the run up for transactions of earlier attempts, each with one of its steps."""
    with contextlib.suppress(Suspended):
        attempt.give_up(_why(next(iter(undone.values()))))
    for id in undone:
        for report in _record(attempt, id, LOST):
            attempt.send(report)
    attempt.suspend()


def check_journal(attempt: Attempt) -> None:
    """Give the run up if an earlier attempt has died within a transaction that a completed step has written to."""
    steps = attempt.task.get("steps", {})
    if unknown := {id: slot for slot in reversed(steps) for id in _ids(steps[slot]) if not _end_of(attempt, id)}:
        _give_up(attempt, unknown)


@functools.lru_cache(maxsize=1024)
def _warn(workflow: str, step: str) -> None:
    log.warning(
        "The workflow %s calls the step %s within a transaction. A retry, a sleep, a handover or a crash can roll "
        "that back after the step has completed, and the run is then given up; %s",
        workflow,
        step,
        _REMEDY,
    )


class _Transaction:
    """Follows the transaction of one connection to its end. Django announces no rollback, so it wraps the methods.

    Within the transaction of a test, the workflow's own is a savepoint.
    """

    def __init__(self, attempt: Attempt, connection: Any, savepoint: str | None) -> None:
        self.id = f"{secrets.randbelow(10**18):018}"
        self.begun = False  # whether its record has begun
        self.completed = ""  # the first step that was recorded with its id
        self.undone: dict[str, str] = {}  # replayed steps whose writes it lacks, by the id of their transaction
        self._attempt, self.connection = attempt, connection
        self._written: set[str] = set()  # the keys of the steps that have written
        self._unseen: set[str] = set()  # of those whose last cursor has executed nothing that shows, as with COPY
        self._savepoint, prefix = (savepoint,) if savepoint else (), "savepoint_" if savepoint else ""
        self._undo = prefix + "rollback"
        wrappers: dict[str, Callable[..., Any]] = {
            prefix + "commit": self._commit,
            self._undo: self._rollback,
            "close": self._close,
            "cursor": self._cursor,
            "on_commit": self._on_commit,
        }
        self._replaced = {name: vars(connection).get(name) for name in wrappers}
        for name, wrapper in wrappers.items():
            setattr(connection, name, functools.partial(wrapper, getattr(connection, name)))
        connection.execute_wrappers.insert(0, self._execute)

    def is_used_by(self, key: str) -> bool:
        return key in self._written or key in self._unseen

    def _cursor(self, cursor: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if (key := current_key.get()) in self._unseen:
            self._written.add(key)
        self._unseen.add(key)
        return cursor(*args, **kwargs)

    def _execute(self, execute: Callable[..., Any], sql: object, *rest: Any) -> Any:
        self._unseen.discard(current_key.get())
        if not _only_reads(str(sql)):
            self._written.add(current_key.get())
        return execute(sql, *rest)

    def _on_commit(self, on_commit: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        self._written.add(current_key.get())
        return on_commit(*args, **kwargs)

    def _commit(self, commit: Callable[..., None], *savepoint: str) -> None:
        if savepoint == self._savepoint and self.undone:
            getattr(self.connection, self._undo)(*savepoint)
            _give_up(self._attempt, self.undone)
        commit(*savepoint)
        if savepoint == self._savepoint:
            self._end(COMMITTED)

    def _rollback(self, rollback: Callable[..., None], *savepoint: str) -> None:
        rollback(*savepoint)
        if savepoint == self._savepoint:
            self._end(LOST if self._attempt.is_suspended() else ROLLED_BACK)

    def _close(self, close: Callable[[], None]) -> None:
        try:
            close()
        finally:
            self._end(LOST)

    def _end(self, end: str) -> None:
        attempt, connection = self._attempt, self.connection
        _django_db.watch(connection).transaction = None
        connection.execute_wrappers.remove(self._execute)
        for name, replaced in self._replaced.items():
            if replaced:
                setattr(connection, name, replaced)
            else:
                delattr(connection, name)
        # Django is in the middle of leaving atomic(). The workflow's next call raises Suspended again.
        with contextlib.suppress(Suspended):
            if end == LOST and self.completed and not attempt.abandoned:
                attempt.give_up(_why(self.completed))
        with contextlib.suppress(Suspended):
            if self.begun:
                attempt.send(_record(attempt, self.id, end, connection.alias)[1])


class Around:
    """The transactions within which a step is called."""

    def __init__(self, attempt: Attempt, name: str, slot: str, plain: bool) -> None:
        self._attempt, self._slot = attempt, slot
        self._transactions: list[_Transaction] = []
        for connection in _django_db.in_transactions(plain):
            watch = _django_db.watch(connection)
            savepoint = None
            if depth := _django_db.depth_of_test(connection):
                savepoint = next(filter(None, connection.savepoint_ids[depth - 1 :]), None)
                if not savepoint:
                    continue
            _warn(str(attempt.task.get("workflow")), name)
            watch.transaction = watch.transaction or _Transaction(attempt, connection, savepoint)
            self._transactions.append(watch.transaction)

    def has_lost(self, outcome: Json) -> bool:
        """Return whether a completed step has to run again. If it was rolled back, that has to happen once more."""
        ends = {id: _end_of(self._attempt, id) for id in _ids(outcome)}
        if any(end.get("transaction") == LOST for end in ends.values()):
            return True
        for id, end in ends.items():
            if end.get("transaction") == ROLLED_BACK:
                same = [t for t in self._transactions if t.connection.alias == end["database"]]
                if not same:
                    _give_up(self._attempt, {id: self._slot})
                same[0].undone.setdefault(id, self._slot)
        return False

    def begin(self) -> None:
        """Call this before the step runs."""
        for transaction in self._transactions:
            if transaction.undone:
                _give_up(self._attempt, transaction.undone)
            if not transaction.begun:
                self._attempt.send(_record(self._attempt, transaction.id)[0])
                transaction.begun = True

    def mark(self, key: str) -> str:
        """Return what follows the field `process` in the record of the step, which has completed with this key."""
        used = [t for t in self._transactions if t.is_used_by(key) and _django_db.watch(t.connection).transaction is t]
        for transaction in used:
            transaction.completed = transaction.completed or self._slot
        return "".join(f"+{transaction.id}" for transaction in used)
