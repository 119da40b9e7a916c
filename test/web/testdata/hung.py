"""Has a schedule whose first run never ends, so that the later ones wait for its slot."""

import threading

import interlok_ha


@interlok_ha.step
def ask() -> None:
    threading.Event().wait()


@interlok_ha.workflow(cron="* * * * * *", zone="UTC", concurrency=1)
def polls(due: str) -> None:
    ask()


interlok_ha.launch().wait()
