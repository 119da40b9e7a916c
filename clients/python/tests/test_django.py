"""Steps that use Django's ORM, with SQLite. test/web adds PostgreSQL, a crash and a hand-over."""

import asyncio
import contextlib
import logging
import sqlite3
import tempfile
import unittest
from unittest import mock

import interlok_ha as ha
from interlok_ha import _django_atomic, testing

try:
    import django.test
    from asgiref.sync import async_to_sync, sync_to_async
    from django.db import connection, connections, models, transaction
    from django.db.backends.signals import connection_created
except ImportError:
    raise unittest.SkipTest("check.sh installs Django") from None

opened = []  # the connections of SQLite
keys = []


def setUpModule():
    folder = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(folder.cleanup)
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": folder.name + "/db"}
    django.conf.settings.configure(DATABASES={"default": database, "other": dict(database)})
    django.setup()
    sql("PRAGMA journal_mode=WAL")
    sql("CREATE TABLE entries (name text)")
    connection_created.connect(lambda connection, **_: opened.append(connection.connection), weak=False)


def sql(statement, *params):
    with connection.cursor() as cursor:
        return [row[0] for row in cursor.execute(statement, params).fetchall()]


def still_open():
    """Return how many of the connections are open."""
    count = 0
    for raw in opened:
        with contextlib.suppress(sqlite3.ProgrammingError):
            count += raw.total_changes >= 0
    return count


@ha.step
def write(name):
    keys.append(ha.key())
    sql("INSERT INTO entries VALUES (%s)", name)


@ha.step(timeout=30)
def write_in_time(name):
    sql("INSERT INTO entries VALUES (%s)", name)


@ha.step
async def write_async(name):
    await sync_to_async(sql)("INSERT INTO entries VALUES (%s)", name)


async def write_twice():
    await write_async("a")
    await write_async("b")


@ha.step
def read():
    sql("WITH known AS (SELECT name FROM entries) SELECT * FROM known")
    return sql("SELECT COUNT(*) FROM entries WHERE NOT (UPPER(name) IN ('A'));")


@ha.step
def decline():
    raise ha.Permanent("declined")


class Case(unittest.TestCase):
    def setUp(self):
        sql("DELETE FROM entries")
        connection.close()
        opened.clear()
        keys.clear()
        self.addCleanup(connection.close)
        self.addCleanup(logging.disable, logging.NOTSET)
        logging.disable()

    def rows(self):
        return sql("SELECT name FROM entries")

    def configured(self, **settings):
        return mock.patch.dict(connections.settings["default"], settings)


class Connections(Case):
    def test_each_step_returns_its_connection(self):
        def plain():
            seen = []
            for call in write, write_in_time, lambda name: ha.each(write, name):
                call("ab")
                seen.append(still_open())
            return seen

        async def awaiting():
            seen = []
            for call in write_async, lambda name: ha.each_async(write_async, name), in_thread:
                await call("ab")
                seen.append(still_open())
            return seen

        async def in_thread(name):
            await asyncio.to_thread(write, name)

        for workflow in plain, awaiting:
            self.assertEqual([0, 0, 0], testing.run(workflow))
        self.assertEqual(8, len(self.rows()))

    def test_a_persistent_connection_lasts_until_its_thread_ends(self):
        def plain(_):
            write("a")
            write("b")

        for run in (plain, 0), (write_twice,), (lambda: ha.each(plain, [0]),):
            with self.subTest(run), self.configured(CONN_MAX_AGE=600):
                opened.clear()
                testing.run(*run)
                self.assertEqual((1, 0), (len(opened), still_open()))

    def test_a_persistent_connection_is_checked_before_a_step(self):
        def broken():
            write("a")
            with mock.patch.object(connections["default"], "is_usable", return_value=False):
                write("b")

        with self.configured(CONN_MAX_AGE=600, CONN_HEALTH_CHECKS=True):
            testing.run(broken)
        self.assertEqual(2, len(opened))

    def test_parallel_async_steps_need_one_connection(self):
        async def wide():
            await ha.each_async(held, range(20))

        @ha.step
        async def held(_):
            await sync_to_async(sql)("SELECT 1")
            await asyncio.sleep(0)
            most.append(still_open())

        most = []
        testing.run(wide)
        self.assertEqual(1, max(most))

    def test_the_workflow_keeps_its_own_cursor(self):
        def copy():
            with connection.cursor() as cursor:
                for (name,) in cursor.execute("VALUES ('a'), ('b'), ('c')"):
                    write(name)

        testing.run(copy)
        self.assertEqual(0, still_open())
        self.assertEqual(["a", "b", "c"], self.rows())


