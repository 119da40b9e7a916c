"""Keeps secrets, such as a SecretStr of pydantic, out of the journal, which operators read and each machine stores."""

import contextlib
import contextvars
from collections.abc import Iterator
from typing import Any

_allowed = contextvars.ContextVar("interlok_ha.secrets_allowed", default=False)
# These are the contents of the secrets that the current attempt has read from a journal.
_stored = contextvars.ContextVar[list[object] | None]("interlok_ha.secrets_stored", default=None)


class Refused(Exception):
    """A value has a secret. This is no ValueError, after which the encoder would try another form of the value."""

    def __init__(self, kind: type) -> None:
        super().__init__()
        self._kind = kind
        self.fields: list[str] = []  # the names that lead to the secret, the outermost first

    def __str__(self) -> str:
        place = f"the field {'.'.join(self.fields)}" if self.fields else "it"
        return (
            f"{place} has a {self._kind.__name__}, which the run's journal would show in clear text; "
            "pass the name of the secret, and read it in the step that needs it"
        )


def begin_attempt() -> None:
    """Begin to note the secrets that the calling thread or task, and its branches, read from a journal."""
    _stored.set([])


def note_stored(content: object) -> None:
    """Let the current attempt pass on a secret that a journal has already, as one of release 0.13.0 may."""
    if (stored := _stored.get()) is not None:
        stored.append(content)


def reveal(secret: Any) -> Any:
    """Return the content of a secret, or raise Refused. An empty secret discloses nothing, nor does a stored one."""
    content = secret.get_secret_value()
    if content not in ("", b"", None, *(_stored.get() or ())) and not _allowed.get():
        raise Refused(type(secret))
    return content


@contextlib.contextmanager
def allowed() -> Iterator[None]:
    """Permit secrets in a value that the journal has already, or that is not going to be stored."""
    token = _allowed.set(True)
    try:
        yield
    finally:
        _allowed.reset(token)
