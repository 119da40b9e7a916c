"""Keeps a relationship of a stored row from coming back silently empty.

Only the fields of a row are stored. Reading a relationship that $unset lists is an error. Any other one reads as empty,
and logs a warning unless $unset marks the row as one that was never in the database.
"""

import functools
import sys
import threading
from typing import Any

from . import _hints, _sqlalchemy_writes
from ._errors import log

# In $unset, this marks a row that was never in the database.
_DRAFT = "$draft"

# These are keys in InstanceState.info of a restored row. They have the names whose reading raises, and warns.
_UNSTORED = "interlok_ha.unstored"
_UNSURE = "interlok_ha.unsure"

_RULE = "pass ids between steps, and load the row where it is used"

_warned: dict[object, object] = {}  # by relationship
_installing = threading.Lock()  # guards the class and the listeners of each descriptor


def _state(row: object) -> Any:
    """Return the InstanceState of a row, or None. The package never imports SQLAlchemy unless the program has."""
    sqlalchemy = sys.modules.get("sqlalchemy")
    return sqlalchemy and sqlalchemy.inspect(row, raiseerr=False)


def _relationships(row: object) -> list[Any]:
    state, fields = _state(row), _hints.fields(type(row))
    return [r for r in state.mapper.relationships if r.key not in fields] if state else []


def unstored(row: object) -> list[str]:
    """Return what $unset has to say about the relationships of a row. This sends no query."""
    if not (relationships := _relationships(row)):
        return []
    names = sorted(r.key for r in relationships if not _is_empty(row, r))
    return [*names, _DRAFT] if _is_draft(row) else names


def _is_draft(row: object) -> bool:
    """Return whether a row was never in the database. One with a primary key may be there, as after a merge."""
    state = _state(row)
    return state.transient and _UNSURE not in state.info and None in state.mapper.primary_key_from_instance(row)


def _is_empty(row: object, relationship: Any) -> bool:
    """Return whether a relationship is known to be empty now. A later step may still add rows to it."""
    state, key, loaded = _state(row), relationship.key, vars(row)  # a shallow copy shares the state of its original
    if _is_marked(row, key, _UNSTORED):
        return False
    if relationship.lazy in ("dynamic", "write_only"):  # it is a query, and is never loaded
        return not state.has_identity and not state.attrs[key].history.added
    if key in loaded:
        return not loaded[key] if relationship.uselist else loaded[key] is None
    if state.transient or relationship.lazy in ("noload", None):
        return True
    names = [name for name, column in state.mapper.columns.items() if column in relationship.local_columns]
    if names and all(loaded.get(name, None if state.pending else ...) is None for name in names):
        return True  # it has no key to join by
    if relationship.direction.name == "MANYTOONE":
        return False
    if relationship.viewonly or not any(column.foreign_keys for column in relationship.remote_side):
        return False  # it may join rows that are older than this one
    return _sqlalchemy_writes.is_new_without(state, relationship)


def guard(row: object, unset: list[str]) -> None:
    """Make the relationships of a restored row raise or warn when they are read."""
    if not (relationships := _relationships(row)):
        return
    _mark(row, _UNSTORED, [r.key for r in relationships if r.key in unset])
    if _DRAFT not in unset:
        _mark(row, _UNSURE, [r.key for r in relationships if r.lazy not in ("noload", None)])


def _mark(row: object, mark: str, names: list[str]) -> None:
    info = _state(row).info
    info[mark] = frozenset(names).union(info.get(mark, ()))
    for name in names:
        _install(getattr(type(row), name))


def _install(attribute: Any) -> None:
    def assigned(state: Any, *_: object) -> None:
        for mark in _UNSTORED, _UNSURE:
            if attribute.key in state.info.get(mark, ()):
                state.info[mark] -= {attribute.key}

    with _installing:
        if attribute.__class__.__module__ != __name__:
            sys.modules["sqlalchemy"].event.listen(attribute, "bulk_replace", assigned, raw=True)
            attribute.__class__ = _guarding(attribute.__class__)


def _copy_in_progress(frame: Any) -> Any:
    """Return the row that model_validate of SQLModel is filling in a frame, or None.

    That method reads each relationship of its source in order to copy it, and offers no hook for that.
    """
    while frame.f_back and frame.f_code.co_name in ("__getattr__", "__getattribute__"):
        frame = frame.f_back
    return frame.f_locals.get("new_obj") if frame.f_globals.get("__name__", "").startswith("sqlmodel.") else None


def _is_marked(row: object, key: str, mark: str) -> bool:
    """Return whether a relationship still has a mark. Once the row is in the database, SQLAlchemy can load it."""
    if not (state := _state(row)) or state.has_identity or key not in state.info.get(mark, ()):
        return False
    # A backref sets a single row, but adds only one item to a collection, whose other items stay unknown.
    return bool(key not in vars(row) or state.mapper.relationships[key].uselist)


def _check_read(row: object, attribute: Any, frame: Any) -> None:
    """Raise or warn if the code in a frame reads a relationship that was not stored."""
    key = attribute.key
    if not (marks := [mark for mark in (_UNSTORED, _UNSURE) if _is_marked(row, key, mark)]):
        return
    name, raises, copy = f"{type(row).__name__}.{key}", _UNSTORED in marks, _copy_in_progress(frame)
    is_copied = copy is not None and any(r.key == key for r in _relationships(copy))
    if is_copied and (raises or key not in vars(row)):
        for mark in marks:
            _mark(copy, mark, [key])
        raise AttributeError(key)  # the copy skips it; any other model would use its default
    if raises:
        raise ValueError(f"the relationship {name} was not stored with its row; {_RULE}")
    if _warned.setdefault(attribute.property, first := object()) is first:
        log.warning(
            "The relationship %s was not stored with its row, so it lacks what the database has (read at %s:%d); %s",
            name,
            frame.f_code.co_filename,
            frame.f_lineno,
            _RULE,
        )


@functools.cache
def _guarding(descriptor: Any) -> Any:
    """Return a subclass of a relationship's descriptor. The program reads through that, and a flush does not.

    An event would not do, because init_collection also fires for an assignment and for a backref.
    """

    class Guarded(descriptor):  # type: ignore[misc]
        __slots__ = ()
        inherit_cache = True

        def __get__(self, row: object, owner: object = None) -> Any:
            if row is not None:
                _check_read(row, self, sys._getframe(1))
            return super().__get__(row, owner)

    return Guarded
