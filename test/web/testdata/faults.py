"""Serves the program of examples/bank that BANK names, and disturbs its steps through further managers.

The number in the id of a transfer decides how the first try of each of its steps ends.
"""

import asyncio
import contextlib
import importlib
import os
import pathlib
import time
import uuid
from collections.abc import AsyncIterator, Iterator
from typing import Any

import interlok_ha
from sqlalchemy import text

SLOW = text("SELECT pg_sleep(6)")  # longer than the timeout of the guide's step
STRAY = text("INSERT INTO entry (key, account, cents) VALUES (:key, 'stray', 0)")


def strikes(fault: str, every: int, rest: int) -> bool:
    mark = pathlib.Path(f"{fault}-{interlok_ha.key().replace('/', '-')}")
    if int(interlok_ha.run_id()) % every != rest or mark.exists():
        return False
    mark.touch()
    return True


def after_commit() -> None:
    if strikes("unrecorded", 10, 1):
        raise ConnectionError("the step has committed, and is not recorded")


def is_held() -> bool:
    if held := pathlib.Path("hold").exists():
        pathlib.Path("held").touch()
    return held


@contextlib.contextmanager
def outside_flask() -> Iterator[None]:
    yield
    while is_held():
        time.sleep(0.01)
    after_commit()


@contextlib.asynccontextmanager
async def outside_fastapi() -> AsyncIterator[None]:
    yield
    while is_held():
        await asyncio.sleep(0.01)
    after_commit()


def statements() -> Iterator[tuple[Any, dict[str, str]]]:
    """Yield what a disturbed try executes after its body. Its stray row must never be committed."""
    if strikes("error", 10, 2):
        yield STRAY, {"key": str(uuid.uuid4())}
        raise ConnectionError("the bank is busy")
    if strikes("timeout", 50, 3):
        yield STRAY, {"key": str(uuid.uuid4())}
        yield SLOW, {}


@contextlib.contextmanager
def within_flask() -> Iterator[None]:
    yield
    for statement in statements():
        bank.db.session.execute(*statement)


@contextlib.asynccontextmanager
async def within_fastapi() -> AsyncIterator[None]:
    yield
    for statement in statements():
        await bank.session.get().execute(*statement)


is_flask = os.environ["BANK"] == "flask_bank"
interlok_ha.around_steps(outside_flask if is_flask else outside_fastapi)
bank = importlib.import_module(os.environ["BANK"])
app = bank.app
interlok_ha.around_steps(within_flask if is_flask else within_fastapi)


@app.get("/checked-out")
def checked_out() -> list[int]:
    return [(bank.db if is_flask else bank).engine.pool.checkedout()]
