"""A user's program in Python, with the same commands and the same file of calls as the one in Go.

Stored runs depend on the existing workflows, so add a workflow instead of changing one.
"""

import asyncio
import dataclasses
import decimal
import os
import sys
import threading
import time

import interlok_ha as ha

IS_FINISHING = sys.argv[1] == "finish"
AGES = 10**9  # seconds


@dataclasses.dataclass
class Parcel:
    price: decimal.Decimal


@dataclasses.dataclass
class Label:
    """A value that is stored with a field that was never set."""

    text: str
    printer: str = dataclasses.field(init=False, repr=False, compare=False)


def note(outcome, name, argument):
    workflow = ha.key().lstrip("/").partition("/")[0]
    with open(os.environ["CALLS"], "a", encoding="utf-8") as calls:
        calls.write(f"{outcome} {workflow}/{ha.run_id()} {name} {ha.key()} {argument!r}\n")


@ha.step
def charge(item: str) -> tuple[str, int]:
    """Return a value that comes back as a list, unless it was stored by its annotation."""
    note("ended", "charge", item)
    return item, 990


@ha.step
def ship(what):
    if not IS_FINISHING and not ha.run_id().startswith("done"):
        note("open", "ship", what)
        threading.Event().wait()
    note("ended", "ship", what)


@ha.step
def pack() -> Parcel:
    note("ended", "pack", "kettle")
    return Parcel(decimal.Decimal("9.90"))


@ha.step
def pack_late():
    """Return a class without an annotation, once the script has ended."""
    note("ended", "pack_late", "kettle")
    while hasattr(sys.modules["__main__"], "__file__"):
        time.sleep(0.01)
    return Parcel(decimal.Decimal("9.90"))


@ha.step
def label(item: str) -> Label:
    note("ended", "label", item)
    return Label(item)


@ha.step
def poll():
    return False


@ha.workflow
def py_sales(item: str):
    ship(charge(item))


@ha.workflow
def py_baskets(item: str):
    ha.each(lambda what: ship(what), [pack(), ha.receive("approved")])


@ha.workflow
def py_bundles(item: str):
    py_sales.call(item)


@ha.workflow
def py_late(item: str):
    ship(pack_late().price)


@ha.workflow
def py_labels(item: str):
    ship(label(item))


@ha.workflow
async def py_polls(item: str):
    """Poll under a timeout that the two sleeps together outlast."""

    async def polls():
        poll()
        await ha.sleep_async(3)
        await ship_async(item)
        poll()
        poll()
        await ha.sleep_async(AGES - 2)

    await asyncio.wait_for(polls(), AGES)


@ha.step
async def ship_async(what):
    note("ended" if IS_FINISHING else "open", "ship", what)
    if not IS_FINISHING:
        await asyncio.Event().wait()


worker = ha.launch()
for run in sys.argv[2:]:
    name, _, run_id = run.partition("/")
    globals()[name].start(run_id, "kettle")
print("ready", flush=True)

# The script ends when its standard input does. Its steps in progress go on.
sys.stdin.read()
