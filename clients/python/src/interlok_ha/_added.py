"""Gives a field that a release has added the value that its class computes, as its default may be a placeholder."""

import contextlib
import contextvars
import copy
import dis
import inspect
from collections.abc import Iterable, Iterator
from types import CodeType
from typing import Any

from . import _hints, _records
from ._reason import reason

Added = list[tuple[Any, str]]  # restored records, each with the name of a field that its stored data has lacked

_found: contextvars.ContextVar[Added | None] = contextvars.ContextVar("interlok_ha.added", default=None)
_MISSING = object()
_VALIDATORS = "model_validators", "field_validators", "root_validators", "validators"  # as pydantic lists them


@contextlib.contextmanager
def collecting() -> Iterator[Added]:
    """Collect the added fields of the records within one record, whose class may compute them too."""
    found: Added = []
    outer, token = _found.get(), _found.set(found)
    try:
        yield found
    finally:
        _found.reset(token)
    if outer is not None:
        outer += found


def compute(record: Any, added: Added) -> None:
    """Set the added fields in and below a record as its constructor does, or raise ValueError if that is not safe."""
    kind = type(record)
    if not added or _records.is_table(kind):  # a table is restored by its constructor
        return
    try:
        (made, values), (_, again) = _construct(record, added), _construct(record, added)
    except Exception as e:  # a validator may reject today what it once accepted, which stops no run by itself
        for name in sorted({name for _, name in added}):
            if _may_set(kind, name):
                raise _refusal(kind, name, f"rejects the stored values ({reason(e):.200})") from None
        return
    computed = ""
    for (owner, name), value, second in zip(added, values, again, strict=True):
        if value is _MISSING or value is getattr(owner, name, _MISSING) or value == getattr(owner, name, _MISSING):
            continue
        is_private = name in getattr(owner, "__private_attributes__", ())
        if value != second:
            if is_private and not _may_set(kind, name) and not _may_set(type(owner), name):
                continue  # its default_factory has made it, and that is no placeholder
            raise _refusal(kind, name, "gives it another value each time")
        computed = name
        if is_private:
            owner.__pydantic_private__[name] = value
        else:
            object.__setattr__(owner, name, value)
    inner = sorted({name for owner, name in added if owner is not record})
    # A completed copy has no counterpart if it is in a set, or if the class has changed the length of its list.
    computed = computed or next((name for name in inner if _may_set(kind, name)), "")
    if computed and _records.fields_of(made) != _records.fields_of(record):
        raise _refusal(kind, computed, "would change the stored fields a second time")


def _refusal(kind: Any, name: str, why: str) -> ValueError:
    return ValueError(
        f"the added field {name!r} is missing, and {kind.__name__}, which computes it, {why}; "
        "compute it in a property or in a step instead"
    )


def _construct(record: Any, added: Added) -> tuple[Any, list[object]]:
    """Return a record that is made from copies of the stored fields, and the values that the added fields get."""
    kind, lacking = type(record), {name for owner, name in added if owner is record}
    copies: dict[int, Any] = {}
    fields = copy.deepcopy({k: v for k, v in _records.fields_of(record).items() if k not in lacking}, copies)
    declared = _records.declared_by(kind)
    if _hints.is_model(kind):
        given = {_parameter(kind, name): value for name, value in fields.items()}
        # The constructor would ignore a copy that a validator returns.
        made = kind.model_validate(fields["root"] if _records.is_root(kind) else given)
    else:
        made = kind(**{name: value for name, value in fields.items() if declared[name].init})
    copies.update(_counterparts(record, made))
    copies[id(record)] = made
    return made, [getattr(copies.get(id(owner)), name, _MISSING) for owner, name in added]


def _counterparts(stored: Any, made: Any) -> Iterator[tuple[int, Any]]:
    """Yield the id of each stored record with the one in its place, as a class may replace it with a completed copy."""
    if _records.is_record(type(stored)) and isinstance(made, type(stored)):
        yield id(stored), made
        stored, made = _records.fields_of(stored), _records.fields_of(made)
    if isinstance(stored, dict) and isinstance(made, dict):
        for key in stored.keys() & made.keys():
            yield from _counterparts(stored[key], made[key])
    elif isinstance(stored, list | tuple) and isinstance(made, list | tuple) and len(stored) == len(made):
        for pair in zip(stored, made, strict=True):
            yield from _counterparts(*pair)


def _parameter(kind: Any, name: str) -> str:
    alias = getattr(kind.model_fields.get(name), "validation_alias", None)
    return next((a for a in getattr(alias, "choices", [alias]) if isinstance(a, str)), name)


def _may_set(kind: Any, name: str) -> bool:
    """Return whether a class validates the default of a field, or assigns to it or names it while it is made."""
    field = _records.declared_by(kind).get(name)
    if getattr(field, "validate_default", False) or getattr(kind, "model_config", {}).get("validate_default"):
        return True
    codes = list(_constructing_code(kind))
    stored = (step.argval for code in codes for step in dis.get_instructions(code) if step.opname == "STORE_ATTR")
    constants = (c for code in codes for c in code.co_consts)  # keywords and keys come as tuples
    return name in stored or any(c == name or isinstance(c, tuple) and name in c for c in constants)


def _constructing_code(kind: Any) -> Iterator[CodeType]:
    """Yield the code of the constructor and the validators, and of the methods and global functions that they name."""
    bases = [base for base in kind.__mro__ if not base.__module__.startswith("pydantic.")]

    def members(names: Iterable[str]) -> list[Any]:
        return [vars(base).get(name) for name in names for base in bases]

    decorators = getattr(kind, "__pydantic_decorators__", None)
    validators = [name for group in _VALIDATORS for name in getattr(decorators, group, ())]
    pending, seen = members(["__init__", "__post_init__", "model_post_init", *validators]), set()
    while pending:
        member = pending.pop()
        function = member.__func__ if isinstance(member, classmethod | staticmethod) else member
        if not inspect.isfunction(function) or function in seen:
            continue
        seen.add(function)
        pending.append(getattr(function, "__wrapped__", None))
        codes = [function.__code__]
        for code in codes:
            if code.co_filename == "<string>":  # the methods that dataclass generates have no file
                break
            yield code
            codes += filter(inspect.iscode, code.co_consts)  # comprehensions, lambdas and inner functions
            pending += [*members(code.co_names), *map(function.__globals__.get, code.co_names)]
