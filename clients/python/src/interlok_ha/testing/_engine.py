"""Stands in for the engine of an instance. TestConformance of package flow makes the same demands of both."""

import itertools
import math
import threading
import time
from collections.abc import Callable

from .._attempt import TRANSACTION, VALIDATED
from .._errors import CANCELLED, log, log_given_up
from .._order import check_key
from .._socket import Json
from .._timeouts import replaces
from ._run import MAX_ID, Post, Run, Step, path_of
from ._turns import Turns

ENDLESS = 1 << 50  # the milliseconds of a wait without a timeout
MAX_STEPS = 10_000  # of one run, so that an endless loop fails its test
MAX_REPLAYS = 50  # after so many attempts a sleep no longer ends the attempt, because each replays the whole journal
MAX_FUTILE = 200  # replays in a row that call only new steps; parallel branches can cause a few
STOP = {"proceed": False}
ADVICE = "read the time, random values and all else that can change inside a step"
OWN_TURN = (
    "it waits for a child with its own order key, which cannot begin until this run has ended; "
    "spawn the child without waiting for it, or give it another key"
)

# All engines share these numbers. If a test ends before its last report is answered, that report is sent again, and
# can reach the engine of the next test.
_attempt_numbers = itertools.count(1)


class Refusal(Exception):
    """The error of a request. Its arguments are the kind and the text."""


