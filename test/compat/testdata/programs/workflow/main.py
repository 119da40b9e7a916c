"""This is the first workflow of docs/workflows.md, with a bank that fails once."""

import interlok_ha

keys: list[str] = []


@interlok_ha.step
def charge(cents: int) -> str:
    keys.append(interlok_ha.key())
    print("charging", cents, "with the key", interlok_ha.key())
    if len(keys) == 1:
        raise ConnectionError("the bank does not answer")
    return "receipt"


@interlok_ha.step
def announce(what: str, receipt: str) -> None:
    print(what, "for", repr(receipt))


@interlok_ha.workflow
def orders(cents: int) -> str:
    receipt = charge(cents)
    announce("packing", receipt)
    interlok_ha.receive("packed")
    announce("shipping", receipt)
    return receipt


worker = interlok_ha.launch()
print("ready")
worker.wait()
