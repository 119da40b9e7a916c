"""Makes the JSON from which a value comes back under its annotation."""

import collections
import contextlib
import enum
import json
import math
import types
from collections.abc import Mapping
from typing import Any, Literal

from . import _hints, _records, _secrets, _sqlalchemy_rows
from ._decode import (
    AS_IT_IS,
    COLLECTIONS,
    PAIRS,
    PLAIN,
    TAG,
    UNCHECKED,
    decode,
    decode_key,
    empty,
    entries,
    field_fits,
    has_plain_values,
    is_converted,
)
from ._scalars import SCALARS, scalar_of
from ._tags import tag_of

_UNLIKE_JSON = (tuple, set, frozenset, collections.deque, collections.defaultdict)
_MAPPINGS = (dict, frozendict)  # a frozendict is no dict


def encode(value: Any, hint: Any, hashed: bool = False) -> Any:
    """Return the data for a value, which has a tag only where the annotation would not bring it back.

    What the module json accepts needs no annotation, and then comes back as plain JSON: a tuple is a list, and
    a key is a text. That does not hold for what is `hashed`, as the item of a set is.
    """
    own = type(value)
    if isinstance(value, float) and not math.isfinite(value):
        return {TAG: tag_of(float), "value": str(value)}
    if value is None or own in PLAIN and (hint is Any or hint is own):
        return value
    kind, args = _hints.split(hint)
    if kind is types.UnionType:
        return _union(value, hint, args, hashed)
    if kind is Literal and isinstance(value, enum.Enum) and value in args:
        return value.value
    if _records.is_record(own):
        return _record(value, args if own is kind else (), hashed, tagged=own is not kind)
    if _hints.is_secret(own):
        return _wrapped(own, encode(_secrets.reveal(value), Any), tagged=own is not kind)
    if hashed and isinstance(value, frozendict) and kind is not frozendict:  # as a dict, it would have no hash
        return {TAG: tag_of(frozendict), "value": _mapping(value, frozendict, (), hashed)}
    if _declares(kind, value) and (kind is not collections.defaultdict or _has_default(value, entries(kind, args)[2])):
        return _write(value, kind, args, hashed)
    is_json = isinstance(value, (*PLAIN, list, tuple, *_MAPPINGS))
    if not is_json or (hashed and isinstance(value, tuple | enum.Enum)):
        return _tagged(value, hashed)
    container = dict if isinstance(value, _MAPPINGS) else list
    data = value if isinstance(value, PLAIN) else _write(value, container, (), False)
    converts = is_converted(kind) or COLLECTIONS.get(kind, kind) in _UNLIKE_JSON or _hints.is_named_tuple(kind)
    return {TAG: AS_IT_IS, "value": data} if converts else data


def _has_default(value: Any, hint: Any) -> bool:
    try:
        return bool(value.default_factory() == empty(hint))
    except Exception:  # it has no factory, or the annotation cannot be called
        return False


def _declares(kind: Any, value: object) -> bool:
    if kind in COLLECTIONS:
        return isinstance(value, list | tuple if COLLECTIONS[kind] is list else COLLECTIONS[kind])
    if scalar := scalar_of(kind):
        return scalar is scalar_of(type(value))
    if is_converted(kind) or _hints.is_named_tuple(kind):
        return type(value) is kind
    return _hints.is_mapping(kind) and isinstance(value, _MAPPINGS)


def _tagged(value: Any, hashed: bool) -> Any:
    kind = type(value) if isinstance(value, enum.Enum) else scalar_of(type(value)) or type(value)
    if not _declares(kind, value):
        raise ValueError(f"a {kind.__qualname__} is no dataclass, model of pydantic 2 or other data")
    return {TAG: tag_of(kind), "value": _write(value, kind, (), hashed)}


def _write(value: Any, kind: Any, args: tuple[Any, ...], hashed: bool) -> Any:
    if _hints.derives(kind, enum.Enum):
        return value.value if has_plain_values(kind) else value.name
    if scalar := scalar_of(kind):
        return SCALARS[scalar][0](value)
    if _hints.is_address(kind):
        return str(value)
    if isinstance(value, _MAPPINGS):
        return _mapping(value, kind, args, hashed)
    is_set = isinstance(value, set | frozenset)
    items = [encode(v, h, hashed or is_set) for v, h in zip(value, _hints.items(kind, args, len(value)), strict=True)]
    return sorted(items, key=json.dumps) if is_set else items


