"""Keeps a relationship of a stored row from coming back silently empty.

Only the fields of a row are stored. A relationship that is no field, and is not known to be empty, is listed in $unset,
where release 0.4.0 ignores it. What that release has stored lists none, and so is read as it was there.
"""

import functools
import sys
import threading
from typing import Any

from . import _hints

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
    return sorted(r.key for r in _relationships(row) if not _is_empty(_state(row), r))


def _is_empty(state: Any, relationship: Any) -> bool:
    key = relationship.key
    if _is_guarded(state, key):
        return False
    if relationship.lazy in ("dynamic", "write_only"):  # it is a query, and is never loaded
        return not state.has_identity and not state.attrs[key].history.added
    if key in state.dict:
        return not state.dict[key] if relationship.uselist else state.dict[key] is None
    if state.transient:
        return True
    if relationship.direction.name == "MANYTOONE":
        columns = state.mapper.columns.items()
        names = [name for name, column in columns if column in relationship.local_columns]
        return bool(names) and all(state.dict.get(name, None if state.pending else ...) is None for name in names)
    return bool(state.pending)


def guard(row: object, unset: list[str]) -> None:
    """Make it an error to read those relationships of a restored row that `unset` lists."""
    if names := frozenset(r.key for r in _relationships(row) if r.key in unset):
        _state(row).info[_UNSTORED] = names
        for name in names:
            _install(getattr(type(row), name))


def _install(attribute: Any) -> None:
    def assigned(state: Any, *_: object) -> None:
        if _is_guarded(state, attribute.key):
            state.info[_UNSTORED] -= {attribute.key}

    with _installing:
        if attribute.__class__.__module__ != __name__:
            sys.modules["sqlalchemy"].event.listen(attribute, "bulk_replace", assigned, raw=True)
            attribute.__class__ = _guarding(attribute.__class__)


def _is_guarded(state: Any, key: str) -> bool:
    """Return whether a relationship is unknown. Once the row is in the database, SQLAlchemy can load it."""
    if state.has_identity or key not in state.info.get(_UNSTORED, ()):
        return False
    # A backref sets a single row, but adds only one item to a collection, whose other items stay unknown.
    return bool(key not in state.dict or state.mapper.relationships[key].uselist)


@functools.cache
def _guarding(descriptor: Any) -> Any:
    """Return a subclass of a relationship's descriptor. The program reads through that, and a flush does not.

    An event would not do, because init_collection also fires for an assignment and for a backref.
    """

    class Guarded(descriptor):  # type: ignore[misc]
        __slots__ = ()
        inherit_cache = True

        def __get__(self, row: object, owner: object = None) -> Any:
            if row is not None and _is_guarded(_state(row), self.key):
                raise ValueError(
                    f"the relationship {type(row).__name__}.{self.key} was not stored with its row; load it in the "
                    "step that needs it, or return the related rows from a step, as in a list or a dataclass"
                )
            return super().__get__(row, owner)

    return Guarded
