"""The timed program in Python. It answers on standard input as package turn describes.

With the URL of a PostgreSQL server as its argument it runs its workflows with DBOS, and otherwise with interlok_ha.
"""

import asyncio
import base64
import os
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

if sys.argv[1:]:
    from dbos import DBOS, SetWorkflowID

    DBOS(config={"name": "bench", "log_level": "ERROR", "run_admin_server": False, "system_database_url": sys.argv[1]})
    workflow, step, launch = DBOS.workflow(), DBOS.step(), DBOS.launch

    def run(flow: Any, id: str, value: object) -> object:
        with SetWorkflowID(id):
            return DBOS.start_workflow(flow, value).get_result()

    async def run_async(flow: Any, id: str, value: object) -> object:
        with SetWorkflowID(id):
            handle = await DBOS.start_workflow_async(flow, value)
        return await handle.get_result()

else:
    from interlok_ha import launch, step, workflow

    def run(flow: Any, id: str, value: object) -> object:
        flow.start(id, value)
        return flow.wait(id)

    async def run_async(flow: Any, id: str, value: object) -> object:
        await flow.start_async(id, value)
        return await flow.wait_async(id)


@step
def add(n: int) -> int:
    return n + 1


@workflow
def counts(steps: int) -> int:
    n = 0
    for _ in range(steps):
        n = add(n)
    return n


@step
def echo(text: str) -> str:
    return text


@workflow
def echoes(text: str) -> str:
    return echo(text)


@step
async def add_async(n: int) -> int:
    return n + 1


@workflow
async def counts_async(steps: int) -> int:
    n = 0
    for _ in range(steps):
        n = await add_async(n)
    return n


@step
async def echo_async(text: str) -> str:
    return text


@workflow
async def echoes_async(text: str) -> str:
    return await echo_async(text)


class Turn:
    """Runs a workflow that returns its input, again and again."""

    def __init__(self, callers: int, duration: int, prefix: str, value: object) -> None:
        self.callers = range(callers)
        self.prefix = prefix
        self.value = value
        self.times: list[int] = []
        self.began = time.monotonic_ns()
        self.end = self.began + duration

    def record(self, started: int, result: object) -> bool:
        """Check the result of a run, and return whether there is time for another."""
        if result != self.value:
            raise RuntimeError(f"a run has returned {result!r:.80}")
        now = time.monotonic_ns()
        self.times.append(now - started)
        return now < self.end

    def with_threads(self, flow: Any) -> None:
        def call(caller: int) -> None:
            n = 0
            while self.record(time.monotonic_ns(), run(flow, f"{self.prefix}-{caller}-{n}", self.value)):
                n += 1

        with ThreadPoolExecutor(len(self.callers)) as pool:
            list(pool.map(call, self.callers))

    def with_asyncio(self, flow: Any) -> None:
        async def call(caller: int) -> None:
            n = 0
            while self.record(time.monotonic_ns(), await run_async(flow, f"{self.prefix}-{caller}-{n}", self.value)):
                n += 1

        loop.run_until_complete(asyncio.gather(*[loop.create_task(call(caller)) for caller in self.callers]))


def text(size: int) -> str:
    return base64.b32encode(os.urandom(size)).decode()[:size]


# Each work has its way to call, its workflow, and the function that makes an input of a size.
works: dict[str, tuple[Callable[[Turn, Any], None], Any, Callable[[int], object]]] = {
    "threads/workflow": (Turn.with_threads, counts, int),
    "threads/echo": (Turn.with_threads, echoes, text),
    "asyncio/workflow": (Turn.with_asyncio, counts_async, int),
    "asyncio/echo": (Turn.with_asyncio, echoes_async, text),
}

answers, sys.stdout = sys.stdout, sys.stderr  # A library may print.
loop = asyncio.new_event_loop()
launch()

while line := sys.stdin.readline():
    work, callers, size, duration, prefix = line.split()
    play, flow, make_input = works[work]
    value = make_input(int(size))
    print("ready", file=answers, flush=True)

    sys.stdin.readline()
    turn = Turn(int(callers), int(duration), prefix, value)
    try:
        play(turn, flow)
    except Exception as error:
        print(repr(error), file=answers, flush=True)
        continue

    took, times = time.monotonic_ns() - turn.began, sorted(turn.times)
    print("done", len(times), took, times[len(times) * 99 // 100], 0, file=answers, flush=True)
