"""The stored values of a function: its arguments and its result."""

import contextlib
import datetime
import functools
import importlib
import inspect
import operator
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal

from . import _hints, _socket
from ._decode import COLLECTIONS, PLAIN, TAG, NotLoaded, decode, describe_misfit, fits, is_converted, validating
from ._encode import encode
from ._errors import log
from ._reason import reason
from ._records import is_record
from ._socket import Json

_LOST = "lost"  # the tag that stands for the result of a step that has completed, if that result cannot be stored
_PACKED = {"args", "kwargs"}
REFIT_ADVICE = "; make the type accept it, and retry the run"

# The form is stored beside a value. Without one the annotation is not read.
GIVEN = "given"  # it comes from outside, and has to be validated
TYPED = "typed"  # it was written by its annotation, and equals the plain JSON of the value
OBJECTS = "objects"  # it was written by its annotation, and the module json could not have written it


def dump(what: str, value: object, hint: Any) -> Any:
    """Return a value as the cache has it, or raise ValueError."""
    try:
        data = encode(value, hint)
    except Exception as e:  # a property may raise anything
        raise ValueError(f"{what} cannot be stored as JSON: {e}") from None
    return _socket.stored(what, data)


def _form(value: object, data: object) -> str:
    """Return the form of the data for a value, or "" if it has to be stored without regard to its annotation."""
    if data is value:  # The conversion to data returns only plain values unchanged.
        return TYPED
    try:
        return TYPED if _socket.decode(_socket.encode(value)) == data else ""
    except TypeError, ValueError:
        return OBJECTS


def dump_result(what: str, value: object, hint: Any) -> Json:
    """Return the fields of a report for a result."""
    if hint is not Any:
        with contextlib.suppress(ValueError):  # it may fit the limit without tags
            if form := _form(value, data := dump(what, value, hint)):
                return {"result": data, "form": form}
    return {"result": dump(what, value, Any)}


def load(what: str, data: object, hint: Any, form: str | None = TYPED, strict: bool = False) -> Any:
    """Return the value for stored data, or raise ValueError. Unless `strict`, plain data may have any annotation."""
    try:
        with validating(form == GIVEN):
            if strict and not fits(data, hint):
                raise ValueError(describe_misfit(data, hint))
            return decode(data, hint if form else Any)
    except Exception as e:  # a constructor may raise anything
        raise ValueError(f"{what} does not fit its type: {reason(e):.1000}") from e


def unstorable(hint: Any, seen: list[Any], in_model: bool = False) -> str:
    """Return the name of a class in an annotation whose instances cannot be stored, or ""."""
    kind, args = _hints.split(hint)
    if kind in (object, Literal, *PLAIN) or hint in seen:
        return ""
    seen.append(hint)
    if not (in_model or _may_be_data(kind)):
        return str(kind.__qualname__)
    inner = [*args, *_hints.fields(kind).values()]
    return next(filter(None, (unstorable(h, seen, in_model or _hints.is_model(kind)) for h in inner)), "")


def classes(hint: Any, seen: list[Any]) -> Iterator[Any]:
    """Yield each class in an annotation and in its fields."""
    if hint not in seen:
        seen.append(hint)
        kind, args = _hints.split(hint)
        yield kind
        for inner in *args, *_hints.fields(kind).values():
            yield from classes(inner, seen)


def _may_be_data(kind: Any) -> bool:
    if kind is types.UnionType or kind in COLLECTIONS or _hints.is_mapping(kind):
        return True
    if kind is getattr(sys.modules.get("sqlalchemy.orm"), "Mapped", ...):  # a column has the value of its argument
        return True
    subclasses: list[Any] = type.__subclasses__(kind)
    is_interface = getattr(kind, "_is_protocol", False) or any(map(is_converted, subclasses))
    return is_interface or is_converted(kind) or issubclass(kind, (*PLAIN, list, tuple))


@functools.lru_cache(maxsize=1024)  # a step may be defined anew for each call
def _warn(text: str) -> None:
    log.warning("%s", text)


