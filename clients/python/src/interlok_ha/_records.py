"""Takes dataclasses and models apart, and restores them without validators, whose verdict may change with time."""

import collections.abc
import copy
import dataclasses
import functools
from typing import Any

from . import _hints

UNSET = "$unset"  # lists the fields that were never set, which tells them from those that a release has added
PRIVATE = "$private"  # has the attributes that are no fields


def is_record(kind: Any) -> bool:
    return dataclasses.is_dataclass(kind) or _hints.is_model(kind)


def is_root(kind: Any) -> bool:
    return bool(getattr(kind, "__pydantic_root_model__", False))


def is_table(kind: Any) -> bool:
    """Return whether SQLAlchemy maps a class. Only its constructor makes a usable instance."""
    return hasattr(kind, "_sa_class_manager")


def key_of(kind: Any, name: str) -> str:
    return getattr(kind.model_fields.get(name), "alias", None) or name if _hints.is_model(kind) else name


def declared_by(kind: Any) -> Any:
    return kind.model_fields if _hints.is_model(kind) else {f.name: f for f in dataclasses.fields(kind)}


def names_by_key(kind: Any, data: dict[str, Any]) -> dict[str, str]:
    """Return the field for each key. A field that the data lacks is looked for under its validation_alias."""
    declared = declared_by(kind)
    names = {key_of(kind, name): name for name in declared}
    for key, name in list(names.items()):
        if key not in data and name not in data and (alias := getattr(declared[name], "validation_alias", None)):
            for old in getattr(alias, "choices", [alias]):
                if isinstance(old, str) and old in data and old not in names and old not in declared:
                    names[old] = name
                    break
    return names


def fields_of(record: Any) -> dict[str, Any]:
    declared = {name: getattr(record, name) for name in _hints.fields(type(record)) if hasattr(record, name)}
    return {**declared, **(getattr(record, "model_extra", None) or {})}


def private_of(record: Any) -> dict[str, Any]:
    kind: Any = type(record)
    if _hints.is_model(kind) or is_table(kind):
        return getattr(record, "__pydantic_private__", None) or {}
    fields = _hints.fields(kind)
    others = {k: v for k, v in getattr(record, "__dict__", {}).items() if k not in fields and k[:2] != "__"}
    return {k: v for k, v in others.items() if not isinstance(getattr(kind, k, None), functools.cached_property)}


def restore(kind: Any, stored: dict[str, Any], unset: list[str], private: dict[str, Any]) -> Any:
    is_model = _hints.is_model(kind)
    declared = declared_by(kind)
    fields = {}
    for name, field in declared.items():
        if name in stored:
            fields[name] = stored[name]
        elif getattr(field, "default_factory_takes_validated_data", False):  # _added checks that it does not vary
            fields[name] = field.default_factory(dict(fields))
        elif callable(field.default_factory):
            fields[name] = _constant(kind, name, field.default_factory)
        elif not (field.is_required() if is_model else field.default is dataclasses.MISSING):
            fields[name] = copy.deepcopy(field.default)
        elif is_model or field.init or name not in unset:
            raise ValueError(f"the field {name!r} of {kind.__name__} is missing, and has no default")
    if is_table(kind):
        record, state = kind(**{k: v for k, v in fields.items() if is_model or declared[k].init}), dict(fields)
    else:
        record, state = kind.__new__(kind), {"__dict__": fields} if is_model else fields | private
    if is_model:
        state["__pydantic_fields_set__"] = stored.keys() - unset
        if not is_root(kind):
            state["__pydantic_extra__"] = {k: stored[k] for k in stored if k not in fields} if is_open(kind) else None
            state["__pydantic_private__"] = private if kind.__private_attributes__ else None
    for name, value in state.items():
        object.__setattr__(record, name, value)
    for name in getattr(kind, "__private_attributes__", {}).keys() - private.keys():  # a release has added it
        attribute = kind.__private_attributes__[name]
        if attribute.default_factory or type(attribute.default).__name__ != "PydanticUndefinedType":
            private[name] = (attribute.default_factory or attribute.get_default)()
    return record


def refuse_renaming(record: Any, dropped: dict[str, Any], added: set[str], unset: list[str]) -> None:
    """Raise ValueError if a field that a release has added may have lost the value of one that it has dropped."""
    for old, data in sorted(dropped.items()):
        if old in unset and not (data and isinstance(data, list | dict)):  # those may have been filled in place
            continue
        for new in sorted(added):
            if data or getattr(record, new):
                raise ValueError(
                    f"the stored field {old!r} of {type(record).__name__} is unknown and {new!r} is missing, as after "
                    f"a renaming; keep the old field, or in a model use validation_alias=AliasChoices({new!r}, {old!r})"
                )


def is_open(kind: Any) -> bool:
    """Return whether a model keeps fields that it does not declare."""
    return _hints.is_model(kind) and kind.model_config.get("extra") == "allow"


def _constant(kind: Any, name: str, factory: Any) -> Any:
    """Return the default of a field that a release has added, if it is the same in each attempt."""
    if is_record(factory):
        return restore(factory, {}, [], {})
    code, made = getattr(factory, "__code__", None), factory()
    is_literal = code and not code.co_names and not code.co_freevars
    if is_literal or factory in (int, float) or isinstance(made, collections.abc.Sized) and not made:
        return made
    raise ValueError(
        f"the field {name!r} of {kind.__name__} is missing, and its default_factory may give each attempt another value"
    )
