"""Keeps the greenlets of gevent from going on in a forked child, where they would repeat the steps in progress."""

import contextlib
import gc
import sys
from typing import Any


def freeze_others(gevent: Any) -> None:
    """See to it that no other greenlet that exists now runs again. Killing them would run their finally blocks."""
    greenlet, hub = sys.modules["greenlet"], gevent.get_hub()
    others = {}  # it also keeps them from being collected, which would kill them
    for it in gc.get_objects():
        kind = type(it)
        if issubclass(kind, greenlet.greenlet) and it is not hub and it is not gevent.getcurrent():
            others[id(it)] = it
        elif kind.__name__ == "io" and kind.__module__.startswith("gevent.") and it.active:
            it.stop()  # a socket that nobody reads would keep the hub busy
    frozen = set()

    def on_switch(event: str, greenlets: tuple[object, object]) -> None:  # it runs in the second of them
        if (target := id(greenlets[1])) in others and target not in frozen:
            frozen.add(target)
            while True:
                with contextlib.suppress(BaseException):  # such as one of its timeouts
                    hub.switch()

    greenlet.settrace(on_switch)
