"""Defines the state of a run in a test, and the names of its steps."""

import collections
import dataclasses
import hashlib
import re
import urllib.parse
from collections.abc import Callable

from .._socket import Json

MAX_ID = 700  # bytes
MAX_AWAITED = 4  # An instance's journal lists the signals of a wait only up to this number.

Post = Callable[[Json], None]  # passes a task to a program, and does not block


@dataclasses.dataclass
class Step:
    """A step, sleep or wait that has no outcome yet."""

    due: float = 0
    began: float = 0
    failures: int = 0
    error: str = ""
    waits: bool = False
    signals: list[str] = dataclasses.field(default_factory=list)
    awaited: list[str] = dataclasses.field(default_factory=list)  # the signals with which its wait began
    timeout: float = 0  # the milliseconds with which its wait began

    def wait(self) -> Json:
        """Describe the step's wait in the format of an instance's journal."""
        return {"signals": self.awaited if len(self.awaited) <= MAX_AWAITED else [], "ms": self.timeout}


class Run:
    """The state of a run."""

    def __init__(self, workflow: str, id: str, request: Json, parent: "Run | None", now: float) -> None:
        self.workflow, self.id, self.input, self.parent = workflow, id, request.get("input"), parent
        self.form = request.get("form")
        self.order_key: str = request.get("orderKey", "")
        self.root: tuple[str, str] = parent.root if parent else (workflow, id)  # the topmost ancestor, or this run
        # This is true if the run or one of its ancestors has an order key.
        self.is_in_order: bool = bool(self.order_key or (parent and parent.is_in_order))
        self.children: list[Run] = []
        self.started = self.updated = now
        self.completed: list[Json] = []  # the steps as state() shows them
        self.outcome: Json = {"state": "running"}
        self.steps: dict[str, Json] = {}  # the outcomes, in their order
        self.open = collections.defaultdict[str, Step](Step)  # The key "" stands for the workflow's function.
        self.timeouts: dict[str, Step] = {}  # These waits have timed out, and no later step has begun yet.
        self.letters: dict[str, Json] = {}  # the signals by NAME#n, in their order
        self.keys = collections.defaultdict[str, set[str]](set)  # the keys of the received signals, by name
        self.attempts = 0
        self.attempt = ""  # the attempt in progress
        self.post: Post = lambda task: None  # sends a task to the program that runs that attempt
        self.settings: Json = {}
        self.rehearsed: dict[str, object] = {}  # see Engine._rehearse
        self.repeated = 0  # the last attempt that has repeated a call
        self.compensates = self.cancelling = False
        self.cancelled: set[str] = set()  # the paths of the branches that have received the cancel

    @property
    def running(self) -> bool:
        return bool(self.outcome["state"] == "running")

    @property
    def unfinished(self) -> bool:
        """Return whether the run can still go on, by itself or after a retry."""
        return self.outcome["state"] in ("running", "given-up")

    def descendants(self) -> list["Run"]:
        found = self.children[:]
        for run in found:  # The list grows during the loop. Recursion could overflow on a long chain of children.
            found.extend(run.children)
        return found

    def winner(self, step: Step) -> str:
        return next((name for name in self.letters if name in step.signals), "")

    def ready_at(self, step: Step) -> float:
        return 0 if self.winner(step) else step.due

    def wake(self) -> float:
        """Return when the next attempt is due."""
        return min((self.ready_at(step) for step in self.open.values() if step.waits), default=0)

    def pass_timeouts(self, slot: str, reopened: list[str]) -> None:
        """Make the timeouts before the step in slot final, but reopen the waits that are listed in reopened."""
        for wait in [wait for wait in self.timeouts if not _are_parallel(wait, slot)]:
            step = self.timeouts.pop(wait)
            if wait in reopened:
                self.open[wait] = step
                del self.steps[wait]

    def key(self, slot: str) -> str:
        key = f"{self.workflow}/{self.id}/" + slot.replace("%", "%25").replace("/", "%2F")
        if not key.isascii() or key[0] == " ":
            key = "/" + urllib.parse.quote(key, safe=bytes(range(128)).replace(b"%", b""))
        return _shortened(key) if _starts_child(slot) and len(key) > MAX_ID else key


def _starts_child(slot: str) -> bool:
    return slot.startswith("(") and ")#" in slot


def _shortened(key: str) -> str:
    """Shorten the key of a step that starts a child. The result still shows the id of the topmost ancestor."""
    head, _, last = key.rpartition("/")
    origin = next((part for part in reversed(head.split("/")) if not _starts_child(part)), "")
    origin = re.sub(r"~[0-9a-f]{32}$", "", origin).lstrip(" ")[:100]
    return f"{origin}~{hashlib.sha256(head.encode()).hexdigest()[:32]}/{last}"


def path_of(slot: str) -> str:
    return slot.rpartition("#")[2].rstrip("0123456789")


def _are_parallel(slot: str, other: str) -> bool:
    """Return whether two steps are in different branches of one scope."""
    for i, (a, b) in enumerate(zip(path_of(slot).split("."), path_of(other).split("."), strict=False)):
        if a != b:
            return i % 2 == 1
    return False
