"""Makes the JSON from which a value comes back under its annotation."""

import collections
import contextlib
import dataclasses
import enum
import json
import math
import types
from typing import Any, Literal

from . import _hints
from ._decode import (
    AS_IT_IS,
    COLLECTIONS,
    PAIRS,
    PLAIN,
    TAG,
    decode,
    decode_key,
    entries,
    has_plain_values,
    is_converted,
    tag_of,
)
from ._scalars import SCALARS, scalar_of

_UNLIKE_JSON = (set, frozenset, collections.deque)


def encode(value: Any, hint: Any, hashed: bool = False) -> Any:
    """Return the data for a value, which has a tag only where the annotation would not bring it back.

    What the module json accepts needs no annotation, and then comes back as in release 0.2.0: a tuple is a list, and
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
    if _hints.is_model(own):
        return _model(value, tagged=own is not kind)
    if _declares(kind, value):
        return _write(value, kind, args, hashed)
    if not isinstance(value, (*PLAIN, list, tuple, dict)) or hashed and isinstance(value, tuple | enum.Enum):
        return _tagged(value, hashed)
    data = value if isinstance(value, PLAIN) else _write(value, dict if isinstance(value, dict) else list, (), False)
    converts = is_converted(kind) or COLLECTIONS.get(kind) in _UNLIKE_JSON or _hints.is_named_tuple(kind)
    return {TAG: AS_IT_IS, "value": data} if converts else data


def _declares(kind: Any, value: object) -> bool:
    if kind in COLLECTIONS:
        return isinstance(value, list | tuple if COLLECTIONS[kind] in (list, tuple) else COLLECTIONS[kind])
    if scalar := scalar_of(kind):
        return scalar is scalar_of(type(value))
    if is_converted(kind) or _hints.is_named_tuple(kind):
        return type(value) is kind
    return _hints.is_mapping(kind) and isinstance(value, dict)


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
    if dataclasses.is_dataclass(kind):
        hints = _hints.fields(kind, args)
        return {name: encode(getattr(value, name), hints[name], hashed) for name in hints if hasattr(value, name)}
    if isinstance(value, dict):
        return _mapping(value, kind, args)
    is_set = isinstance(value, set | frozenset)
    items = [encode(v, h, hashed or is_set) for v, h in zip(value, _hints.items(kind, args, len(value)), strict=True)]
    return sorted(items, key=json.dumps) if is_set else items


def _mapping(value: dict[Any, Any], kind: Any, args: tuple[Any, ...]) -> Any:
    fields, keys, values = entries(kind, args)
    texts = [_key(key, keys) for key in value]
    if None in texts or TAG in texts:
        return {TAG: PAIRS, "value": [[encode(k, Any, hashed=True), encode(v, Any)] for k, v in value.items()]}
    return {text: encode(v, fields.get(k, values)) for text, (k, v) in zip(texts, value.items(), strict=True)}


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


def _model(value: Any, tagged: bool) -> Any:
    """Return the model's own JSON, or its fields if that would hide or change one, as a validator can."""
    kind = type(value)
    for by_alias in True, False:
        with contextlib.suppress(Exception):  # validators and serializers may raise anything
            text = value.model_dump_json(
                by_alias=by_alias, exclude=_unset(value) or None, round_trip=True, warnings=False
            )
            if _fields_of(kind.model_validate_json(text)) == _fields_of(value) and f'"{TAG}"' not in text:
                return {TAG: tag_of(kind), "value": json.loads(text)} if tagged else json.loads(text)
    hints = _hints.fields(kind)
    return {TAG: tag_of(kind), "fields": {k: encode(v, hints.get(k, Any)) for k, v in _fields_of(value).items()}}


def _unset(value: Any) -> dict[Any, Any]:
    """Return the fields that are None only by default. They are left out, so that a partial update stays partial."""
    if isinstance(value, list):
        return {i: inner for i, item in enumerate(value) if (inner := _unset(item))}
    if not _hints.is_model(type(value)):
        return {}
    given = value.model_fields_set
    unset = {name: name not in given if field is None else _unset(field) for name, field in _fields_of(value).items()}
    return {name: inner for name, inner in unset.items() if inner}


def _fields_of(model: Any) -> dict[str, Any]:
    declared = {name: getattr(model, name) for name in type(model).model_fields if hasattr(model, name)}
    return {**declared, **(getattr(model, "model_extra", None) or {})}
