"""Random programs, each of which has to do what a plain interpreter without journal and clock does.

PROGRAMS is their number, and SEED is the first one.
"""

import collections
import logging
import os
import random
import unittest

import interlok_ha as ha
from interlok_ha import testing

# A wait of a run lasts this long times its height in the tree of runs, so that its children always end before it.
WAIT = 1000
effects = []
tries = collections.Counter()


def grow(rng, depth, ids):
    """Return a node, which is its kind, its id, a number and its parts."""
    kinds = ["step", "step", "flaky", "decline", "sleep", "expire"]
    if depth:
        kinds = ["seq", "each", "try", "call", "await", "await", "hurry"]
    kind = rng.choice(kinds)
    parts = {"seq": 3, "each": 3, "try": 2, "call": 1, "await": 2, "hurry": 2}.get(kind, 0)
    return [kind, next(ids), WAIT * 10**depth, [grow(rng, rng.randrange(depth), ids) for _ in range(parts)]]


def expect(node, done):
    """Append the effects of a node to `done`, and return or raise its outcome."""
    kind, id, _, parts = node
    if kind in ("step", "flaky"):
        done.append(id)
    if kind in ("decline", "expire"):
        raise (ha.Timeout if kind == "expire" else ha.Permanent)()
    if kind == "seq":
        return [expect(part, done) for part in parts]
    if kind == "each":
        outcomes = [outcome(expect, part, done) for part in parts]
        for result in outcomes:
            if isinstance(result, Exception):
                raise result
        return outcomes
    if kind == "try":
        first = outcome(expect, parts[0], done)
        return [type(first).__name__, expect(parts[1], done)] if isinstance(first, Exception) else first
    if kind in ("call", "await"):
        if isinstance(result := outcome(expect, parts[0], done), Exception):
            raise ha.Permanent()  # also if the child has timed out
        return result
    if kind == "hurry":
        outcome(expect, parts[0], done)
        return ["late", expect(parts[1], done)]
    return id


def outcome(fn, *args):
    try:
        return fn(*args)
    except ha.Permanent as e:
        return e


@ha.step
def act(kind, id):
    tries[id] += 1
    if kind == "decline":
        raise ha.Permanent("declined")
    if kind == "flaky" and tries[id] == 1:
        raise ConnectionError
    effects.append((id, ha.key()))
    return id


def play(node):
    kind, id, seconds, parts = node
    if kind == "sleep":
        ha.sleep(5)
        return id
    if kind == "expire":
        return ha.receive("never", timeout=5)
    if kind == "seq":
        return [play(part) for part in parts]
    if kind == "each":
        return ha.each(play, parts, limit=id % 3)
    if kind == "try":
        first = outcome(play, parts[0])
        return [type(first).__name__, play(parts[1])] if isinstance(first, Exception) else first
    if kind == "call":
        return program.call(parts[0])
    if kind in ("await", "hurry"):  # in a hurry the wait ends before the child has begun
        child = program.spawn(parts[0], 2 if kind == "hurry" else 0)
        try:
            return ha.receive(child, timeout=1 if kind == "hurry" else seconds)
        except ha.Timeout:
            outcome(ha.receive, child)
            return ["late", play(parts[1])]
    return act(kind, id)


@ha.workflow(name="random")
def program(node, delay=0):
    if delay:
        ha.sleep(delay * WAIT)
    return play(node)


class Random(unittest.TestCase):
    def test_programs(self):
        self.addCleanup(logging.disable, logging.NOTSET)
        logging.disable()
        first = int(os.environ.get("SEED", 1))
        for seed in range(first, first + int(os.environ.get("PROGRAMS", 12))):
            with self.subTest(SEED=seed):
                ids = iter(range(3, 1000))
                parts = [grow(random.Random(seed), 4, ids), ["step", 2, 0, []]]
                root, done = ["try", 1, 0, parts], []
                effects.clear()
                tries.clear()
                self.assertEqual(expect(root, done), testing.run(program, root, replay=seed % 2 == 0))
                self.assertEqual(sorted(done), sorted(id for id, _ in effects))
                self.assertEqual(len(effects), len({key for _, key in effects}))