class Values:
    """Converts by the annotations of a function. They are read at their first use, when its module is complete."""

    def __init__(self, fn: Any) -> None:
        self._fn = fn
        self.hint = functools.cache(functools.partial(_hints.of_function, fn))

    def check(self, parameters: Iterable[str] = (), scheduled: bool = False) -> None:
        """Log each annotation that cannot be stored. It is no error, because the values may be plain JSON."""
        for name in *parameters, "return":
            hint, code = _hints.of_function(self._fn, name), getattr(inspect.unwrap(self._fn), "__code__", None)
            what = "The result" if name == "return" else f"The parameter {name}"
            what += f" of {code.co_name} ({code.co_filename}:{code.co_firstlineno})" if code else ""
            if kind := unstorable(hint, []):
                _warn(f"{what} cannot be stored, because it has a {kind}; use a dataclass, a model or an id")
            elif any(map(_hints.is_secret, classes(hint, []))):
                _warn(f"{what} has a secret, which must not be stored; read it in the step that needs it")
            elif scheduled and name != "return" and _hints.split(hint)[0] is datetime.datetime:
                _warn(f"{what} receives the due time as text; annotate it with str, and use datetime.fromisoformat")
        _hints.forget()

    def dump_step(self, slot: str, result: object) -> Json:
        """Return what records that a step has completed. That never fails, or the next try would repeat the effect."""
        try:
            return dump_result(f"the result of the step {slot}", result, self.hint("return"))
        except ValueError as e:
            return {"result": {TAG: _LOST, "value": str(e)[:1000].encode(errors="replace").decode()}}

    def needs_lost(self, outcome: Json) -> bool:
        """Return whether the function has a result, and this outcome stands for one that could not be stored."""
        return _is_lost(outcome.get("result")) and self.hint("return") is not types.NoneType

    def load_step(self, slot: str, data: Any, form: str | None) -> Any:
        """Return the result of a step, or raise ValueError."""
        if _is_lost(data):
            if self.hint("return") is types.NoneType:
                return None
            raise ValueError(
                f"{data['value']}; the step has taken effect: mend its result and retry the run, which calls it again "
                "with the same key, or annotate it with -> None and retry the run, which goes on without the result"
            )
        imported = set()
        while True:
            try:
                return load(f"the stored result of the step {slot}", data, self.hint("return"), form)
            except ValueError as e:
                if not isinstance(cause := e.__cause__, NotLoaded) or cause.module in imported:
                    raise ValueError(f"{e}{REFIT_ADVICE}") from None
                imported.add(cause.module)
                with contextlib.suppress(ImportError):  # the body of the step may be what imports it
                    importlib.import_module(cause.module)

    def is_unconverted(self, outcome: Json) -> bool:
        """Return whether a stored result stays plain JSON although the annotation names a class."""
        data = outcome.get("result")
        if outcome.get("form") or data is None or isinstance(data, dict) and TAG in data:
            return False
        return any(map(is_converted, classes(self.hint("return"), [])))

    @functools.cached_property
    def signature(self) -> inspect.Signature:
        return _hints.signature(self._fn)

    def dump_input(self, args: Any, kwargs: Json, typed: bool = True) -> Json:
        """Return the input of a run with its form. A single argument is the input itself, as in other languages."""
        data, named = self._convert(lambda arg, hint: dump("the input", arg, hint if typed else Any), args, kwargs)
        marked = {}
        if typed:
            is_plain = not named and all(map(operator.is_, args, data, strict=True))
            marked["form"] = TYPED if is_plain else _form([args, kwargs], [data, named])
            if not marked["form"]:
                return self.dump_input(args, kwargs, typed=False)

        if len(data) == 1 and not named and not _is_packed(data[0]):
            return marked | {"input": data[0]}
        return marked | {"input": _socket.stored("the input", {"args": data, "kwargs": named})}

    def takes_records(self) -> bool:
        return any(is_record(kind) for name in self.signature.parameters for kind in classes(self.hint(name), []))

    def load_input(self, data: Any, form: str | None = TYPED) -> tuple[list[Any], Json]:
        args, kwargs = (data["args"], data["kwargs"]) if _is_packed(data) else ([data], {})
        return self._convert(functools.partial(load, "the stored input", form=form), args, kwargs)

    def _convert(self, convert: Callable[[Any, Any], Any], args: Any, kwargs: Json) -> tuple[list[Any], Json]:
        """Convert each argument by its parameter. Raise TypeError if the function does not take them."""
        self.signature.bind(*args, **kwargs)
        parameters = self.signature.parameters
        places = [p.name for p in parameters.values() if p.kind <= p.VAR_POSITIONAL]
        rest = next(reversed(parameters), "")
        return (
            [convert(arg, self.hint(places[min(i, len(places) - 1)])) for i, arg in enumerate(args)],
            {name: convert(arg, self.hint(name if name in parameters else rest)) for name, arg in kwargs.items()},
        )


def _is_lost(data: object) -> bool:
    return isinstance(data, dict) and data.get(TAG) == _LOST


def _is_packed(data: object) -> bool:
    return isinstance(data, dict) and set(data) == _PACKED
