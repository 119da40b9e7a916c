"""Warm standby, in which the instance starts the program before it is master, and expects a call when it is ready."""

import contextlib
import os

from . import _socket
from ._errors import Error


class Standby:
    """Does what `interlok-ha wait` does. Once is enough, because the program is stopped at the end of the term."""

    def __init__(self) -> None:
        # The protocol of Interlok has no token at all, and there the master answers at once.
        self.is_over = not os.environ.get("INTERLOK_HA_INSTANCE") or bool(os.environ.get("INTERLOK_HA_TOKEN"))

    def wait(self) -> None:
        """Declare that the program is ready, and return when it may work, with the term's variables set."""
        if not self.is_over:
            # The instance refuses a process that its command has not started. Only a master passes runs on anyway.
            with contextlib.suppress(Error):
                os.environ.update(_socket.get("/v1/wait"))
            self.is_over = True
