"""Loads the views of Django and guards its tests. The package never imports Django unless the program has."""

import contextlib
import importlib
import sys
from collections.abc import Iterator
from typing import Any

from ._attempt import current
from ._errors import log


def load_views(warn: bool = True) -> bool:
    """Import the URLs of a server, and return False if that fails.

    Django imports them at the first request, but unfinished runs must resume without one.
    """
    is_server = "django.core.wsgi" in sys.modules or "django.core.asgi" in sys.modules
    if not is_server or not getattr(getattr(sys.modules.get("django.apps"), "apps", None), "ready", False):
        return True
    urls = getattr(sys.modules["django.conf"].settings, "ROOT_URLCONF", None)
    if urls and isinstance(urls, str):  # it may also be the module itself
        try:
            importlib.import_module(urls)
        except Exception:  # they may import the caller's module, and work once that is complete
            if warn:
                log.warning("launch() cannot import %s to find the workflows of its views", urls, exc_info=True)
            return False
    return True


@contextlib.contextmanager
def guard_transactions() -> Iterator[None]:
    """Give up a run that bypasses the transaction of a test. It would miss its rows, or wait for its locks."""
    signals = sys.modules.get("django.db.backends.signals")
    if not signals or not sys.modules["django.conf"].settings.configured:
        yield
        return
    of_test = {c.alias: c for c in sys.modules["django.db"].connections.all() if c.in_atomic_block}

    def check(connection: Any, **_: object) -> None:
        if of_test.get(connection.alias, connection) is not connection and (attempt := current.get()):
            connection.close()
            attempt.give_up(
                "it uses the database from another thread than the test, which has a transaction open; derive the "
                "test from django.test.TransactionTestCase, or mark it with pytest.mark.django_db(transaction=True)"
            )

    signals.connection_created.connect(check)
    try:
        yield
    finally:
        signals.connection_created.disconnect(check)
