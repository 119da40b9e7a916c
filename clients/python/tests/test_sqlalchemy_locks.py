"""Steps that write to a real PostgreSQL through SQLAlchemy, with each driver, directly and behind PgBouncer."""

import asyncio
import contextlib
import functools
import glob
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest
import uuid
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import interlok_ha as ha
from interlok_ha import _sqlalchemy_locks, _sqlalchemy_writes, testing

try:
    import psycopg
    from sqlalchemy import Connection, create_engine, event, text
    from sqlalchemy.exc import SQLAlchemyError
    from sqlalchemy.ext.asyncio import create_async_engine
    from sqlalchemy.orm import Session
    from sqlalchemy.util import await_only
except ImportError:
    raise unittest.SkipTest("check.sh installs SQLAlchemy and the drivers") from None

type Work = Callable[[Connection], object]

POSTGRES, BOUNCER = 5432, 6432  # They only name Unix sockets in a folder of the tests.
SCHEMA = """
CREATE TABLE prices (n int); CREATE TABLE audit (n int); CREATE SEQUENCE numbers;
CREATE PROCEDURE reprice() LANGUAGE sql AS 'INSERT INTO prices VALUES (2)';
CREATE ROLE restricted LOGIN; GRANT ALL ON prices, audit TO restricted; REVOKE SELECT ON pg_locks FROM PUBLIC"""
INSERT, READ, CALL = "INSERT INTO prices VALUES (2)", "SELECT * FROM prices", "CALL reprice()"

folder = ""
admin: Any = None


@contextlib.contextmanager
def server(command: list[str], ready: str, user: str | None) -> Iterator[None]:
    with subprocess.Popen(command, user=user, cwd=folder, stderr=subprocess.PIPE, text=True) as process:
        reader = threading.Thread(target=process.stderr.read)
        try:
            log = ""
            while ready not in log:
                log += (line := process.stderr.readline())
                assert line, f"{command[0]} has not started: {log}"
            reader.start()
            yield
        finally:
            process.send_signal(signal.SIGQUIT)
            if reader.is_alive():
                reader.join()


def setUpModule() -> None:
    global folder, admin
    programs, bouncer = glob.glob("/usr/lib/postgresql/*/bin"), shutil.which("pgbouncer", path="/usr/sbin:/usr/bin")
    if not programs or not bouncer:
        raise unittest.SkipTest("the step python of .ci/run installs PostgreSQL and PgBouncer")

    # Neither server runs as root.
    user = "nobody" if os.geteuid() == 0 else None
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory(dir="/tmp"))
    if user:
        shutil.chown(folder, user)

    initdb = [f"{programs[0]}/initdb", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "shop", "-A", "trust", "data"]
    subprocess.run(initdb, user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL)
    postgres = [f"{programs[0]}/postgres", "-D", "data", "-F", "-h", "", "-k", folder, "-p", str(POSTGRES)]
    unittest.enterModuleContext(server(postgres, "ready to accept connections", user))

    settings = pathlib.Path(folder, "pgbouncer.ini")
    settings.write_text(
        f"[databases]\npostgres = host={folder} port={POSTGRES} user=shop\n"
        f"[pgbouncer]\nunix_socket_dir = {folder}\nlisten_port = {BOUNCER}\nauth_type = any\npool_mode = transaction\n"
    )
    settings.chmod(0o644)
    unittest.enterModuleContext(server([bouncer, str(settings)], "process up", user))

    connection = psycopg.connect(host=folder, port=POSTGRES, user="shop", dbname="postgres", autocommit=True)
    admin = unittest.enterModuleContext(connection)
    admin.execute(SCHEMA)


def sql(*statements: str) -> Work:
    def work(db: Connection) -> None:
        for statement in statements:
            db.execute(text(statement)).close()

    return work


def is_refused(flow: Callable[[], Any]) -> bool:
    try:
        testing.run(flow)
    except ha.GivenUp as e:
        assert "has ended with uncommitted writes" in str(e), e
        return True
    return False


