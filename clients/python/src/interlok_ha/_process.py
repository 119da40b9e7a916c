"""What part this process has in a web server or in multiprocessing.

These load a program in several processes, and so call launch() in some that must run no workflow. None of them declares
the part of a process, so this module reads it from the stack. A process that it does not recognise runs workflows.
"""

import asyncio
import contextlib
import ctypes
import itertools
import linecache
import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from types import FrameType
from typing import Any

from . import _greenlets
from ._errors import NotMaster

_POOLS = {"multiprocessing.pool:worker", "concurrent.futures.process:_process_worker"}
_IMPORTS = {"importlib._bootstrap:_find_and_load", "django.apps.registry:populate"}
# Each reloader sets its variable to "true" in the copies that it starts.
_RELOADERS = {"werkzeug._reloader": "WERKZEUG_RUN_MAIN", "django.utils.autoreload": "RUN_MAIN"}
_UVICORN_SUPERVISORS = {"uvicorn.supervisors.basereload", "uvicorn.supervisors.multiprocess"}
_GUNICORN_FORK = "gunicorn.arbiter:spawn_worker"

handing_over = threading.Event()  # the instance has announced a hand-over, and no later term has begun
_on_wait: list[Callable[[], None]] = []  # see before_wait


def _frames(frame: FrameType | None) -> Iterator[tuple[str, FrameType]]:
    """Yield a frame and those of its callers, each with its name as MODULE:FUNCTION."""
    while frame:
        yield f"{frame.f_globals.get('__name__')}:{frame.f_code.co_name}", frame
        frame = frame.f_back


def _callers() -> list[str]:
    return [name for name, _ in _frames(sys._getframe())]


def repeats_main() -> bool:
    """Return whether a child of multiprocessing is running the main module again, to find its functions."""
    return _inherits() and "__mp_main__:<module>" in _callers()


def _inherits() -> bool:
    return getattr(multiprocessing.current_process(), "_inheriting", False)


def imports_for_child() -> bool:
    """Return whether the caller runs only because a child of multiprocessing imports its module."""
    callers = _callers()
    within_pool = list(itertools.takewhile(lambda name: name not in _POOLS, callers))
    return _inherits() or within_pool != callers and not _IMPORTS.isdisjoint(within_pool)


def _only_inspects(callers: list[str]) -> bool:
    """Return whether a test or a command such as `flask routes` loads the application, without an instance."""
    by_tool = any(name.startswith(("_pytest.", "unittest.", "flask.cli:")) for name in callers)
    return by_tool and "flask.cli:run_command" not in callers and not os.environ.get("INTERLOK_HA_SOCKET")


def is_importing(module: str) -> bool:
    return getattr(getattr(sys.modules.get(module), "__spec__", None), "_initializing", False)


def when_serving(start: Callable[[], None], stand_in: Callable[[], Callable[[], None]]) -> None:
    """Call start now, later, in other processes or never, so that workflows run where the application does.

    If the application waits for a run before those processes exist, stand_in runs workflows until its result is called.
    """
    callers = _callers()
    if _only_inspects(callers):
        return
    if imports_for_child():
        if _inherits() and "multiprocessing.spawn:spawn_main" in callers:
            threading.Thread(target=_start_with_uvicorn, args=(start,), name="interlok_ha", daemon=True).start()
    elif "gunicorn.arbiter:setup" in callers:
        # With --preload this is the arbiter. It forks at any time, and takes the exit codes of a step's subprocesses.
        arbiter = os.getpid()
        os.register_at_fork(after_in_child=lambda: _start_with_gunicorn(arbiter, start))
        _stand_in_while_preloading(stand_in)
    else:
        start()


def _stand_in_while_preloading(stand_in: Callable[[], Callable[[], None]]) -> None:
    arbiter = dict(_frames(sys._getframe()))["gunicorn.arbiter:setup"].f_locals["self"]
    start, started = arbiter.start, contextlib.ExitStack()

    def begin() -> None:
        started.callback(stand_in())

    def stop_and_start() -> None:
        _on_wait.clear()
        started.close()
        start()

    _on_wait[:] = [begin]
    arbiter.start = stop_and_start


def before_wait() -> None:
    """See to it that workflows run, because the caller is about to ask for the end of a run."""
    with contextlib.suppress(IndexError):
        _on_wait.pop()()


def _start_with_gunicorn(arbiter: int, start: Callable[[], None]) -> None:
    """Start once a new worker has set its signals, and has applied the patches of gevent."""
    frame = dict(_frames(sys._getframe())).get(_GUNICORN_FORK)
    if frame is None or os.getppid() != arbiter:
        return
    worker = frame.f_locals["worker"]
    run = worker.run

    def start_and_run() -> None:
        start()
        run()

    worker.run = start_and_run


