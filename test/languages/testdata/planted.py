"""Has a workflow for each error of the package about a value. Its argument is in each of these values."""

import sys
from dataclasses import dataclass
from decimal import Decimal

import interlok_ha as ha

SECRET = sys.argv[1]


@dataclass
class Payout:
    amount: Decimal


@ha.step
def read() -> object:
    return {SECRET: object()}


@ha.workflow(name="python-input")
def misfit_input(payout: Payout) -> None: ...


@ha.workflow(name="python-step")
def unstorable_step(_: object) -> object:
    return read()


@ha.workflow(name="python-result")
def large_result(_: object) -> str:
    return SECRET * 1_000_000


@ha.workflow(name="python-signal")
def misfit_signal(_: object) -> None:
    ha.receive(ha.Signal("paid", Payout))
    raise ha.Permanent("the misfit was skipped")


ha.launch().wait()
