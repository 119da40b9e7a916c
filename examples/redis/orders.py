"""Runs a workflow for each entry of the Redis stream "orders". main.go does the same in Go.

It needs the package interlok_ha and those of requirements.txt. Start it on each machine, and add an order:

    REDIS_URL=redis://192.0.2.9 interlok-ha run -- python3 orders.py
    redis-cli -h 192.0.2.9 XADD orders '*' item book cents 1200

An entry is acknowledged only after start has committed its run, so Redis or the cluster always has the order. If the
master dies in between, the next one reads the entry again, and start does nothing, because the id is the same. Trim
only entries that are acknowledged. The id of an entry that is no order goes to the set "rejected", because it would
otherwise hold up all later ones.
"""

import logging
import os

import interlok_ha
import redis

# Redis also stands for the bank and the carrier, which accept each idempotency key once.
db = redis.from_url(os.environ.get("REDIS_URL", "redis://localhost"), socket_timeout=5)


@interlok_ha.step
def charge(cents):
    db.hsetnx("charges", interlok_ha.key(), cents)
    return interlok_ha.key()


@interlok_ha.step
def ship(payment):
    db.hsetnx("parcels", interlok_ha.key(), payment)
    return interlok_ha.key()


@interlok_ha.workflow
def orders(cents):
    return ship(charge(cents))


def accept(entry_id, fields):
    """Start the run for an entry, or reject it. Pass on only what was checked, because start refuses a large input."""
    try:
        cents = int(fields.get(b"cents", b""))
    except ValueError:
        logging.warning("The entry %s is rejected, because its cents are no number", entry_id)
        db.sadd("rejected", entry_id)
    else:
        orders.start(entry_id, cents)


def forward():
    """Start the runs for some entries.

    All masters read as the same consumer, so "0" returns the entries that any of them has left unacknowledged, and
    ">" returns new ones.
    """
    try:
        db.xgroup_create("orders", "shop", "0", mkstream=True)
    except redis.ResponseError as e:
        if "BUSYGROUP" not in str(e):
            raise
    for since in "0", ">":
        for _, entries in db.xreadgroup("shop", "master", {"orders": since}, count=100, block=1000):
            for entry_id, fields in entries:
                accept(entry_id.decode(), fields or {})
                db.xack("orders", "shop", entry_id)


worker = interlok_ha.launch()
while not worker.wait(0):
    try:
        forward()
    except (redis.RedisError, interlok_ha.Error) as e:
        logging.warning("The orders wait: %s", e)
        worker.wait(1)
