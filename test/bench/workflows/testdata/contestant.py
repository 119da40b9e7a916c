"""Answers each load on standard input with its result, as load_test.go does. Each caller is a thread.

With the URL of a PostgreSQL server and the size of a pool as its arguments it measures DBOS, and otherwise interlok_ha.
"""

import json
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor


def define(workflow, step):
    @step
    def add(n):
        return n + 1

    @workflow
    def counts_in_python(steps):
        n = 0
        for _ in range(steps):
            n = add(n)
        return n

    return counts_in_python


def start_ours():
    import interlok_ha

    counts = define(interlok_ha.workflow, interlok_ha.step)
    interlok_ha.launch()

    def run(id, steps):
        counts.start(id, steps)
        return counts.wait(id)

    return run


def start_dbos(url, connections):
    from dbos import DBOS, SetWorkflowID

    database = {"system_database_url": url, "sys_db_pool_size": int(connections)}
    DBOS(config={"name": "bench", "log_level": "ERROR", "run_admin_server": False, **database})
    counts = define(DBOS.workflow(), DBOS.step())
    DBOS.launch()

    def run(id, steps):
        with SetWorkflowID(id):
            return DBOS.start_workflow(counts, steps).get_result()

    return run


def apply(run, load):
    def caller(_):
        times = []
        while not times or time.monotonic_ns() - began < load["For"]:
            started = time.monotonic_ns()
            if (n := run(uuid.uuid4().hex, load["Steps"])) != load["Steps"]:
                raise RuntimeError(f"a run of {load['Steps']} steps has returned {n}")
            times.append(time.monotonic_ns() - started)
        return times

    began = time.monotonic_ns()
    with ThreadPoolExecutor(load["Callers"]) as pool:
        times = sorted(t for some in pool.map(caller, range(load["Callers"])) for t in some)
    took, n = time.monotonic_ns() - began, len(times)
    return {"Rate": n * 1e9 / took, "P50": times[n // 2], "P99": times[n * 99 // 100]}


results, sys.stdout = sys.stdout, sys.stderr  # a library may print
run = start_dbos(*sys.argv[1:]) if sys.argv[1:] else start_ours()
for line in sys.stdin:
    print(json.dumps(apply(run, json.loads(line))), file=results, flush=True)
