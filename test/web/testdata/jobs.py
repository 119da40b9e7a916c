"""Workflows that are launched on import, with the smallest applications for WSGI and ASGI."""

import asyncio
import contextlib
import os
import signal
import subprocess
import threading
import time

import interlok_ha


@interlok_ha.step
def outlast():
    """Go on until the process stops, and for long enough after that for a server to exit."""
    launched.wait()
    with open("begun", "a") as file:
        file.write("x")
    worker.wait()
    open("stops", "w").close()
    return subprocess.run("sleep 1; exit 3", shell=True).returncode


@interlok_ha.workflow
def slow(_):
    return outlast()


@interlok_ha.workflow
async def where(_):
    return await interlok_ha.step(asyncio.sleep)(0.01, os.getpid())


@interlok_ha.workflow
def endless():
    interlok_ha.receive("nothing")


@interlok_ha.step(timeout=0.2, attempts=1, exhausted="raise")
def late():
    try:
        while True:
            time.sleep(0.01)
    finally:
        interrupted.append(True)


@interlok_ha.workflow
def impatient(_):
    with contextlib.suppress(interlok_ha.Permanent):
        late()
    while not interrupted:
        time.sleep(0.01)


interrupted = []
# launch() can begin a step before it returns, so a step that uses worker waits for this event.
launched = threading.Event()
worker = interlok_ha.launch()
launched.set()


def wsgi(environ, respond):
    # Django refuses to use its database where an event loop runs.
    respond("500 Loop" if asyncio._get_running_loop() else "200 OK", [])
    return []


async def asgi(scope, receive, send):
    assert scope["type"] == "http"
    if scope["path"] == "/wait":  # the request ends the instance, and so is in progress during the hand-over
        await endless.start_async("1")
        os.kill(int(scope["query_string"]), signal.SIGTERM)
        with contextlib.suppress(interlok_ha.NotMaster):
            await endless.wait_async("1")
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body"})
