"""Calls its steps within a transaction, which the input of a run interrupts once. The result is the table."""

import os
import pathlib
import signal
import threading

import django
import interlok_ha
from django.db import connection, transaction

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "bank.db"}})


def sql(statement, *params):
    with connection.cursor() as cursor:
        return [row[0] for row in cursor.execute(statement, params).fetchall()]


def for_the_first_time():
    mark = pathlib.Path("interrupted-" + interlok_ha.run_id())
    is_new = not mark.exists()
    mark.touch()
    return is_new


@interlok_ha.step
def write(what, interruption=""):
    sql("INSERT INTO entries VALUES (%s, %s)", interlok_ha.run_id(), what)
    if interruption == "crash" and for_the_first_time():
        os.kill(os.getpid(), signal.SIGKILL)
    if interruption == "stop" and for_the_first_time():
        launched.wait()
        os.kill(os.getpid(), signal.SIGTERM)
        worker.wait()


@interlok_ha.step
def entries():
    return sql("SELECT what FROM entries WHERE run = %s", interlok_ha.run_id())


@interlok_ha.workflow
def transfer(interruption):
    with transaction.atomic():
        write("debit")
        write("credit", interruption)
    return entries()


@interlok_ha.workflow(attempts=1)
def hopeless():
    interlok_ha.step(lambda: {}["cents"], name="charge")()


sql("CREATE TABLE IF NOT EXISTS entries (run text, what text)")
# launch() can begin a step before it returns, so a step that uses worker waits for this event.
launched = threading.Event()
worker = interlok_ha.launch()
launched.set()
worker.wait()
raise SystemExit(1)  # so that the instance starts it again
