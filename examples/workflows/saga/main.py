"""This program books a trip, and undoes that if the hotel is down or the run is cancelled."""

import sys

import interlok_ha


@interlok_ha.step(timeout=10, attempts=3, exhausted="raise")
def book(what):
    if what == "hotel":
        raise ConnectionError("the hotel does not answer")
    sys.stdout.write(f"{interlok_ha.key()} book {what}\n")


@interlok_ha.step(compensation=True)
def undo(what):
    sys.stdout.write(f"{interlok_ha.key()} undo {what}\n")


@interlok_ha.workflow(cancelled="raise")
def saga(city):
    try:
        interlok_ha.each(book, ["flight", "hotel"])
    except interlok_ha.Permanent:
        undo("hotel")  # a booking without an answer may have been made
        undo("flight")
        raise
    return city


saga.submit("1", "Rome")
interlok_ha.launch().wait()