class Engine:
    """Has the runs of one test. Its callers hold `changed`, and call `dispatch` after a change."""

    def __init__(self, place: Callable[[Run], tuple[Json, Post] | None], replay: bool) -> None:
        self.changed = threading.Condition()
        self.runs: dict[tuple[str, str], Run] = {}
        self._running: dict[Run, None] = {}  # in their order, without those that wait for their turn
        self._turns = Turns()
        # _unreturned maps each attempt that has not returned yet to its run. Such an attempt may still have steps in
        # progress, even if its run was cancelled. An attempt is listed only if its run, or an ancestor of its run, has
        # an order key.
        self._unreturned: dict[str, Run] = {}
        self.attempts: dict[str, Run] = {}
        self.awaited: list[Run] = []  # the clock jumps while one of these has not ended
        self.closed = False
        self._place, self._replay = place, replay  # place returns the settings and the program for a run
        self._skipped = (time.time() - time.monotonic()) * 1000
        self._starters: dict[str, Run] = {}  # by the key of each step that has begun

    def now(self) -> float:
        return time.monotonic() * 1000 + self._skipped

    def skip_to(self, due: float) -> None:
        self._skipped += max(0, due - self.now() + 1)

    def next_due(self) -> float:
        resting = (run for run in self._running if not run.attempt)
        return min((run.wake() for run in resting if self._place(run)), default=math.inf)

    def is_busy(self) -> bool:
        """Return whether an attempt is in progress whose end can let a run go on."""
        return bool(self.attempts or self._unreturned)

    def _hurried(self) -> bool:
        return any(run.running for run in self.awaited)

    def dispatch(self) -> None:
        """Begin the attempts and wake the branches that are due."""
        if not self.is_busy() and self._hurried() and (due := self.next_due()) < math.inf:
            self.skip_to(due)
        for run in self._running:
            if run.attempt:
                self._wake_branches(run)
            elif not self.closed and run.wake() <= self.now():
                self._begin(run)
        self.changed.notify_all()

    def _wake_branches(self, run: Run) -> None:
        for slot, step in run.open.items():
            if step.waits and step.due > 0 and run.ready_at(step) <= self.now():
                step.due = -1  # it stays ready, and is woken only once
                run.post({"type": "wake", "attempt": run.attempt, "step": slot})

    def _begin(self, run: Run) -> None:
        if not (place := self._place(run)):
            return
        run.settings, run.post = place
        active = sum(other.workflow == run.workflow for other in self.attempts.values())
        if active >= (run.settings.get("concurrency") or 64):
            return
        run.attempt, run.attempts = str(next(_attempt_numbers)), run.attempts + 1
        self.attempts[run.attempt] = run
        if run.is_in_order:
            self._unreturned[run.attempt] = run
        for step in run.open.values():
            step.waits = False
        task = {"type": "run", "attempt": run.attempt, "workflow": run.workflow, "id": run.id}
        timeouts = {slot: step.wait() for slot, step in run.timeouts.items()}
        run.post(task | {"input": run.input, "form": run.form, "steps": dict(run.steps), "timeouts": timeouts})

    def release(self, run: Run) -> None:
        """End the attempt of a run."""
        self.attempts.pop(run.attempt, None)
        run.attempt = ""

    def disconnect(self, post: Post) -> None:
        """End the attempts of a program that has hung up."""
        for run in [run for run in self.attempts.values() if run.post == post]:
            self.release(run)
        for attempt in [attempt for attempt, run in self._unreturned.items() if run.post == post]:
            self._pass_turn(self._unreturned.pop(attempt))

    def _pass_turn(self, run: Run) -> None:
        """Start the runs that wait for this run's turn to end, if this run has ended and its steps have returned."""
        if self._has_stopped(run):
            self._running.update(dict.fromkeys(self._turns.leave(run)))

    def _has_stopped(self, run: Run) -> bool:
        return not run.unfinished and run not in self._unreturned.values()

    def find(self, request: Json) -> Run:
        if run := self.runs.get((request["workflow"], request["id"])):
            return run
        raise Refusal("unknown", f"the run {request['id']} of {request['workflow']} was never started")

    def start(self, request: Json) -> None:
        workflow, id = request["workflow"], request["id"]
        if not 0 < len(id.encode()) <= MAX_ID or any(c < " " or "\x7f" <= c <= "\x9f" for c in id):
            raise Refusal("usage", f"the id {id!r:.64} must be 1 to 700 bytes of UTF-8 without control characters")
        if "orderKey" in request:
            try:
                check_key(request["orderKey"])
            except ValueError as e:
                raise Refusal("usage", str(e)) from None

        parent = self._starters[id] if request.get("child") else None
        if (workflow, id) not in self.runs:
            run = self.runs[workflow, id] = Run(workflow, id, request, parent, self.now())
            self._turns.join(run)
            if not self._turns.holder_before(run):
                self._running[run] = None
            if parent:
                parent.children.append(run)

    def send(self, request: Json) -> None:
        run, name, key = self.find(request), request["name"], request["key"]
        if not key or not name or "#" in name:
            raise Refusal("usage", "a signal needs a key, and a name without #")
        if not run.unfinished and key not in run.keys[name]:
            raise Refusal("unknown", f"the run {run.id} of {run.workflow} has ended, and takes no signal")
        self._deliver(run, name, key, {"result": request.get("value"), "form": request.get("form")})

    def cancel(self, run: Run) -> bool:
        todo = [run]  # a chain of children is too long for recursion
        while todo:
            if not (it := todo.pop()).cancelling and it.unfinished:
                self._cancel_one(it)
                todo += reversed(it.children)
        return run.outcome["state"] not in ("done", "failed")

    def _cancel_one(self, run: Run) -> None:
        if run.order_key:
            self._turns.keep(run, [other for other in run.descendants() if not self._has_stopped(other)])

        if run.compensates:
            run.cancelling, run.outcome, self._running[run] = True, {"state": "running"}, None
            for step in run.open.values():
                step.due, step.failures = 1, 0
        else:
            if run.attempt:
                run.post({"type": "cancel", "attempt": run.attempt})
            self._finish(run, "cancelled", error="it was cancelled")

    def _deliver(self, run: Run, name: str, key: str, content: Json) -> None:
        if key not in run.keys[name]:
            run.keys[name].add(key)
            signal = f"{name}#{len(run.keys[name])}"
            run.letters[signal] = content | {"state": "done", "signal": signal}

    def _finish(self, run: Run, state: str, **content: object) -> Json:
        self.release(run)
        run.outcome = {"state": state, **content}
        self._running.pop(run, None)
        self._pass_turn(run)
        if run.parent and state != "given-up":
            self._deliver(run.parent, run.id.rpartition("/")[2], "", content)
        return STOP

    def _give_up(self, run: Run, why: str) -> Json:
        log_given_up(run.workflow, run.id, why)
        return self._finish(run, "given-up", error=why)

    def report(self, report: Json) -> Json:
        run, op, slot = self.attempts.get(report["attempt"]), report["op"], report.get("step", "")
        if not slot and (returned := self._unreturned.pop(report["attempt"], None)):
            self._pass_turn(returned)
        if run is None:
            return STOP
        run.updated = self.now()
        if op in ("begin", "sleep"):
            return self._admit(run, slot, report)
        if op == "give-up":
            return self._finish(run, "given-up", error=report["error"])
        if op in ("suspend", "idle"):
            for name, step in run.open.items():  # only an idle attempt waits for its parked branches
                step.waits &= op == "idle" or not _parks(name, step)
            self.release(run)
            return STOP
        if op == "fail" and not report.get("permanent"):
            return self._fail(run, slot, report)
        if not slot:
            return self._end(run, report)
        if op == "complete" and not slot.startswith(("(items)#", *VALIDATED)):
            times = {"endedMs": int(run.updated), "tookUs": int((run.updated - run.open[slot].began) * 1000)}
            place = {"name": slot.rpartition("#")[0], "branch": path_of(slot)[:-1]}
            run.completed.append(place | times | {"result": report.get("result")})
        self._settle(run, slot, report)
        return {"proceed": True}

    def _settle(self, run: Run, slot: str, report: Json) -> Json:
        kept = ("result", "form", "error", "signal", "function", "digest", "item", "process", "varies")
        run.open.pop(slot, None)
        run.steps[slot] = {field: report[field] for field in kept if field in report}
        run.steps[slot]["state"] = "failed" if report.get("op") == "fail" else "done"
        return {"proceed": True, "outcome": run.steps[slot]}

    def _end(self, run: Run, report: Json) -> Json:
        if run.cancelled:
            return self._finish(run, "cancelled", error="it was cancelled")
        if self._rehearse(run, "", (report["op"], report.get("result"))):
            self.release(run)
            return STOP
        if report["op"] == "fail":
            return self._finish(run, "failed", error=report["error"])
        erred = any(outcome.get("error") for outcome in run.steps.values())  # parallel steps are skipped then
        if not erred and (lost := [s for s in run.rehearsed if s and s not in run.steps]):
            return self._differs(run, f"it does not call {lost[0]}")
        return self._finish(run, "done", result=report.get("result"), form=report.get("form"))

    def _rehearse(self, run: Run, slot: str, what: object) -> bool:
        """Return whether the attempt has to end. With `replay`, a call counts only once a replay has repeated it."""
        if not self._replay or slot.startswith(TRANSACTION):
            return False
        if run.attempts - run.repeated > MAX_FUTILE:
            self._differs(run, f"it calls another step each time, such as {slot}")
        if slot not in run.rehearsed:
            run.rehearsed[slot] = what
            run.open[""].waits = True  # the replay does not wait for the sleep of a parallel part
            return True
        run.repeated = run.attempts
        if run.rehearsed[slot] != what:
            self._differs(run, f"it calls {slot} with other arguments" if slot else "it has another result")
        return not run.running

    def _differs(self, run: Run, how: str) -> Json:
        return self._give_up(run, f"the workflow is not deterministic: in a replay {how}; {ADVICE}")

    def _fail(self, run: Run, slot: str, report: Json) -> Json:
        step = run.open[slot]
        step.failures, step.error = step.failures + 1, report["error"]
        if step.failures >= (report.get("attempts") or run.settings.get("attempts") or 20):
            if slot and report.get("raiseExhausted"):
                return self._settle(run, slot, report)
            what = f"the step {slot}" if slot else "the workflow"
            why = f"{what} has failed {step.failures} times, the last time with: {report['error']}"
            return self._give_up(run, why)
        first = report.get("backoffMs") or run.settings.get("backoffMs") or 1000
        step.due = self.now() + max(first, min(first << min(step.failures - 1, 20), 300_000), report.get("ms", 0))
        if not slot:
            step.waits = True
            self.release(run)
        return {"proceed": bool(slot)}

    def _admit(self, run: Run, slot: str, report: Json) -> Json:
        if len(run.steps) >= MAX_STEPS:
            why = f"a run in a test may have {MAX_STEPS} steps; test an endless one with Instance.advance()"
            return self._give_up(run, why)
        if self.closed or self._rehearse(run, slot, report.get("digest")):
            return STOP
        run.pass_timeouts(slot, report.get("reopens", []))
        step, sleeps = run.open[slot], report["op"] == "sleep"
        step.signals, run.compensates = report.get("signals", []), report.get("raiseCancelled", False)
        if run.cancelling and not report.get("compensation"):
            return self._raise_cancel(run, slot)
        if sleeps:
            self._begin_sleep(run, slot, report)
            if self._waits_for_own_turn(run, step):
                return self._give_up(run, OWN_TURN)
        if self._passes_in_place(run, slot):
            self.skip_to(step.due)
        step.waits = run.ready_at(step) > self.now()
        if step.waits:
            return STOP | {"parked": _parks(slot, step)}
        if sleeps:
            if step.signals and not run.winner(step):
                run.timeouts[slot] = step
            return self._settle(run, slot, run.letters.get(run.winner(step), {}))
        step.began, self._starters[run.key(slot)] = self.now(), run
        return {"proceed": True, "key": run.key(slot)}

    def _begin_sleep(self, run: Run, slot: str, report: Json) -> None:
        """Begin a sleep or wait, unless that has begun before."""
        step = run.open[slot]
        if replaces(report, step.wait()):
            log.info(
                "The run %s of %s waits for other signals than before, so the wait begins anew with its own timeout",
                run.id,
                run.workflow,
            )
        elif step.due:
            return
        step.awaited = step.signals
        step.timeout = _timeout(report)
        step.due = self.now() + step.timeout

    def _waits_for_own_turn(self, run: Run, step: Step) -> bool:
        """Return whether only children that are queued behind a run could end its wait."""
        if not run.order_key or not step.signals or step.due < math.inf:
            return False
        behind = {c.id.rpartition("/")[2] + "#1" for c in run.children if self._turns.holder_before(c) is run}
        return behind.issuperset(step.signals)

    def _passes_in_place(self, run: Run, slot: str) -> bool:
        if run.attempts <= MAX_REPLAYS or not self._hurried() or path_of(slot):
            return False
        alone = len(self.attempts) == 1 and run.open.keys() <= {"", slot}
        return alone and 0 < run.ready_at(run.open[slot]) < self.next_due()

    def _raise_cancel(self, run: Run, slot: str) -> Json:
        if any(path.startswith(path_of(slot)) for path in run.cancelled):
            why = f"it calls {slot} after its cancel; do that work in a step with compensation=True"
            return self._give_up(run, why)
        if children := [c.id.rpartition("/")[2] + "#1" for c in run.children if c.running]:
            run.open[slot] = Step(due=math.inf, waits=True, signals=children)  # work is undone in reverse order
            return STOP | {"parked": True}
        run.cancelled.add(path_of(slot))
        return self._settle(run, slot, {"op": "fail", "error": CANCELLED})

    def deadlock(self) -> str:
        """Return why no run can go on without the test, or "" if one can."""
        if self.is_busy() or self.next_due() < math.inf:
            return ""
        reasons = []
        for run in self.runs.values():
            name = f"the run {run.id} of {run.workflow}"
            signals = [s.rpartition("#")[0] for step in run.open.values() for s in step.signals if s[0] != "("]
            if run.outcome["state"] == "given-up":
                reasons.append(f"{name} was given up: {run.outcome['error']}")
            elif holder := self._turns.holder_before(run):
                reasons.append(f"{name} waits behind {self._turns.describe(holder)}")
            elif run.running and not self._place(run):
                reasons.append(f"{name} has no function; import the module that defines it")
            elif run.running and signals:
                remedy = f'pass signals={{"{signals[0]}": VALUE}} to run(), or call send()'
                reasons.append(f"{name} waits for the signal {' or '.join(signals)}; {remedy}")
        return "; ".join(reasons)


def _timeout(report: Json) -> float:
    ms: float = max(0, report.get("ms", 0))
    return ms if ms < ENDLESS else math.inf


def _parks(slot: str, step: Step) -> bool:
    return bool(path_of(slot) or step.signals)