def _mapping(value: Mapping[Any, Any], kind: Any, args: tuple[Any, ...], hashed: bool) -> Any:
    fields, keys, values = entries(kind, args)
    hashed = hashed and isinstance(value, frozendict)  # a dict in a record's field is no part of its hash
    texts = [_key(key, keys) for key in value]
    if None in texts or TAG in texts:
        return {TAG: PAIRS, "value": [[encode(k, Any, hashed=True), encode(v, Any, hashed)] for k, v in value.items()]}
    items = zip(texts, value.items(), strict=True)
    return {text: encode(v, fields.get(k, values), hashed) for text, (k, v) in items}


def _key(key: object, hint: Any) -> str | None:
    """Return the text for a key, or None if it would come back as another key."""
    data = key if isinstance(key, PLAIN) else encode(key, hint, hashed=True)
    text = str.__str__(data) if isinstance(data, str) else json.dumps(data)
    back = decode_key(text, hint)
    return text if back == key or isinstance(key, PLAIN) and back == text else None


def _union(value: Any, hint: Any, members: tuple[Any, ...], hashed: bool) -> Any:
    members = tuple(m for m in members if m is not types.NoneType)
    if len(members) == 1:
        return encode(value, members[0], hashed)
    if _records.is_record(type(value)):  # its fields may not tell its class any more after a release
        return encode(value, Any, hashed)
    declared = [m for m in members if _declares(_hints.split(m)[0], value)]
    for member in declared or [Any]:
        data = encode(value, member, hashed)
        with contextlib.suppress(Exception):  # the constructor of another member may raise anything
            stored = json.loads(json.dumps(data))
            back, meant = decode(stored, hint), decode(stored, member)
            if type(back) is type(meant) and back == meant:
                return data
    data = encode(value, Any, hashed or bool(declared))
    return data if type(data) is dict and TAG in data else {TAG: AS_IT_IS, "value": data}


def _wrapped(kind: type, data: Any, tagged: bool) -> Any:
    is_ambiguous = data is None or type(data) is dict and TAG in data
    return {TAG: tag_of(kind), "value": data} if tagged or is_ambiguous else data


def _record(value: Any, args: tuple[Any, ...], hashed: bool, tagged: bool) -> Any:
    kind = type(value)
    try:
        data = _fields(value, args, hashed)
        if private := _records.private_of(value):
            if _records.is_root(kind):
                raise ValueError(f"a {kind.__qualname__} has private attributes")
            data[_records.PRIVATE] = {name: _field(name, item, Any) for name, item in private.items()}
    except ValueError, RecursionError:
        data = _own_json(value) if _hints.is_model(kind) else _fields(value, (), hashed)
        if data is None:
            raise
        unstored = _unstored(value)
        return {TAG: tag_of(kind), "rebuilt": data} | ({_records.UNSET: unstored} if unstored else {})
    return _wrapped(kind, data.get("root") if _records.is_root(kind) else data, tagged)


def _fields(record: Any, args: tuple[Any, ...], hashed: bool) -> dict[str, Any]:
    kind, data = type(record), dict[str, Any]()
    hints = _hints.fields(kind, args)
    for name, field in _records.fields_of(record).items():
        if name in (TAG, _records.UNSET, _records.PRIVATE):
            raise ValueError(f"a field cannot have the name {name}")
        if _hints.is_model(kind) and name in hints and name not in record.model_fields_set:
            data.setdefault(_records.UNSET, []).append(name)
            if field is None and kind.model_fields[name].default is None:
                continue
        written = _field(name, field, hint := hints.get(name, Any), hashed)
        fitting = field_fits(kind, name, written, hint)
        data[_records.key_of(kind, name)] = written if fitting else {TAG: UNCHECKED, "value": written}
    if absent := [name for name in hints if not hasattr(record, name)] + _unstored(record):
        data.setdefault(_records.UNSET, []).extend(absent)
    return data


def _field(name: str, value: Any, hint: Any, hashed: bool = False) -> Any:
    """Encode a field of a record, and add its name to the error for a secret."""
    try:
        return encode(value, hint, hashed)
    except _secrets.Refused as e:
        e.fields.insert(0, name)
        raise


def _unstored(record: Any) -> list[str]:
    return _sqlalchemy_rows.unstored(record) if _records.is_table(type(record)) else []


def _own_json(model: Any) -> Any:
    """Return the JSON that a model makes itself, or None if that would hide or change a field."""
    for by_alias in True, False:
        with contextlib.suppress(Exception):  # validators and serializers may raise anything
            text = model.model_dump_json(by_alias=by_alias, round_trip=True, warnings=False)
            if _records.fields_of(type(model).model_validate_json(text)) == _records.fields_of(model):
                return json.loads(text)
    return None
