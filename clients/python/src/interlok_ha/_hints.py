"""Reads annotations. One that cannot be evaluated, such as a name under TYPE_CHECKING, counts as Any."""

import annotationlib
import collections.abc
import dataclasses
import functools
import inspect
import sys
import types
import typing
from typing import Any

_WRAPPERS = ("Annotated", "Final", "Required", "NotRequired", "ReadOnly")


def signature(fn: Any) -> inspect.Signature:
    return inspect.signature(fn, annotation_format=annotationlib.Format.FORWARDREF)


def _annotations(owner: Any) -> dict[str, Any]:
    return annotationlib.get_annotations(owner, format=annotationlib.Format.FORWARDREF)


def _evaluate(hint: Any, owner: Any) -> Any:
    names = getattr(owner, "__globals__", None) or getattr(sys.modules.get(owner.__module__), "__dict__", {})
    local = {t.__name__: t for t in getattr(owner, "__type_params__", ())}
    if isinstance(owner, type):
        local |= {name: inner for name, inner in vars(owner).items() if isinstance(inner, type)}
        local[owner.__name__] = owner
    try:
        return typing.get_type_hints(types.SimpleNamespace(__annotations__={"it": hint}), names, local)["it"]
    except Exception:  # an annotation may be any expression
        return Any


def of_function(fn: Any, name: str) -> Any:
    """Return the annotation of a parameter, or of "return"."""
    while isinstance(fn := inspect.unwrap(fn), functools.partial):
        fn = fn.func
    fn = getattr(fn, "__func__", fn)
    hints = _annotations(fn) if inspect.isfunction(fn) else {}
    return _evaluate(hints[name], fn) if name in hints else Any


def split(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """Return the class of an annotation and its arguments. The class is Literal, UnionType, or object for Any."""
    if type(hint) is type:  # Most annotations are plain classes.
        return hint, ()

    kind, args = typing.get_origin(hint) or hint, typing.get_args(hint)
    if args and getattr(kind, "__name__", "") in _WRAPPERS:
        return split(args[0])
    if type(kind).__name__ == "TypeAliasType":
        try:
            return split(_substitute(kind.__value__, dict(zip(kind.__type_params__, args, strict=False))))
        except NameError:
            return object, ()
    if hasattr(kind, "__supertype__"):  # NewType
        return split(kind.__supertype__)
    if kind is typing.Literal or isinstance(kind, type) and kind is not Any:
        return kind, args
    return object, ()


def _substitute(hint: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return variables.get(hint, Any)
    if typing.get_origin(hint) and (free := getattr(hint, "__parameters__", ())):
        return hint[tuple(variables.get(v, Any) for v in free)]
    return hint


def derives(kind: Any, base: type) -> bool:
    return base in getattr(kind, "__mro__", ())


def is_typed_dict(kind: Any) -> bool:
    return derives(kind, dict) and hasattr(kind, "__total__")


def is_named_tuple(kind: Any) -> bool:
    return derives(kind, tuple) and hasattr(kind, "_fields")


def is_model(kind: Any) -> bool:
    """Return whether a class is a model of pydantic 2."""
    return hasattr(kind, "model_validate_json")


def is_secret(kind: Any) -> bool:
    return hasattr(kind, "get_secret_value")


def is_address(kind: Any) -> bool:
    """Return whether a class is a URL of pydantic or an IP address, which are made from their text."""
    return hasattr(kind, "unicode_string") or getattr(kind, "__module__", "") == "ipaddress"


def is_mapping(kind: Any) -> bool:
    is_concrete = derives(kind, dict) or derives(kind, frozendict)
    return is_concrete or kind in (collections.abc.Mapping, collections.abc.MutableMapping)


@functools.lru_cache(maxsize=1024)
def _declared(kind: Any) -> dict[str, Any]:
    hints: dict[str, Any] = {}
    for base in reversed(kind.__bases__):
        generic = next((b for b in vars(kind).get("__orig_bases__", ()) if typing.get_origin(b) is base), base)
        hints |= fields(base, typing.get_args(generic))
    return hints | {name: _evaluate(hint, kind) for name, hint in _annotations(kind).items()}


def forget() -> None:
    """Evaluate the annotations of classes anew, because their modules may have defined further names."""
    _declared.cache_clear()
    _own_fields.cache_clear()


def fields(kind: Any, args: tuple[Any, ...] = ()) -> dict[str, Any]:
    """Return the annotations of a dataclass, a model, a TypedDict or a NamedTuple. Other classes have no fields."""
    if is_model(kind):
        return {name: field.annotation for name, field in kind.model_fields.items()}

    hints = _own_fields(kind)
    variables = dict(zip(getattr(kind, "__parameters__", ()), args, strict=False)) if args else None
    return {name: _substitute(hint, variables) for name, hint in hints.items()} if variables else hints


@functools.lru_cache(maxsize=1024)
def _own_fields(kind: Any) -> dict[str, Any]:
    """Return the fields of a class that is not a model, without resolving its type variables.

    The result is cached, so callers must not change it.
    """
    if is_named_tuple(kind):
        names = kind._fields
    elif is_typed_dict(kind):
        names = _declared(kind)
    elif dataclasses.is_dataclass(kind):
        names = [f.name for f in dataclasses.fields(kind)]
    else:
        return {}
    return {name: _declared(kind).get(name, Any) for name in names}


def items(kind: Any, args: tuple[Any, ...], count: int) -> list[Any]:
    """Return the annotation of each item of a collection."""
    if is_named_tuple(kind):
        return [*fields(kind, args).values(), *[Any] * count][:count]
    if kind is tuple and ... not in args:
        return [*args, *[Any] * count][:count]
    return [args[0] if args else Any] * count
