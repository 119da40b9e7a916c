#!/usr/bin/env -S python3 -u
"""An order processor that runs on one of several machines, with PostgreSQL.

    psql "$DATABASE" -f orders.sql      # once
    interlok-ha run bootstrap.properties -- ./orders.py "$DATABASE" http://carrier.example/parcels

The program packs each row of the table orders: it takes a piece from the stock and puts
a parcel into the outbox. Then it sends the parcel to a carrier, by HTTP. The program or
its machine may die at any line: the next master loses no order and processes none twice.
The numbers (1) to (4) in the comments mark the four parts that ensure this.

Needs psycopg 3: pip install -r requirements.txt. Put the database password into the file
that PGPASSFILE names, because the log and the status show the command's arguments.
"""

import contextlib
import http.client
import json
import os
import socket
import sys
import time
import urllib.request

import psycopg

CONNECTION = {
    "autocommit": True,  # transactions are only opened explicitly
    # If a machine dies within a transaction, the next master waits for its lock.
    # PostgreSQL therefore ends such a transaction after 5 s.
    "options": "-c idle_in_transaction_session_timeout=5s",
    # These timeouts let the program notice when the database's machine dies.
    "connect_timeout": 5, "tcp_user_timeout": 5000, "keepalives_idle": 5, "keepalives_interval": 1,
}


class Instance(http.client.HTTPConnection):
    """The instance of interlok-ha that runs this program, on its Unix socket."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(os.environ["INTERLOK_HA_SOCKET"])


def ask(method, path, body=None):
    with contextlib.closing(Instance("instance", timeout=30)) as instance:
        instance.request(method, path, body and json.dumps(body))
        response = instance.getresponse()
        answer = json.load(response)
    if response.status not in (200, 429, 503, 504):
        sys.exit(f"refused: {answer['detail']}")  # for example, this is no longer the master
    return response.status, answer


def step(id, kind, name, phase, **more):
    return {"id": id, "kind": kind, "step": name, "phase": phase, **more}


def report(*steps):
    """Send steps to the instance, and retry until it has accepted all of them. The start of a
    producer is accepted only once it is committed, and only on the master."""
    while True:
        status, answer = ask("POST", "/v1/steps", steps)
        if status == 200:
            return
        print("not yet:", answer["detail"])  # for example, no slave is in sync
        steps = steps[answer["taken"]:]
        time.sleep(1)


@contextlib.contextmanager
def transaction(db):
    """(1) Open a transaction, and (2) check the fencing token, so that only the newest
    master can commit. Use it for reads too: the check waits for an older master's open
    transaction, and locks that master out afterwards."""
    token = os.environ["INTERLOK_HA_TOKEN"]
    with db.transaction():
        if db.execute("UPDATE gate SET token = %s WHERE token <= %s", (token, token)).rowcount == 0:
            sys.exit("refused: a newer master writes")  # this rolls back
        yield


def pack(db):
    """Pack new orders, and return how many there were."""
    with transaction(db):
        new = db.execute("SELECT id, item FROM orders WHERE NOT packed ORDER BY placed LIMIT 100").fetchall()
    for id, item in new:
        parcel = f"one {item}"  # the real work; it may be slow, because no transaction is open
        with transaction(db):
            db.execute("UPDATE stock SET pieces = pieces - 1 WHERE item = %s", (item,))
            db.execute("INSERT INTO outbox VALUES (%s, %s)", (id, parcel))
            db.execute("UPDATE orders SET packed = true WHERE id = %s", (id,))
    return len(new)


def send(db, carrier, id, parcel):
    """Send a parcel, and return whether the carrier has confirmed it."""
    # (3) Once this returns, the next master knows that the parcel may have been sent.
    # The outbox has no parcel that is done, and a repeated id is another try, so once is false.
    report(step(id, "workflow", "orders", "started", once=False), step(id, "producer", "send", "started"))
    try:
        # (4) The carrier ignores a request that repeats a key.
        request = urllib.request.Request(carrier, parcel.encode(), {"Idempotency-Key": id})
        urllib.request.urlopen(request, timeout=10).close()
    except (OSError, http.client.HTTPException) as e:
        print(f"{id} may be out, and is sent again later: {e}")
        return False
    report(step(id, "producer", "send", "completed"))
    settle(db, id)
    return True


def settle(db, id):
    """Record that a parcel was sent: first in the database, then in the cluster."""
    with transaction(db):
        db.execute("DELETE FROM outbox WHERE id = %s", (id,))
    report(step(id, "workflow", "orders", "completed"))


def finish(db, carrier):
    """Finish the parcels that the previous master, or an earlier try here, left in flight."""
    _, left = ask("GET", "/v1/in-flight?workflow=orders&limit=10000")
    for message in left["entries"]:
        id = message["key"]
        with transaction(db):
            row = db.execute("SELECT parcel FROM outbox WHERE id = %s", (id,)).fetchone()
        if row is None or "send" in message.get("published", []):
            print(f"{id} is out")
            settle(db, id)
        else:
            print(f"{id} may be out, and is sent again")
            send(db, carrier, id, row[0])


def main(database, carrier):
    while True:
        try:
            with psycopg.connect(database, **CONNECTION) as db:
                finish(db, carrier)
                while True:
                    done = pack(db)
                    with transaction(db):
                        outbox = db.execute("SELECT id, parcel FROM outbox LIMIT 100").fetchall()
                    for id, parcel in outbox:
                        done += send(db, carrier, id, parcel)
                    if not done:
                        time.sleep(1)
        except (psycopg.Error, OSError) as e:
            # The last commit may or may not have succeeded. Reconnect and read the state again.
            print("again in a second:", e)
            time.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) != 3 or "INTERLOK_HA_SOCKET" not in os.environ:
        sys.exit("usage: interlok-ha run -- orders.py DATABASE CARRIER")
    main(*sys.argv[1:])
