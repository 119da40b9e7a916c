"""Keeps a relationship of a stored row from coming back silently empty.

Only the fields of a row are stored. A relationship that is no field, and is not known to be empty, is listed in $unset,
where release 0.4.0 ignores it. What that release has stored lists none, and so is read as it was there.
"""

import functools
import sys
import threading
from typing import Any

from . import _hints, _sqlalchemy_writes

_UNSTORED = "interlok_ha.unstored"  # the key in InstanceState.info of the names that a restored row cannot read

_installing = threading.Lock()  # guards the class and the listeners of each descriptor


def _state(row: object) -> Any:
    """Return the InstanceState of a row, or None. The package never imports SQLAlchemy unless the program has."""
    sqlalchemy = sys.modules.get("sqlalchemy")
    return sqlalchemy and sqlalchemy.inspect(row, raiseerr=False)


def _relationships(row: object) -> list[Any]:
    state, fields = _state(row), _hints.fields(type(row))
    return [r for r in state.mapper.relationships if r.key not in fields] if state else []


def unstored(row: object) -> list[str]:
    """Return the relationships that are lost when a row is stored. This sends no query."""
    return sorted(r.key for r in _relationships(row) if not _is_empty(row, r))


def _is_empty(row: object, relationship: Any) -> bool:
    state, key, loaded = _state(row), relationship.key, vars(row)  # a shallow copy shares the state of its original
    if _is_guarded(row, key):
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
    """Make it an error to read those relationships of a restored row that `unset` lists."""
    if names := frozenset(r.key for r in _relationships(row) if r.key in unset):
        info = _state(row).info
        info[_UNSTORED] = names.union(info.get(_UNSTORED, ()))
        for name in names:
            _install(getattr(type(row), name))


def _install(attribute: Any) -> None:
    def assigned(state: Any, *_: object) -> None:
        if attribute.key in state.info.get(_UNSTORED, ()):
            state.info[_UNSTORED] -= {attribute.key}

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


def _is_guarded(row: object, key: str) -> bool:
    """Return whether a relationship is unknown. Once the row is in the database, SQLAlchemy can load it."""
    if not (state := _state(row)) or state.has_identity or key not in state.info.get(_UNSTORED, ()):
        return False
    # A backref sets a single row, but adds only one item to a collection, whose other items stay unknown.
    return bool(key not in vars(row) or state.mapper.relationships[key].uselist)


@functools.cache
def _guarding(descriptor: Any) -> Any:
    """Return a subclass of a relationship's descriptor. The program reads through that, and a flush does not.

    An event would not do, because init_collection also fires for an assignment and for a backref.
    """

    class Guarded(descriptor):  # type: ignore[misc]
        __slots__ = ()
        inherit_cache = True

        def __get__(self, row: object, owner: object = None) -> Any:
            if row is not None and _is_guarded(row, self.key):
                copy = _copy_in_progress(sys._getframe(1))
                if copy is not None and any(r.key == self.key for r in _relationships(copy)):
                    guard(copy, [self.key])
                    raise AttributeError(self.key)  # the copy skips it; any other model would use its default
                raise ValueError(
                    f"the relationship {type(row).__name__}.{self.key} was not stored with its row; load it in the "
                    "step that needs it, or return the related rows from a step, as in a list or a dataclass"
                )
            return super().__get__(row, owner)

    return Guarded