class Transactions(Case):
    def start(self, fn):
        """Start a run, and return a function that waits for it, with `retry` after a signal and a retry."""
        workflow = ha.workflow(fn, name=self.id())
        instance = testing.Instance().__enter__()
        self.addCleanup(instance.__exit__)
        workflow.start("1")

        def wait(retry=False):
            if retry:
                workflow.send("1", "go", key="k")
                instance._command("retry", workflow=workflow.name, id="1")
            return workflow.wait("1")

        return wait

    def test_a_committed_transaction_only_warns(self):
        def transfer():
            with transaction.atomic():
                write("debit")
                write("credit")
            ha.sleep(60)

        logging.disable(logging.NOTSET)
        _django_atomic._warn.cache_clear()
        with self.assertLogs("interlok_ha", "WARNING") as logs:
            testing.run(transfer)
        self.assertEqual(["WARNING"], [record.levelname for record in logs.records])
        self.assertIn("atomic() inside one step", logs.output[0])
        self.assertEqual(["debit", "credit"], self.rows())

    def test_a_pause_gives_up_and_a_retry_repeats_the_writes(self):
        def transfer():
            with transaction.atomic():
                write("debit")
                ha.step(lambda: keys.append("mail"), name="mail")()
                ha.receive("go")
                write("credit")

        wait = self.start(transfer)
        self.assertRaisesRegex(ha.GivenUp, "write#1 has written within a transaction", wait)
        self.assertEqual([], self.rows())
        wait(retry=True)
        self.assertEqual(["debit", "credit"], self.rows())
        self.assertEqual([keys[0], "mail", keys[0]], keys[:3])

    def test_a_pause_is_harmless_if_no_step_has_written(self):
        def report():
            with transaction.atomic():
                read()
                ha.sleep(60)
                write("report")

        testing.run(report)
        self.assertEqual(["report"], self.rows())

    def test_a_queryset_only_reads_whatever_functions_its_lookups_use(self):
        class Entry(models.Model):
            name = models.DateTimeField(primary_key=True)

            class Meta:
                app_label, db_table = "test", "entries"

        def report():
            with transaction.atomic():
                ha.step(Entry.objects.filter(name__month=5).select_for_update().count, name="count")()
                ha.sleep(60)
                write("report")

        testing.run(report)
        self.assertEqual(["report"], self.rows())

    def test_what_counts_as_a_write(self):
        def pausing(body):
            with transaction.atomic():
                ha.step(body, name="it")()
                ha.sleep(60)

        for what, body in {
            "a callback": lambda: transaction.on_commit(print),
            "an insert after WITH": lambda: sql("WITH one AS (SELECT 1) INSERT INTO entries SELECT * FROM one"),
            "an update after WITH": lambda: sql("WITH one AS (SELECT 1)\nUPDATE entries SET name = 'a'"),
            "a deletion after WITH": lambda: sql("with one as (select 1) delete from entries"),
            "a procedure": lambda: sql("SELECT changes()"),
            "a procedure in capitals": lambda: sql("SELECT CHANGES ()"),
            "a quoted procedure": lambda: sql('SELECT "changes"()'),
            "a cursor that may have run COPY": lambda: connection.cursor().close(),
        }.items():
            with self.subTest(what):
                self.assertRaises(ha.GivenUp, testing.run, pausing, body)

    def test_the_workflow_may_roll_back(self):
        def transfer():
            with contextlib.suppress(ha.Permanent), transaction.atomic():
                write("debit")
                decline()
            ha.sleep(60)
            write("apology")

        testing.run(transfer)
        self.assertEqual(["apology"], self.rows())

    def test_a_replay_must_roll_back_too(self):
        def transfer(errors, then):
            with transaction.atomic():
                write("debit")
                if errors:
                    raise errors.pop()
                then()

        for n, then in enumerate([lambda: write("credit"), lambda: sql("INSERT INTO entries VALUES ('own')")]):
            errors = [ConnectionError()]
            workflow = ha.workflow(lambda errors=errors, then=then: transfer(errors, then), name=f"{self.id()}{n}")
            self.assertRaisesRegex(ha.GivenUp, "within a transaction", testing.run, workflow)
            self.assertEqual([], self.rows())

    def test_a_transaction_without_atomic(self):
        def transfer():
            transaction.set_autocommit(False)
            write("debit")
            ha.sleep(60)
            transaction.commit()

        self.assertRaisesRegex(ha.GivenUp, "within a transaction", testing.run, transfer)

    def test_async_steps_share_the_transaction_of_their_workflow(self):
        async def transfer():
            await sync_to_async((block := transaction.atomic()).__enter__)()
            await write_async("debit")
            await ha.sleep_async(60)
            await sync_to_async(block.__exit__)(None, None, None)

        self.assertRaisesRegex(ha.GivenUp, "within a transaction", testing.run, transfer)
        self.assertEqual([], self.rows())

    def test_the_transaction_of_a_test_is_left_alone(self):
        def order():
            write("a")
            ha.sleep(60)
            write("b")

        logging.disable(logging.NOTSET)
        with transaction.atomic(), self.assertNoLogs("interlok_ha"):
            testing.run(order, replay=True)
            self.assertEqual(["a", "b"], self.rows())
            transaction.set_rollback(True)

    def test_a_test_with_a_transaction_sees_what_a_pause_undoes(self):
        def transfer(pause):
            with transaction.atomic():
                write("debit")
                with contextlib.suppress(ha.Permanent), transaction.atomic():
                    decline()
                if pause:
                    ha.sleep(60)
                write("credit")
            ha.sleep(60)

        with transaction.atomic():
            self.assertRaisesRegex(ha.GivenUp, "within a transaction", testing.run, transfer, True)
            testing.run(transfer, False)
            self.assertEqual(["debit", "credit"], self.rows())
            transaction.set_rollback(True)

    def test_async_workflows_use_the_transaction_of_an_async_test(self):
        @ha.workflow(name=self.id())
        async def workflow():
            await sync_to_async(write)("a")
            await ha.sleep_async(60)
            await write_async("b")

        async def test():
            async with testing.Instance():
                await workflow.start_async("1")
                await workflow.wait_async("1")

        self.addCleanup(django.test.TestCase._rollback_atomics, django.test.TestCase._enter_atomics())
        async_to_sync(test)()  # as Django calls an async test
        self.assertEqual(["a", "b"], self.rows())


