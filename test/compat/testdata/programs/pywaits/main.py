"""This is the workflow orders of the program waits, in Python."""

import os
import time

import interlok_ha

HOUR = 3600
IS_SECOND_RELEASE = os.path.exists("second-release")
LAUNCHED = time.monotonic()

Wait = tuple[float | None, list[str]]  # the timeout and the signals


def waits_of(kind: str) -> list[Wait]:
    """Return the waits of a kind of run in this release."""
    paid, settled = ["paid"], ["settled"]
    computed = HOUR + time.monotonic() - LAUNCHED

    # The first wait of each list is that of the first release, and the others replace it.
    waits: dict[str, list[Wait]] = {
        "longer": [(HOUR, paid), (2 * HOUR, paid)],
        "shorter": [(HOUR, paid), (60, paid)],
        "computed": [(computed, paid), (computed + 60, paid)],
        "renamed": [(HOUR, paid), (HOUR, settled)],
        "endless": [(None, paid), (None, settled)],
        "hurried": [(HOUR, paid), (60, settled)],
        "widened": [(HOUR, paid), (2 * HOUR, ["settled", "paid"])],
        "many": [(HOUR, ["a", "b", "c", "d", "paid"]), (2 * HOUR, paid)],
        "added": [(HOUR, paid), (2 * HOUR, settled), (HOUR, paid)],
        "expired": [(0, paid), (HOUR, paid)],
    }
    return waits[kind][1:] if IS_SECOND_RELEASE else waits[kind][:1]


@interlok_ha.step
def announce(what: str) -> None:
    print(f"{interlok_ha.key()} {what}\n", end="")  # one write, because the runs have threads of their own


@interlok_ha.workflow(attempts=1)
def orders(_: int) -> None:
    for timeout, signals in waits_of(interlok_ha.run_id()):
        try:
            value = interlok_ha.select(*signals, timeout=timeout)[1]
        except interlok_ha.Timeout:
            if not IS_SECOND_RELEASE:
                raise RuntimeError("the first release has a bug here") from None
            value = "timeout"
        announce(value)


worker = interlok_ha.launch()
print("ready")
worker.wait()
