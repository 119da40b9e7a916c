"""Receives the runs of a test from its engine, and calls their functions. Unlike launch(), it needs no call."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import copy
import inspect
import os
import queue
import socket
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from .. import _socket, _worker
from .._attempt import Attempt
from .._errors import Error, Suspended, log_given_up
from .._socket import Json
from .._workflow import Workflow, defined

POLL = 0.0005  # This is the pause in seconds between two looks at runs that are busy.
_DEFINITIONS_POLL = 0.05  # This is the pause between two looks for workflows that were defined meanwhile.
_PATIENCE = 10  # For this many seconds, the end of a test waits for the steps in progress.


class _Attempt(Attempt):
    """An attempt that calls a function before it ends."""

    before_end: Callable[[], None]

    def last_report(self, report: Json) -> Json:
        self.before_end()
        return super().last_report(report)


class Runner:
    """Runs the defined workflows, and `target`, until it is closed. `command` sends a command to the test's engine."""

    def __init__(
        self, command: Callable[..., Json], target: Workflow[..., Any] | None, loop: asyncio.AbstractEventLoop | None
    ) -> None:
        self._command = command
        self._own = {target.name: target} if target else {}
        self._earlier_launch = _worker._latest
        self._closing = threading.Event()
        self._attempts: dict[str, Attempt] = {}
        self._launched: dict[str, _worker.Worker] = {}  # These attempts were passed on to a call of launch().

        # The thread of the test executes the attempts of one run and its descendants. None wakes that thread.
        self._root = ("", "")
        self._family: set[tuple[str, str]] = set()
        self._kept = queue.SimpleQueue[Attempt | None]()

        self._lock = threading.Lock()  # It guards the fields below.
        self._served: dict[str, Workflow[..., Any]] = {}
        self._streams: list[str] = []  # These are the ids by which the engine knows the streams of tasks.
        self._loop = loop
        self._cleanup = contextlib.ExitStack()

    def start(self) -> None:
        self.serve_new_workflows()
        _spawn(self._watch_definitions)

    def close(self) -> None:
        """Begin no further step, wait for those in progress, and close the engine."""
        with self._lock:
            self._closing.set()
        if launch := self._launch():  # It would serve the next test too.
            launch._retire()
        for stream in self._streams:
            with contextlib.suppress(Error):
                _socket.post("report", {"op": "leave", "attempt": stream})

        for attempt in list(self._attempts.values()):
            attempt.scheduler.drain()
        until = time.monotonic() + _PATIENCE
        while self._is_working() and time.monotonic() < until:
            time.sleep(POLL)

        for attempt in list(self._attempts.values()):
            attempt.abandoned = True
        with contextlib.suppress(Error):  # The program may have ended, and the test has failed with the reason.
            self._command("close")
        self._cleanup.close()

    def _is_working(self) -> bool:
        launch = self._launch()
        has_begun = any(not self._is_kept(attempt.task) for attempt in list(self._attempts.values()))
        return has_begun or bool(launch and launch._any_busy())

    def _launch(self) -> _worker.Worker | None:
        """Return the result of the test's last call of launch()."""
        return None if _worker._latest is self._earlier_launch else _worker._latest

    def _watch_definitions(self) -> None:
        while not self._closing.wait(_DEFINITIONS_POLL):
            self._serve_if_possible()

    def _serve_if_possible(self) -> None:
        with contextlib.suppress(Error):  # A wait then says that the run has no function, and advance() raises this.
            self.serve_new_workflows()

    def serve_new_workflows(self) -> None:
        """Open a stream for the workflows that were defined since the last call, and return once it receives runs."""
        with self._lock:
            new = {name: w for name, w in (defined | self._own).items() if self._served.get(name) is not w}
            if not new or self._closing.is_set():
                return

            conn, stream, tasks = _worker.request_tasks(list(new.values()))
            self._streams.append(stream)
            self._served.update(new)
            _spawn(self._receive, conn, tasks)

            while not self._command("serves", workflow=next(iter(new)))["serves"]:
                time.sleep(POLL)

    def _receive(self, conn: socket.socket, tasks: Iterator[bytes]) -> None:
        with contextlib.suppress(OSError, Error), conn:
            for line in tasks:
                try:
                    task = _socket.decode(line)
                except _socket.Unreadable as e:
                    _worker._give_up_unread(line, e)
                else:
                    self._handle(task)

    def _handle(self, task: Json) -> None:
        if task["type"] == "run":
            self._begin(task)
        elif task["type"] == "given-up":
            log_given_up(task["workflow"], task["id"], task["error"])
        elif worker := self._launched.get(task.get("attempt", "")):
            worker._handle(task)
        elif attempt := self._attempts.get(task.get("attempt", "")):
            if task["type"] == "wake":
                attempt.scheduler.wake(task["step"])
            else:
                attempt.abandoned = True
                attempt.scheduler.drain()

    def _begin(self, task: Json) -> None:
        if self._closing.is_set():
            return
        if worker := self._worker_for(task):  # It has the application's event loop.
            self._launched[task["attempt"]] = worker
            worker._handle(task)
            return

        if self._family and not self._is_kept(task):
            parent = self._command("parent", workflow=task["workflow"], id=task["id"])
            if self._is_kept(parent):
                self._family.add((task["workflow"], task["id"]))

        attempt = self._attempts[task["attempt"]] = _Attempt(task, threading.Event())
        attempt.before_end = self._serve_if_possible  # The function may have imported the workflow of a child.
        if self._is_kept(task):
            self._kept.put(attempt)
        else:
            _spawn(self._execute, attempt)

    def _worker_for(self, task: Json) -> _worker.Worker | None:
        """Return the worker of launch() that is ready for a task, if there is one."""
        launch = self._launch()
        for worker in (launch, *launch._extras) if launch else ():
            is_running = worker._pid == os.getpid() and not worker._stopping.is_set()
            lacks_loop = task["workflow"] in worker._async and not worker._loop
            if is_running and task["workflow"] in worker._workflows and not lacks_loop:
                return worker
        return None

    def _is_kept(self, run: Json) -> bool:
        return (run["workflow"], run["id"]) in self._family

    def keep_for_test(self, workflow: str, id: str) -> None:
        """Keep the attempts of a run and its descendants for run_kept. Call this before the run is started."""
        self._root = workflow, id
        self._family.add(self._root)

    def run_kept(self) -> None:
        """Execute the kept attempts in this thread, until their first run has ended and all runs are at rest."""
        ended = concurrent.futures.Future[None]()
        ended.add_done_callback(lambda _: self._kept.put(None))
        _spawn(self._await_root, ended)

        while not ended.done() or (not ended.exception() and self._command("skip")["busy"]):
            with contextlib.suppress(queue.Empty):
                attempt = self._kept.get(timeout=POLL if ended.done() else _worker.SIGNAL_POLL)
                if attempt:
                    self._execute(attempt)
        ended.result()

    def _await_root(self, ended: concurrent.futures.Future[None]) -> None:
        """Wait for the end of the first run. The engine skips time only meanwhile."""
        name = {"workflow": self._root[0], "id": self._root[1]}
        try:
            while not self._closing.is_set() and _socket.post("wait", name)["state"] == "running":
                pass
            ended.set_result(None)
        except Exception as e:
            ended.set_exception(e)

    def _execute(self, attempt: Attempt) -> None:
        workflow = self._served[attempt.task["workflow"]]
        if inspect.iscoroutinefunction(workflow._fn):
            future = asyncio.run_coroutine_threadsafe(workflow._run_async(attempt), self._event_loop())
            attempt.future = future
            future.add_done_callback(lambda _: self._attempts.pop(attempt.task["attempt"]))
            return

        try:
            contextvars.copy_context().run(_run_plain, workflow, attempt)
        finally:
            del self._attempts[attempt.task["attempt"]]

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            self._loop = self._loop or self._cleanup.enter_context(_own_loop())
            return self._loop


def _spawn(target: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=target, args=args, name="interlok_ha.testing", daemon=True)
    thread.start()
    return thread


@contextlib.contextmanager
def _own_loop() -> Iterator[asyncio.AbstractEventLoop]:
    async def until_closed() -> None:
        await closed.wait()
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        closed = asyncio.Event()
        thread = _spawn(loop.run_until_complete, until_closed())
        yield loop
        loop.call_soon_threadsafe(closed.set)
        thread.join()


def _run_plain(workflow: Workflow[..., Any], attempt: Attempt) -> None:
    """Run an attempt. Ctrl-C and the outcomes of pytest end the test, whereas a worker would try again."""
    interrupts = []

    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            return workflow._fn(*args, **kwargs)
        except Exception, Suspended, SystemExit:
            raise
        except BaseException as e:
            interrupts.append(e)
            raise

    watched = copy.copy(workflow)
    watched._fn = call
    watched._run(attempt)
    if interrupts:
        raise interrupts[0]
