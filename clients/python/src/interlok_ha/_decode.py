"""Makes a value from its JSON and its annotation."""

import collections
import collections.abc as abc
import contextlib
import contextvars
import dataclasses
import enum
import functools
import json
import types
from typing import Any, Literal

from . import _added, _hints, _records, _secrets, _sqlalchemy_rows
from ._scalars import SCALARS, scalar_of
from ._tags import find

# A value that its annotation would not bring back is stored as {TAG: "module:Class", "value": ...}.
TAG = "$python"
AS_IT_IS = "json"  # the tag of plain data whose annotation names another type
UNCHECKED = "unchecked"  # the tag of a field that did not fit its annotation when it was stored
PAIRS = "pairs"  # the tag of a dict whose keys cannot be those of a JSON object

PLAIN = (str, int, float, bool, types.NoneType)
# The class that is made for each annotation of a collection.
COLLECTIONS: dict[Any, type] = {
    **{kind: kind for kind in (list, tuple, set, frozenset, collections.deque)},
    **dict.fromkeys((abc.Sequence, abc.MutableSequence, abc.Collection, abc.Iterable), list),
    **dict.fromkeys((abc.Set, abc.MutableSet), set),
}

_validating = contextvars.ContextVar("interlok_ha.validating", default=False)


class NotLoaded(ValueError):
    """A tag names a class that this program does not have."""

    def __init__(self, tag: str) -> None:
        super().__init__(f"the class {tag:.200} is not loaded, and no annotation names another one")
        self.module = tag.partition(":")[0]


class _Unconvertible(ValueError):
    """Data cannot become a scalar or a member of an enum. The text quotes no value."""


@functools.lru_cache(maxsize=1024)
def is_converted(kind: Any) -> bool:
    """Return whether a class is a scalar, an enum or a record, which only fitting data can become."""
    is_scalar = scalar_of(kind) is not None or _hints.is_address(kind) or _hints.is_secret(kind)
    return is_scalar or _records.is_record(kind) or _hints.derives(kind, enum.Enum)


@contextlib.contextmanager
def validating(on: bool) -> abc.Iterator[None]:
    """Have records made by their constructors and validators, as data from outside requires."""
    token = _validating.set(on)
    try:
        yield
    finally:
        _validating.reset(token)


def decode(data: Any, hint: Any, exact: bool = False) -> Any:
    """Return the value for data. The types of JSON are checked in records, and if `exact`, as for a union."""
    if type(data) is dict and TAG in data:
        with validating(False):
            return _tagged(data, hint)
    if data is None or type(data) in PLAIN and (hint is Any or hint is type(data)):
        return data
    kind, args = _hints.split(hint)
    if kind is types.UnionType:
        return _union(data, args, exact)
    if is_converted(kind):
        return _convert(data, kind, args, exact)
    if kind is Literal and (equal := [a for a in args if getattr(a, "value", a) == data]):
        return equal[0]
    if type(data) is list and (kind in COLLECTIONS or _hints.is_named_tuple(kind)):
        items = [decode(d, h, exact) for d, h in zip(data, _hints.items(kind, args, len(data)), strict=True)]
        return COLLECTIONS[kind](items) if kind in COLLECTIONS else kind(*items)
    if type(data) is dict and _hints.is_mapping(kind):
        return _mapping(data, kind, args, exact)
    if exact and kind not in (object, type(data)) and (kind, type(data)) != (float, int):
        raise ValueError(f"a {type(data).__name__} is no {hint}")
    return data if type(data) in PLAIN else decode(data, type(data))


def fits(data: Any, hint: Any) -> bool:
    """Return whether data has the types of JSON that an annotation asks for. What is converted checks itself."""
    if hint is Any or hint is type(data) and hint in PLAIN:
        return True
    kind, args = _hints.split(hint)
    if kind is types.UnionType:
        return any(fits(data, member) for member in args)
    if type(data) is dict and TAG in data:
        return not _validating.get() or _tag_fits(data, hint)
    if kind is Literal:
        return any(getattr(a, "value", a) == data for a in args)
    if is_converted(kind):
        return data is not None
    if kind in COLLECTIONS or _hints.is_named_tuple(kind):
        return type(data) is list and all(map(fits, data, _hints.items(kind, args, len(data)), strict=True))
    if _hints.is_mapping(kind):
        fields, _, values = entries(kind, args)
        return type(data) is dict and all(fits(v, fields.get(k, values)) for k, v in data.items())
    if kind in (int, float):
        return isinstance(data, int | kind) and not isinstance(data, bool)
    return kind not in PLAIN or isinstance(data, kind)


