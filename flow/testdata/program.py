"""The program of the conformance tests in Python. With the argument "async" it uses asyncio, and otherwise threads.

It asks the test for the steps of each run, and for what each step does. program_linux_test.go has the same in Go.
"""

import asyncio
import concurrent.futures
import contextvars
import json
import os
import signal
import sys
import urllib.request

import interlok_ha as ha

ha._deadline.LATE_WAIT = 0.1  # the step that hangs in these tests never returns
http = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(path, body):
    with http.open(os.environ["FLOW_TEST"] + path, json.dumps(body).encode()) as answer:
        return json.load(answer)


def effect(name):
    reply = ask("/step", {"Run": ha.run_id(), "Step": name, "Key": ha.key()})
    with concurrent.futures.ThreadPoolExecutor() as pool:  # this fails once Python has begun to shut down
        pool.submit(int)
    if reply["Exit"]:
        os._exit(1)
    if reply["Quit"]:
        sys.exit(2)
    if reply["PauseMs"]:
        raise ha.RetryAfter(reply["Error"], reply["PauseMs"] / 1000)
    if reply["Error"]:
        raise (ha.Permanent if reply["Permanent"] else RuntimeError)(reply["Error"])
    return reply["Result"]


async def effect_async(name):
    return await asyncio.to_thread(effect, name)


def options(op):
    limit = {"timeout": op["LimitMs"] / 1000, "exhausted": "raise"} if op["LimitMs"] else {}
    return {"name": op["Step"], "attempts": op["Attempts"] or None, **limit}


def play(op):
    try:
        return attempt(op)
    except ha.Permanent:
        if not op["Else"]:
            raise
        return ha.step(effect, name=op["Else"], compensation=True)(op["Else"])


def attempt(op):
    if op["Each"]:
        return "".join(ha.each(play, op["Each"], limit=2))
    if op["Receive"]:
        return ha.receive(op["Receive"], op["SleepMs"] / 1000)
    if op["Child"]:
        return scripts.call("+")
    if op["Saga"]:
        return sagas.call("+")
    if op["Call"]:
        return boards.call(op["Call"])
    if op["Spawn"]:
        boards.spawn(op["Spawn"])
        return ""
    if op["Series"]:
        return "".join([play(o) for o in op["Series"]])
    if op["SleepMs"]:
        ha.sleep(op["SleepMs"] / 1000)
        return ""
    if op["Parallel"]:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            parts = [pool.submit(contextvars.copy_context().run, play, o) for o in op["Parallel"]]
        return "".join(part.result() for part in parts)
    return ha.step(effect, **options(op))(op["Step"])


async def play_async(op):
    try:
        return await attempt_async(op)
    except ha.Permanent:
        if not op["Else"]:
            raise
        return await ha.step(effect_async, name=op["Else"], compensation=True)(op["Else"])


async def attempt_async(op):
    if op["Each"]:
        return "".join(await ha.each_async(play_async, op["Each"], limit=2))
    if op["Receive"]:
        return await ha.receive_async(op["Receive"], op["SleepMs"] / 1000)
    if op["Child"]:
        return await scripts.call_async("+")
    if op["Saga"]:
        return await sagas.call_async("+")
    if op["Call"]:
        return await boards.call_async(op["Call"])
    if op["Spawn"]:
        await boards.spawn_async(op["Spawn"])
        return ""
    if op["Series"]:
        return "".join([await play_async(o) for o in op["Series"]])
    if op["SleepMs"]:
        await ha.sleep_async(op["SleepMs"] / 1000)
        return ""
    if op["Parallel"]:
        return "".join(await asyncio.gather(*map(play_async, op["Parallel"])))
    return await ha.step(effect_async, **options(op))(op["Step"])


def script(text):
    return text + "".join([play(op) for op in ask("/script", {"Run": ha.run_id()})])


async def script_async(text):
    return text + "".join([await play_async(op) for op in ask("/script", {"Run": ha.run_id()})])


def tick(due):
    ha.step(effect, name="tick")("tick")


scripts = ha.workflow(name="script", backoff=0.001)(script_async if "async" in sys.argv else script)
boards = ha.workflow(name="board", backoff=0.001, order_by=str)(script_async if "async" in sys.argv else script)
sagas = ha.workflow(name="saga", cancelled="raise")(script_async if "async" in sys.argv else script)
ha.workflow(name="tick", cron="* * * * * *", zone="UTC")(tick)


@ha.workflow
def relay(text):
    """Start a run from this language, and wait for it."""

    @ha.step
    def start():
        target = boards if ha.run_id().startswith("board-") else scripts
        target.start(ha.run_id(), text)
        return asyncio.run(target.wait_async(ha.run_id()))

    return start()


@ha.step
async def nothing():
    pass


@ha.workflow(attempts=1)
async def mistake(kind):
    """Make a mistake that only Python allows."""
    if kind == "forgotten":
        nothing()
        await ha.step(effect_async)("next")
    if kind == "left":
        asyncio.create_task(nothing())
    if kind == "deadline":

        async def poll():
            while True:
                await ha.step(asyncio.sleep)(0, "pending")
                await ha.sleep_async(1.5)

        await asyncio.wait_for(poll(), 2.9)
    if kind == "lambda":
        ha.step(lambda: asyncio.sleep(0))()
    if kind == "forks":  # multiprocessing does this, and waits for ever if the child has lost the signal
        if (child := os.fork()) == 0:
            os._exit(0 if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL else 1)
        return f"the child exits with {os.waitpid(child, 0)[1]}"
    if kind == "blocks":
        mistake.wait(ha.run_id())


async def main():
    ha.launch()
    await asyncio.Event().wait()


if "async" in sys.argv:
    asyncio.run(main())
else:
    ha.launch().wait()