class Psycopg(unittest.TestCase):
    driver, port, user = "psycopg", POSTGRES, "shop"
    options: dict[str, Any] = {}

    def url(self) -> str:
        return f"postgresql+{self.driver}://{self.user}@/postgres?host={folder}&port={self.port}"

    def flow(self, caller: Work, step: Work, after: Work) -> Callable[[], Any]:
        def flow() -> None:
            engine = create_engine(self.url(), connect_args=self.options)
            with contextlib.ExitStack() as stack:
                stack.callback(engine.dispose)
                db = stack.enter_context(engine.connect())
                stack.callback(after, db)
                caller(db)
                ha.step(lambda: (step(db), None)[1], name="book")()

        return flow

    def copy(self, db: Connection) -> None:
        with db.connection.cursor().copy("COPY prices FROM STDIN") as copy:
            copy.write_row([3])

    def outcome(
        self, step: Work, caller: Work | None = None, after: Work = Connection.commit
    ) -> tuple[bool, list[int]]:
        """Return whether a step is refused, and the prices after its caller has committed. The only price was 1."""
        admin.execute("DELETE FROM prices; INSERT INTO prices VALUES (1)")
        refused = is_refused(self.flow(caller or sql(), step, after))
        return refused, [n for (n,) in admin.execute("SELECT n FROM prices ORDER BY n")]

    def test_uncommitted_write_is_refused_and_rolled_back(self) -> None:
        for name, step in {
            "insert": sql(INSERT),
            "truncate": sql("TRUNCATE prices"),
            "call": sql(CALL),
            "copy": lambda db: (sql(READ)(db), self.copy(db)),
            "released savepoint": sql("SAVEPOINT s", CALL, "RELEASE s"),
            "failed try": lambda db: (sql(CALL)(db), 1 / 0),
            "aborted transaction": sql(INSERT, "SELECT 1 / 0"),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.outcome(step), (True, [1]))

    def test_step_that_leaves_no_write_is_accepted(self) -> None:
        for name, step in {
            "read": sql(READ),
            "nextval": sql("SELECT nextval('numbers')"),
            "for update": sql(READ + " FOR UPDATE"),
            "savepoint": sql("SAVEPOINT s", INSERT, "ROLLBACK TO s"),
            "temporary table": sql("CREATE TEMP TABLE t ON COMMIT DROP AS " + READ),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.outcome(step), (False, [1]))

    def test_commit_through_the_driver_is_accepted(self) -> None:
        def book(db: Connection) -> None:
            sql(INSERT)(db)
            self.copy(db)
            db.connection.commit()

        self.assertEqual(self.outcome(book, after=Connection.rollback), (False, [1, 2, 3]))
        self.assertEqual(self.outcome(lambda db: (book(db), sql(READ)(db))), (False, [1, 2, 3]))

    def test_earlier_writes_of_the_caller_are_not_those_of_the_step(self) -> None:
        self.assertEqual(self.outcome(sql(READ), caller=sql(INSERT)), (False, [1, 2]))
        self.assertEqual(self.outcome(sql(INSERT), caller=sql(INSERT)), (True, [1]))
        self.assertEqual(self.outcome(sql(CALL), caller=sql("INSERT INTO audit VALUES (1)")), (True, [1]))

        def call_after_commit(db: Connection) -> None:
            sql(READ)(db)
            db.connection.commit()
            sql(CALL)(db)

        self.assertEqual(self.outcome(call_after_commit, caller=sql(INSERT)), (True, [1, 2]))

    def test_commit_fails_if_the_check_has_found_the_connection_lost(self) -> None:
        def read_until_the_server_hangs_up(db: Connection) -> None:
            sql(READ)(db)
            admin.execute("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE state ~ '^idle in'")

        def commit(db: Connection) -> None:
            with self.assertRaises(SQLAlchemyError):
                db.commit()

        outcome = self.outcome(read_until_the_server_hangs_up, caller=sql(INSERT), after=commit)
        self.assertEqual(outcome, (False, [1]))

    def test_check_opens_no_transaction(self) -> None:
        in_transaction = []

        def count(_: Connection) -> None:
            query = "SELECT count(*) FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'"
            in_transaction.extend(admin.execute(query).fetchone())

        self.outcome(lambda db: (sql(INSERT)(db), db.connection.commit()), after=count)
        self.outcome(lambda db: (sql(INSERT)(db), db.commit()), after=count)
        self.outcome(sql(READ), after=count)
        self.assertEqual(in_transaction, [0, 0, 1])

    def test_step_may_set_the_isolation_after_its_caller_has_made_a_setting(self) -> None:
        choose_tenant, isolate = sql("SET LOCAL app.tenant = 'ann'"), "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"
        self.assertEqual(self.outcome(sql(isolate, READ), caller=choose_tenant), (False, [1]))
        self.assertEqual(self.outcome(choose_tenant, after=sql(isolate)), (False, [1]))
        self.assertEqual(self.outcome(sql(isolate, CALL), caller=choose_tenant), (True, [1]))

    def test_copy_after_a_setting_counts_for_the_one_who_has_sent_it(self) -> None:
        def load(db: Connection) -> None:
            sql("SET LOCAL synchronous_commit = off")(db)
            self.copy(db)

        self.assertEqual(self.outcome(load), (True, [1]))
        self.assertEqual(self.outcome(sql(READ), caller=load), (False, [1, 3]))
        self.assertEqual(self.outcome(sql("SET LOCAL app.tenant = 'ann'", READ), caller=load), (False, [1, 3]))

    def test_connection_that_the_step_has_not_used_is_left_alone(self) -> None:
        with mock.patch.object(_sqlalchemy_writes, "write_locks", wraps=_sqlalchemy_locks.write_locks) as asked:
            self.assertEqual(self.outcome(sql(), caller=sql(INSERT)), (False, [1, 2]))
        asked.assert_not_called()


