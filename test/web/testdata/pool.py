"""A program without a guard for __main__, whose step uses each kind of pool."""

import multiprocessing
import os
import threading
from concurrent.futures import ProcessPoolExecutor

import interlok_ha


def runs_workflows():
    import jobs  # it calls launch() too

    return os.getpid() in (worker._pid, jobs.worker._pid)


@interlok_ha.step
def ask_child(method):
    launched.wait()
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        return pool.submit(runs_workflows).result()


@interlok_ha.workflow(attempts=1)
def pools(_):
    return [ask_child(method) for method in ("fork", "spawn", "forkserver")]


@interlok_ha.workflow
def greeting():
    pass


# launch() can begin a step before it returns, so a step that uses worker waits for this event.
launched = threading.Event()
worker = interlok_ha.launch()
greeting.start(f"from-{os.getpid()}")
launched.set()
worker.wait()
