"""Answers the requests with which a program reads its runs."""

import math

from .._socket import Json
from ._engine import Engine, Refusal
from ._run import Run


def summary(engine: Engine, run: Run) -> Json:
    about = {"id": run.id, "state": run.outcome["state"], "startedMs": int(run.started), "updatedMs": int(run.updated)}
    if not run.running:
        return about | {"error": run.outcome.get("error")}
    if run.attempt or run.wake() <= engine.now():
        return about | {"phase": "working" if run.attempt else "queued"}
    if run.wake() < math.inf:
        about["wakesMs"] = int(run.wake())
    if errors := [step.error for step in run.open.values() if step.error]:
        return about | {"phase": "retrying", "error": errors[-1]}
    return about | {"phase": "waiting" if any(step.signals for step in run.open.values()) else "sleeping"}


def state(engine: Engine, run: Run) -> Json:
    return summary(engine, run) | {"input": run.input, "result": run.outcome.get("result"), "steps": run.completed[:]}


def listing(engine: Engine, query: Json) -> Json:
    runs = [run for run in reversed(engine.runs.values()) if run.workflow == query["workflow"]]
    if query.get("after"):
        runs = runs[runs.index(engine.find(query | {"id": query["after"]})) + 1 :]
    found = [summary(engine, run) for run in runs]
    known = {"state": "running given-up done failed cancelled", "phase": "working queued sleeping retrying waiting"}
    for field, words in known.items():
        if word := query.get(field):
            if word not in words.split():
                raise Refusal("usage", f"the {field} {word!r:.64} is not known; write one of: {words}")
            found = [run for run in found if run.get(field) == word]
    return {"runs": found[: query.get("limit") or 100]}
