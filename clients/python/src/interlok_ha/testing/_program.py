"""Starts the program interlok-ha, which has the engine, and sends it the commands of the Go package testkit."""

import atexit
import contextlib
import os
import shutil
import subprocess
import threading

from .._errors import Error
from .._socket import Json, decode, encode
from .._version import VERSION

INSTALL = (
    "install it with: go install github.com/interlok-ha/interlok-ha/cmd/interlok-ha@latest, and add ~/go/bin to PATH; "
    "https://github.com/interlok-ha/interlok-ha/blob/main/docs/install.md has the other ways"
)


class Program:
    """One process serves all tests, so that only the first one waits for its start."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # It guards the process, and keeps each command together with its answer.
        self._process: subprocess.Popen[bytes] | None = None
        atexit.register(self.stop)
        os.register_at_fork(after_in_child=self._leave_to_parent)

    def call(self, op: str, **fields: object) -> Json:
        """Send a command, and return its answer."""
        with self._lock:
            process = self._process = self._process or _start()
            try:
                answer = _exchange(process, {"op": op, **fields})
            except BaseException:  # After Ctrl-C, the next command would get the answer to this one.
                self.stop()
                raise

        if answer["error"]:
            raise Error(answer["error"])
        return answer

    def stop(self) -> None:
        """End the process by closing its input, and wait until it has removed its sockets."""
        with self._lock:
            process, self._process = self._process, None
        if process:
            process.communicate()

    def _leave_to_parent(self) -> None:
        """Let a forked child start a process of its own. Its copy of the input would keep the parent's one alive."""
        process, self._process = self._process, None
        self._lock = threading.RLock()
        if process and process.stdin and process.stdout:
            process.stdin.close()
            process.stdout.close()
            process.returncode = 0  # Only the parent can wait for it.


def _start() -> subprocess.Popen[bytes]:
    path = shutil.which("interlok-ha")
    if not path:
        raise Error(f"interlok_ha.testing needs the program interlok-ha, which is not in PATH; {INSTALL}")

    # In a session of its own, the process does not get the Ctrl-C that interrupts a test. The pipes have no buffers,
    # whose locks a forked child could inherit.
    pipe = subprocess.PIPE
    return subprocess.Popen(
        [path, "test-engine"], bufsize=0, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, start_new_session=True
    )


def _exchange(process: subprocess.Popen[bytes], command: Json) -> Json:
    assert process.stdin and process.stdout
    with contextlib.suppress(BrokenPipeError):  # The output says why the process has ended.
        process.stdin.write(encode(command) + b"\n")

    line = b""
    while not line.endswith(b"\n") and (part := process.stdout.read(1 << 16)):
        line += part

    try:
        return dict(decode(line))
    except TypeError, ValueError:
        said = line.decode(errors="replace").strip() or "it has ended"
        raise Error(
            f"the program interlok-ha in PATH serves no tests ({said:.1000}); "
            f"it has to be from the release of this package, {VERSION}, or later; {INSTALL}"
        ) from None


program = Program()
