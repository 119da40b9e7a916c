"""Workflows whose runs reach every phase. With the argument "check" it reads and cancels runs instead."""

import asyncio
import sys
import threading
import time

import interlok_ha as ha


@ha.step
def charge():
    time.sleep(0.08)
    return "ch_81"


@ha.step
def reserve(item):
    time.sleep(0.02 * len(item))


jammed = {"mug"}


@ha.step(backoff=0.1)
def pack(item):
    time.sleep(0.05)
    if item in jammed:
        jammed.clear()
        raise OSError("the printer is jammed")


@ha.step(attempts=1)
def ship():
    raise OSError("the carrier is closed")


@ha.workflow
def invoices(receipt):
    return charge()


@ha.workflow
def orders(items):
    receipt = charge()
    ha.each(lambda item: [reserve(item), pack(item)], items)
    invoices.call(receipt)
    if ha.receive("approved") == "express":
        ship()
    ha.sleep(3600)


@ha.workflow(cron="30 2 1 1 *", zone="UTC")
def reports():
    pass


@ha.workflow(backoff=3600)
def stock():
    raise OSError("the database is down")


if sys.argv[1:] == ["check"]:
    run = orders.state("o-1")
    assert (run.state, run.phase, run.input) == ("running", "sleeping", ["kettle", "mug"]), run
    assert (run.steps[0].name, run.steps[0].result) == ("charge", "ch_81") and run.wakes > run.updated, run
    assert {s.branch for s in run.steps if s.name == "pack"} == {"1.1", "1.2"}, run
    assert [r.id for r in orders.list(after="o-3", limit=1)] == ["o-2"]
    assert asyncio.run(orders.state_async("o-1")) == run
    assert [r.id for r in asyncio.run(orders.list_async(phase="sleeping"))] == ["o-1"]
    assert orders.cancel("o-1") and asyncio.run(orders.cancel_async("o-1"))
    assert not invoices.cancel(invoices.list(state="done")[0].id)
else:
    ha.launch()
    threading.Event().wait()