def _tag_fits(data: dict[str, Any], hint: Any) -> bool:
    tag, (kind, args) = str(data[TAG]), _hints.split(hint)
    if kind is Literal:
        return decode(data, Any) in args
    if getattr(kind, "_is_protocol", False) or kind is object:
        return True
    if tag in (PAIRS, AS_IT_IS, UNCHECKED):
        return tag == PAIRS and _hints.is_mapping(kind)
    if (found := find(tag)) is None:  # the annotation stands in for it
        return is_converted(kind)
    if found in COLLECTIONS and not fits(data["value"], hint):
        return False
    base = getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or scalar_of(kind) or kind
    return not _hints.is_typed_dict(kind) and issubclass(found, base)


def field_fits(kind: Any, name: str, data: Any, hint: Any) -> bool:
    """Do the same as fits for a field, which may also be None if that is its default."""
    return fits(data, hint) or data is None and _records.declared_by(kind)[name].default is None


def describe_misfit(data: Any, hint: Any) -> str:
    """Name the type of data, but not its value, because readers see the errors of a run."""
    shown = data[TAG] if type(data) is dict and TAG in data else type(data).__name__
    return f"this {shown!s:.200} is no {hint.__name__ if isinstance(hint, type) else hint}"


@contextlib.contextmanager
def _without_value(data: Any, kind: Any) -> abc.Iterator[None]:
    """Replace the error of a conversion, which would quote the data."""
    try:
        yield
    except ValueError, TypeError, KeyError, AttributeError, ArithmeticError:
        raise _Unconvertible(describe_misfit(data, kind)) from None


def _convert(data: Any, kind: Any, args: tuple[Any, ...], exact: bool) -> Any:
    if _hints.derives(kind, enum.Enum):
        with _without_value(data, kind):
            return kind(data) if has_plain_values(kind) else kind[data]
    if scalar := scalar_of(kind):
        with _without_value(data, scalar):
            return SCALARS[scalar][1](data)
    if not _records.is_record(kind):
        content = decode(data, Any)
        if _hints.is_secret(kind):
            _secrets.note_stored(content)
        with _without_value(content, kind):
            return kind(content)
    if _hints.is_model(kind) and _validating.get():
        if f'"{TAG}"' in (text := json.dumps(data)) or _records.is_table(kind):
            return kind.model_validate(decode(data, Any))
        return kind.model_validate_json(text)
    return _record({"root": data} if _records.is_root(kind) else data, kind, args, exact)


def _record(data: Any, kind: Any, args: tuple[Any, ...], exact: bool) -> Any:
    if type(data) is not dict:
        raise ValueError(f"a {type(data).__name__} is no {kind.__name__}")
    with _added.collecting() as added:
        record = _fields_to_record(data, kind, args, exact, added)
        _added.compute(record, added)
    return record


def _fields_to_record(data: Any, kind: Any, args: tuple[Any, ...], exact: bool, added: _added.Added) -> Any:
    hints, fields, misfits = _hints.fields(kind, args), {}, {}
    names = _records.names_by_key(kind, data)
    for key, field in data.items():
        name: str = names.get(key) or key
        if name in hints or _records.is_open(kind) and name not in (_records.UNSET, _records.PRIVATE):
            if name in hints and not field_fits(kind, name, field, hints[name]):
                misfits[name] = f"in the field {name!r} of {kind.__name__}, {describe_misfit(field, hints[name])}"
            try:
                fields[name] = decode(field, Any) if name in misfits else decode(field, hints.get(name, Any), exact)
            except _Unconvertible as e:
                raise _Unconvertible(f"in the field {name!r} of {kind.__name__}, {e}") from None
    if _validating.get():
        record = _construct(kind, fields)
        for name, misfit in misfits.items():
            if getattr(record, name, None) is fields[name]:  # the constructor has not converted it
                raise ValueError(misfit)
        return record
    if misfits:
        raise ValueError("; ".join(misfits.values()))
    unset = [name if name in hints else names.get(name, name) for name in data.get(_records.UNSET, [])]
    if _hints.is_model(kind):  # a None that was never set is not written
        fields |= {name: None for name in unset if name in hints and name not in fields and fits(None, hints[name])}
    private = decode(data.get(_records.PRIVATE, {}), Any)
    lacking, stored_private = hints.keys() - {*fields, *unset}, set(private)
    record = _guarded(_records.restore(kind, fields, unset, private), data)
    dropped = {key: data[key] for key in data.keys() - {*names, *fields, _records.UNSET, _records.PRIVATE}}
    _records.refuse_renaming(record, dropped, lacking, unset)
    added += [(record, name) for name in sorted(lacking | private.keys() - stored_private)]
    return record


def _guarded(record: Any, data: dict[str, Any]) -> Any:
    """Return the record. If it is a row, the relationships that its data lists as unset cannot be read."""
    if _records.is_table(type(record)):
        _sqlalchemy_rows.guard(record, data.get(_records.UNSET, []))
    return record


def _construct(kind: Any, fields: dict[str, Any]) -> Any:
    return kind(**{f.name: fields[f.name] for f in dataclasses.fields(kind) if f.init and f.name in fields})