class Views(Case):
    """What a view does with ATOMIC_REQUESTS, which wraps it in atomic()."""

    def setUp(self):
        super().setUp()
        logging.disable(logging.NOTSET)
        self.addCleanup(connections["other"].close)
        self.workflow = ha.workflow(name=self.id())(lambda: ha.receive("paid"))

    def order(self):
        self.workflow.start("1")
        self.workflow.submit("2")
        for id in "12":
            self.workflow.send(id, "paid", id, key="bank")

    def test_each_call_before_the_commit_raises_and_has_no_effect(self):
        with testing.Instance():
            self.workflow.start("waits")
            for name, call in {
                "start": lambda: self.workflow.start("1"),
                "submit": lambda: self.workflow.submit("2"),
                "send": lambda: self.workflow.send("waits", "paid", "early", key="bank"),
            }.items():
                with transaction.atomic(), self.assertRaisesRegex(RuntimeError, rf"{name}\(\) of .*on_commit"):
                    call()

            self.workflow.send("waits", "paid", "committed", key="bank")
            self.assertEqual("committed", self.workflow.wait("waits"))
            self.assertEqual(["waits"], [run.id for run in self.workflow.list()])

    def test_on_commit_of_a_database_without_a_transaction_defers_nothing(self):
        with testing.Instance(), transaction.atomic("other"), self.assertRaisesRegex(RuntimeError, 'using="other"'):
            transaction.on_commit(self.order)

    def test_calls_after_the_commit_are_quiet(self):
        with testing.Instance(), self.assertNoLogs("interlok_ha"):
            for outer in contextlib.nullcontext(), transaction.atomic("other"):
                with outer, transaction.atomic():
                    transaction.on_commit(self.order)
            self.assertEqual("2", self.workflow.wait("2"))
            self.order()

    def test_the_calls_of_testing_run_are_quiet_in_any_transaction(self):
        with transaction.atomic(), self.assertNoLogs("interlok_ha"):
            self.assertEqual(1, testing.run(self.workflow, signals={"paid": 1}))

    def test_calls_in_a_test_case_are_quiet(self):
        self.addCleanup(django.test.TestCase._rollback_atomics, django.test.TestCase._enter_atomics())
        with testing.Instance(), self.assertNoLogs("interlok_ha"):
            self.order()
            with transaction.atomic():
                self.order()