def _start_with_uvicorn(start: Callable[[], None]) -> None:
    """Start if this child turns out to be a server, which does not import a loaded module again."""
    while multiprocessing.parent_process() is None:
        time.sleep(0.02)
    target = getattr(multiprocessing.current_process(), "_target", None)
    if str(getattr(target, "__module__", "")).startswith("uvicorn."):
        while not getattr(_uvicorn(), "started", False):
            time.sleep(0.02)
        start()


def _uvicorn() -> Any:
    """Return the server of uvicorn that handles the signals of this process, or None."""
    server = getattr(signal.getsignal(signal.SIGINT), "__self__", None)
    return server if isinstance(server, getattr(sys.modules.get("uvicorn"), "Server", ())) else None


def server_has_started() -> Callable[[], bool]:
    """Return a function that says whether the caller's server has loaded the application, and begun its lifespan."""
    if server := _uvicorn():
        return lambda: server.started
    frames = dict(_frames(sys._getframe()))
    worker = frames[_GUNICORN_FORK].f_locals.get("worker") if _GUNICORN_FORK in frames else None
    is_uvicorn = any(base.__module__.startswith("uvicorn") for base in type(worker).__mro__)
    if (is_uvicorn or "uvicorn.config:load_app" in frames) and not asyncio._get_running_loop():
        return _next_uvicorn_has_started()
    return lambda: getattr(worker, "booted", True)


def _next_uvicorn_has_started() -> Callable[[], bool]:
    """Do the same for a server of uvicorn that is made only after the application has been imported."""
    kind, servers = sys.modules["uvicorn"].Server, []
    startup = kind.startup

    async def note_and_start(self: Any, *args: Any, **kwargs: Any) -> None:
        servers.append(self)
        await startup(self, *args, **kwargs)

    kind.startup = note_and_start
    return lambda: any(server.started for server in servers)


def check_wait() -> None:
    """Refuse to go on waiting for a run if a hand-over waits for this server, which waits for its requests."""
    if handing_over.is_set() and (_uvicorn() or "gunicorn.workers.base" in sys.modules):
        raise NotMaster("the run goes on with the next master, which waits for this request to end; wait again there")


def before_shutdown(stop: Callable[[Callable[[], bool]], Awaitable[None]]) -> None:
    """Make a running uvicorn await stop first, because it ends its loop and its process without any exit handler.

    The argument of stop returns whether the user has pressed Ctrl-C again.
    """
    if (server := _uvicorn()) is None:
        return
    shutdown = server.shutdown

    async def stop_and_shut_down(*args: Any, **kwargs: Any) -> None:
        await stop(lambda: server.force_exit)
        await shutdown(*args, **kwargs)

    server.shutdown = stop_and_shut_down


class Supervision:
    """Finds out that the process has gone on to supervise copies of the program, which have the newer code."""

    def __init__(self) -> None:
        modules = [(n, f.f_code.co_filename, f.f_lineno) for n, f in _frames(sys._getframe()) if n.endswith("<module>")]
        name, path, line = modules[0] if modules else ("", "", 0)
        # The children of uvicorn skip what stands under `if __name__ == "__main__"`.
        guarded = not name or name == "__main__:<module>" and linecache.getline(path, line)[:1].isspace()
        reloaders = {module for module, variable in _RELOADERS.items() if os.environ.get(variable) != "true"}
        self._modules = reloaders if guarded else reloaders | _UVICORN_SUPERVISORS

    def has_begun(self) -> bool:
        # Each supervisor sets a handler before it starts a copy.
        return getattr(signal.getsignal(signal.SIGTERM), "__module__", None) in self._modules


def _gevent() -> Any:
    """Return the module gevent if it has turned threads into greenlets, and otherwise None."""
    monkey = sys.modules.get("gevent.monkey")
    return sys.modules["gevent"] if monkey and monkey.is_module_patched("threading") else None


def leave_greenlets_behind(in_run: bool) -> None:
    """Treat greenlets as threads, which do not live on in a child that a run or multiprocessing has forked."""
    if gevent := _gevent():
        callers = _callers()
        executes = "gevent.subprocess:_execute_child" in callers  # it replaces the program at once
        if not executes and (in_run or "multiprocessing.popen_fork:_launch" in callers):
            _greenlets.freeze_others(gevent)


def interrupter(error: type[BaseException]) -> Callable[[], object]:
    """Return a function that raises an error in the calling thread, which must still be alive then."""
    if gevent := _gevent():
        greenlet = gevent.getcurrent()
        return lambda: gevent.kill(greenlet, error)
    thread = ctypes.c_ulong(threading.get_ident())
    return lambda: ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(error))


def start_native_thread(target: Callable[[], object]) -> None:
    """Start a thread of the system, also under gevent. An event loop counts as running in all greenlets of its own."""
    if gevent := _gevent():
        gevent.monkey.get_original("_thread", "start_new_thread")(target, ())
    else:
        threading.Thread(target=target, name="interlok_ha", daemon=True).start()