class Asyncpg(Psycopg):
    driver = "asyncpg"

    def flow(self, caller: Work, step: Work, after: Work) -> Callable[[], Any]:
        @ha.step
        async def book(db: Any) -> None:
            await db.run_sync(step)

        async def flow() -> None:
            engine = create_async_engine(self.url(), connect_args=self.options)
            async with contextlib.AsyncExitStack() as stack:
                stack.push_async_callback(engine.dispose)
                db = await stack.enter_async_context(engine.connect())
                stack.push_async_callback(db.run_sync, after)
                await db.run_sync(caller)
                await book(db)

        return flow

    def copy(self, db: Connection) -> None:
        await_only(db.connection.driver_connection.copy_records_to_table("prices", records=[(3,)]))


class PsycopgBehindPgBouncer(Psycopg):
    port, options = BOUNCER, {"prepare_threshold": None}


class AsyncpgBehindPgBouncer(Asyncpg):
    port, options = BOUNCER, {"statement_cache_size": 0, "prepared_statement_name_func": lambda: uuid.uuid4().hex}


class AnyDriver(unittest.TestCase):
    def connect(self, user: str = "shop") -> Connection:
        admin.execute("DELETE FROM prices")
        engine = create_engine(f"postgresql+psycopg://{user}@/postgres?host={folder}&port={POSTGRES}")
        self.addCleanup(engine.dispose)
        return self.enterContext(engine.connect())

    def flow(self, db: Connection, *steps: Work) -> Callable[[], None]:
        def flow() -> None:
            for step in steps:
                ha.step(lambda step=step: (step(db), None)[1], name="book")()

        return flow

    def prices(self) -> int:
        return len(admin.execute(READ).fetchall())

    def test_user_who_may_not_read_the_locks_keeps_the_transaction(self) -> None:
        db = self.connect("restricted")
        self.assertFalse(is_refused(lambda: (sql(INSERT)(db), self.flow(db, sql(READ))(), db.commit())))
        self.assertEqual(self.prices(), 1)
        self.assertTrue(is_refused(self.flow(db, sql(INSERT))))

    def test_listeners_of_the_user_see_no_further_statement(self) -> None:
        db, seen = self.connect(), []
        event.listen(db, "before_cursor_execute", lambda _, __, statement, *___: seen.append(statement))
        self.assertFalse(is_refused(self.flow(db, sql(READ), sql(READ))))
        self.assertEqual(seen, [READ, READ])

    def test_copy_after_the_commit_is_refused(self) -> None:
        db = self.connect()
        self.assertTrue(is_refused(self.flow(db, lambda db: (sql(READ)(db), db.commit(), Psycopg().copy(db)))))
        db.connection.commit()
        self.assertEqual(self.prices(), 0)

    def test_session_is_rolled_back_and_stays_usable(self) -> None:
        session = self.enterContext(Session(self.connect().engine))
        self.assertTrue(is_refused(self.flow(session, sql(CALL))))
        session.commit()
        self.assertEqual(self.prices(), 0)

        self.assertFalse(is_refused(self.flow(session, lambda s: (sql(INSERT)(s), s.connection().connection.commit()))))
        self.assertEqual(self.prices(), 1)

    def test_write_of_another_branch_does_not_count(self) -> None:
        db = self.connect()
        has_read, has_written, has_ended = asyncio.Event(), asyncio.Event(), asyncio.Event()

        @ha.step
        async def read() -> None:
            sql(READ)(db)
            has_read.set()
            await has_written.wait()

        @ha.step
        async def write() -> None:
            await has_read.wait()
            sql(CALL)(db)
            has_written.set()
            await has_ended.wait()
            db.commit()

        async def reader() -> None:
            try:
                await read()
            finally:
                has_ended.set()

        async def flow() -> None:
            await asyncio.gather(reader(), write())

        self.assertFalse(is_refused(flow))
        self.assertEqual(self.prices(), 1)

    def test_connection_that_outlives_the_step_in_another_task_or_thread_is_left_alone(self) -> None:
        async def in_task(db: Connection, has_read: asyncio.Event, may_end: asyncio.Event) -> None:
            sql(READ)(db)
            has_read.set()
            await may_end.wait()

        async def in_thread(db: Connection, has_read: asyncio.Event, may_end: asyncio.Event) -> None:
            await asyncio.to_thread(sql(READ), db)
            has_read.set()
            await may_end.wait()

        async def flow(db: Connection, read: Callable[..., Any]) -> None:
            has_read, may_end = asyncio.Event(), asyncio.Event()

            @ha.step
            async def start() -> None:
                tasks.create_task(read(db, has_read, may_end))
                await has_read.wait()

            async with asyncio.TaskGroup() as tasks:
                await start()
                may_end.set()

        for read in in_task, in_thread:
            with self.subTest(read.__name__):
                db = self.connect()
                testing.run(functools.partial(flow, db, read))
                pid = db.connection.driver_connection.info.backend_pid
                last = admin.execute("SELECT query FROM pg_stat_activity WHERE pid = %s", [pid]).fetchone()
                db.rollback()
                self.assertEqual(last, (READ,))

    def test_write_of_a_task_that_has_ended_is_refused(self) -> None:
        db = self.connect()

        async def write() -> None:
            sql(CALL)(db)

        @ha.step
        async def book() -> None:
            await asyncio.create_task(write())

        async def flow() -> None:
            await book()

        self.assertTrue(is_refused(flow))

    def test_write_in_a_thread_of_asyncio_is_refused_unless_it_is_committed(self) -> None:
        db = self.connect()

        @ha.step
        async def book(statements: list[str]) -> None:
            await asyncio.to_thread(sql(*statements), db)

        async def flow(*statements: str) -> None:
            await book(list(statements))

        for statements, refused in {(CALL,): True, ("TRUNCATE prices",): True, (CALL, "COMMIT"): False}.items():
            with self.subTest(statements):
                self.assertEqual(is_refused(functools.partial(flow, *statements)), refused)

    def test_check_does_not_wait_for_the_statement_of_an_abandoned_thread(self) -> None:
        db = self.connect()
        admin.execute("SELECT pg_advisory_lock(7)")

        @ha.step
        async def give_up_waiting() -> None:
            waiting = asyncio.create_task(asyncio.to_thread(sql("SELECT pg_advisory_xact_lock(7)"), db))
            while not admin.execute("SELECT FROM pg_locks WHERE NOT granted").fetchall():
                await asyncio.sleep(0.01)
            waiting.cancel()
            await asyncio.wait([waiting])

        async def flow() -> None:
            await give_up_waiting()
            admin.execute("SELECT pg_advisory_unlock(7)")

        self.assertFalse(is_refused(flow))

    def test_write_behind_a_setting_in_the_same_statement_is_refused(self) -> None:
        self.assertTrue(is_refused(self.flow(self.connect(), sql(f"SET LOCAL app.tenant = 'ann'; {CALL}"))))
