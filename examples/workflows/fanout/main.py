"""This program fetches and stores pages, two at a time."""

import sys

import interlok_ha


@interlok_ha.step
def do(what):
    sys.stdout.write(f"{interlok_ha.key()} {what}\n")
    return what


def copy(page):
    do(f"fetch {page}")
    interlok_ha.sleep(1)  # a rate limit
    return do(f"store {page}")


@interlok_ha.workflow
def fanout(pages):
    return interlok_ha.each(copy, pages, limit=2)


fanout.submit("1", ["a", "b", "c"])
interlok_ha.launch().wait()
