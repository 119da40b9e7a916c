"""This program pays an expense that is approved in time, and escalates any other."""

import sys

import interlok_ha


@interlok_ha.step
def do(what):
    sys.stdout.write(f"{interlok_ha.key()} {what}\n")
    return what


@interlok_ha.workflow
def approval(seconds):
    do("ask")
    try:
        approved = interlok_ha.receive("approved", timeout=seconds)
    except interlok_ha.Timeout:
        return do("escalate")
    return do("pay" if approved else "decline")


approval.submit("1", 3)
interlok_ha.launch().wait()