def _rebuilt(data: Any, kind: Any) -> Any:
    """Return a record with a part that only its own code can make, such as a lock."""
    if _hints.is_model(kind):
        return kind.model_validate_json(json.dumps(data))
    record = _construct(kind, fields := _records.fields_of(decode(data, kind)))
    for name, field in fields.items():  # __post_init__ must not change a field a second time
        object.__setattr__(record, name, field)
    return record


def has_plain_values(kind: Any) -> bool:
    """Return whether the members of an enum are stored by value. Otherwise they are stored by name."""
    return all(type(member.value) in PLAIN and member.value is not None for member in kind)


def _union(data: Any, members: tuple[Any, ...], exact: bool) -> Any:
    members = tuple(m for m in members if m is not types.NoneType)
    if len(members) == 1:
        return decode(data, members[0], exact)

    errors = []
    for member in _candidates(data, members):
        try:
            return decode(data, member, exact=True)
        except NotLoaded:
            raise
        except Exception as e:  # a constructor may raise anything
            errors.append(e)
    if exact or any(is_converted(_hints.split(m)[0]) for m in members):
        raise errors[0]
    return decode(data, Any)


def _candidates(data: Any, members: tuple[Any, ...]) -> list[Any]:
    """Return the members of a union that data may be meant for, the likeliest first.

    Of the records, only those count that know the most of its keys. Otherwise a faulty Declined(id, reason) would
    pass as a Paid(id). A record whose Literal says otherwise comes last.
    """
    known, excluded = {}, []
    for i, (kind, args) in enumerate(map(_hints.split, members)):
        if type(data) is dict and not _records.is_root(kind) and (hints := _hints.fields(kind, args)):
            names = _records.names_by_key(kind, data) if _records.is_record(kind) else {}
            given = [(field, hints[name]) for key, field in data.items() if (name := names.get(key) or key) in hints]
            if all(fits(field, hint) for field, hint in given if _hints.split(hint)[0] is Literal):
                known[i] = len(given)
            else:
                excluded.append(i)
        elif _records.is_record(kind) and not _records.is_root(kind):
            known[i] = 0
    most = max(known.values(), default=0)
    places = [i for i in range(len(members)) if known.get(i, most) == most]
    places.sort(key=lambda i: (i in excluded, _hints.split(members[i])[0] is not type(data)))
    return [members[i] for i in places]


def _mapping(data: dict[str, Any], kind: Any, args: tuple[Any, ...], exact: bool) -> Any:
    fields, keys, values = entries(kind, args)
    made = {decode_key(k, keys): decode(v, fields.get(k, values), exact) for k, v in data.items()}
    if kind is collections.defaultdict:
        return kind(lambda: empty(values), made)
    return kind(made) if kind in (collections.Counter, collections.OrderedDict, frozendict) else made


def empty(hint: Any) -> Any:
    """Return what a defaultdict with values of this annotation has for a new key."""
    kind = _hints.split(hint)[0]
    return decode({}, hint) if _hints.is_mapping(kind) else COLLECTIONS.get(kind, kind)()


def entries(kind: Any, args: tuple[Any, ...]) -> tuple[dict[str, Any], Any, Any]:
    """Return the annotations of a mapping: those of its named fields, of its keys, and of its other values."""
    if _hints.is_typed_dict(kind):
        return _hints.fields(kind, args), Any, Any
    keys, values, *_ = *args, Any, Any
    return {}, keys, values


def decode_key(text: str, hint: Any) -> Any:
    with contextlib.suppress(ValueError, KeyError):
        return decode(text, hint, exact=True)
    with contextlib.suppress(ValueError, KeyError):
        return decode(json.loads(text), hint, exact=True)
    return text


def _tagged(data: dict[str, Any], hint: Any) -> Any:
    tag = data[TAG]
    if tag == AS_IT_IS:
        return decode(data["value"], Any)
    if tag == UNCHECKED:
        return decode(data["value"], hint)
    if tag == PAIRS:
        made = {decode(k, Any): decode(v, Any) for k, v in data["value"]}
        return frozendict(made) if _hints.split(hint)[0] is frozendict else made
    kind = find(tag) or _hints.split(hint)[0]
    if kind is float:
        return float(data["value"])
    if not _may_be_tagged(kind):
        raise NotLoaded(tag)
    if "rebuilt" in data:
        return _guarded(_rebuilt(data["rebuilt"], kind), data)
    if _records.is_root(kind):  # its value may have a tag of its own
        return _convert(data["value"], kind, (), False)
    if _hints.is_secret(kind):
        return _convert(data["value"], kind, (), False)
    return decode(data["value"], kind)


def _may_be_tagged(kind: Any) -> bool:
    return kind in (float, frozendict) or kind in COLLECTIONS or is_converted(kind) or _hints.is_named_tuple(kind)
