"""Steps that use SQLAlchemy, with SQLite. test_sqlalchemy_locks.py adds PostgreSQL, and test/web a crash."""

import contextlib
import copy
import functools
import json
import os
import pathlib
import pickle
import re
import tempfile
import threading
import unittest
from typing import Any
from unittest import mock

import interlok_ha as ha
from interlok_ha import _around, _sqlalchemy_rows, _sqlalchemy_writes, _values, testing

try:
    from pydantic import BaseModel
    from sqlalchemy import insert, text
    from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
    from sqlalchemy.orm import DeclarativeBase, Mapped, MappedAsDataclass, mapped_column, selectinload
    from sqlmodel import Field, Relationship, Session, SQLModel, create_engine, select
except ImportError:
    raise unittest.SkipTest("check.sh installs SQLModel") from None


class Order(SQLModel, table=True):
    id: int | None = Field(None, primary_key=True)
    city: str = "Rome"
    lines: list["Line"] = Relationship(back_populates="order")


class Line(SQLModel, table=True):
    id: int | None = Field(None, primary_key=True)
    order_id: int | None = Field(None, foreign_key="order.id")
    order: Order | None = Relationship(back_populates="lines")


def recorded(release: str, which: str) -> Order:
    """Return an order as a release has stored it. "loaded" had a line, and "draft" was never in the database."""
    checkout = pathlib.Path(os.environ.get("CHECKOUT") or pathlib.Path(__file__).parents[3])
    rows = checkout / "test/compat/stored/testdata" / release / "rows.json"
    return _values.load("it", json.loads(rows.read_text())[which], Order)


class Branch(SQLModel, table=True):
    city: str = Field(primary_key=True)
    orders: list[Order] = Relationship(sa_relationship_kwargs={"primaryjoin": "Branch.city == foreign(Order.city)"})


class Label(SQLModel, table=True):
    folder_id: int = Field(foreign_key="folder.id", primary_key=True)
    tag_id: int = Field(foreign_key="tag.id", primary_key=True)


class Tag(SQLModel, table=True):
    id: int | None = Field(None, primary_key=True)
    folders: list["Folder"] = Relationship(link_model=Label, sa_relationship_kwargs={"overlaps": "tags"})


class Folder(SQLModel, table=True):
    id: int | None = Field(None, primary_key=True)
    label: str = ""  # it has the name of a related table
    parent_id: int | None = Field(None, foreign_key="folder.id")
    children: list["Folder"] = Relationship()
    tags: list[Tag] = Relationship(link_model=Label, sa_relationship_kwargs={"overlaps": "folders"})


class WithDatabase(unittest.TestCase):
    """Order 1 has line 1. Order 2 has no line, and line 2 no order."""

    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.path = self.stack.enter_context(tempfile.TemporaryDirectory()) + "/db"
        self.engine = create_engine(f"sqlite:///{self.path}")
        self.stack.callback(self.engine.dispose)
        SQLModel.metadata.create_all(self.engine)
        self.session = self.stack.enter_context(Session(self.engine))
        self.session.add_all([Order(id=1, lines=[Line(id=1)]), Order(id=2), Line(id=2)])
        self.session.commit()
        self.session.close()


def begin(db: Any) -> None:
    """Open a transaction. sqlite3 opens none before WITH or SAVEPOINT, and so would commit their writes at once."""
    connection = db.connection() if isinstance(db, Session) else db
    connection.exec_driver_sql("BEGIN")


class WithSteps(WithDatabase):
    def refused(self, target):
        """Run a step or a function with steps, and return the name of the step for which it is given up, or ""."""
        try:
            testing.run(target)
        except ha.GivenUp as e:
            return re.search(r"the step (.*)#.* has ended with uncommitted writes", str(e))[1]
        finally:
            self.session.close()
        return ""


class UncommittedWrites(WithSteps):
    def write_in_savepoint(self, end):
        savepoint = self.session.begin_nested()
        self.session.add(Order())
        self.session.flush()
        getattr(savepoint, end)()

    def test_each_kind_of_uncommitted_write_is_refused(self):
        s = self.session
        for name, write in {
            "add": lambda: s.add(Order()),
            "flush": lambda: (s.add(Order()), s.flush()),
            "change": lambda: setattr(s.get(Order, 1), "city", "Oslo"),
            "delete": lambda: s.delete(s.get(Line, 2)),
            "sql": lambda: s.connection().execute(text("/* why */ update line set order_id = 2")).close(),
            "with": lambda: (begin(s), s.exec(text("WITH x AS (SELECT 1) DELETE FROM line")).close()),
            "savepoint": lambda: (begin(s), self.write_in_savepoint("commit")),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.refused(ha.step(write, name=name)), name)

    def test_step_without_uncommitted_writes_is_recorded(self):
        s = self.session
        at_once = self.stack.enter_context(Session(self.engine.execution_options(isolation_level="AUTOCOMMIT")))
        for name, work in {
            "read": lambda: s.get(Order, 1).city,
            "same value": lambda: setattr(s.get(Order, 1), "city", "Rome"),
            "commit": lambda: (s.add(Order()), s.commit(), s.get(Order, 1).city),
            "driver's commit": lambda: (s.add(Order()), s.flush(), s.connection().connection.commit()),
            "rollback": lambda: (s.add(Order()), s.flush(), s.rollback()),
            "savepoint": lambda: self.write_in_savepoint("rollback"),
            "autocommit": lambda: (at_once.add(Order()), at_once.flush()),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.refused(ha.step(work, name=name)), "")

    def test_no_step_follows_the_one_that_has_written(self):
        mail = mock.Mock(return_value=None)
        move, idle = ha.step(lambda o: setattr(o, "city", "Oslo"), name="move"), ha.step(lambda: None, name="idle")

        def flow():
            order = self.session.get(Order, 1)
            idle()
            with contextlib.suppress(Exception):
                move(order)
            ha.step(lambda: mail(), name="mail")()
            self.session.commit()

        self.assertEqual(self.refused(flow), "move")
        mail.assert_not_called()

    def test_refused_writes_cannot_be_committed_later(self):
        """The retry of the run repeats the step, and would write them twice."""
        s = self.session

        def flow(write):
            try:
                ha.step(write, name="book")()
            finally:
                s.commit()

        for name, write in {
            "add": lambda: s.add(Order()),
            "sql": lambda: s.exec(insert(Order).values(city="Oslo")).close(),
            "failure": lambda: (s.add(Order()), 1 / 0),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.refused(functools.partial(flow, write)), "book")
                self.assertEqual(s.exec(select(Order.id)).all(), [1, 2])

    def test_manager_that_commits_nothing_hides_no_write(self):
        with mock.patch.object(_around, "_factories", [contextlib.nullcontext]):
            self.assertEqual(self.refused(ha.step(lambda: self.session.add(Order()), name="book")), "book")

    def test_failed_try_is_refused(self):
        bank = mock.Mock(side_effect=[OSError(), None])
        step = ha.step(lambda: (self.session.add(Order()), bank(), self.session.commit()), name="charge", attempts=2)
        self.assertEqual(self.refused(step), "charge")

    def test_session_of_another_branch_does_not_count(self):
        begun, added, ended = threading.Event(), threading.Event(), threading.Event()

        @ha.step
        def write():
            begun.wait(60)
            self.session.add(Order())
            added.set()
            ended.wait(60)
            self.session.commit()

        idle = ha.step(lambda: (begun.set(), added.wait(60)), name="idle")
        self.assertEqual(self.refused(lambda: ha.parallel(write, lambda: (idle(), ended.set()))), "")

    def test_session_that_a_manager_has_dropped_does_not_count(self):
        begun, failed = threading.Event(), threading.Event()

        @ha.step
        def write():
            begun.wait(60)
            self.session.add(Order())
            raise ha.Permanent("declined")

        def decline():
            with contextlib.suppress(ha.Permanent):
                write()
            failed.set()

        idle = ha.step(lambda: (begun.set(), failed.wait(60)), name="idle")
        with mock.patch.object(_around, "_factories", [contextlib.nullcontext]):
            self.assertEqual(self.refused(lambda: ha.parallel(decline, idle)), "")

    def test_async_session_is_refused(self):
        session = AsyncSession(engine := create_async_engine(f"sqlite+aiosqlite:///{self.path}"))

        @ha.step
        async def write():
            session.add(Order())
            await session.flush()

        async def flow():
            try:
                await write()
            finally:
                await session.commit()
                await session.close()
                await engine.dispose()

        self.assertEqual(self.refused(flow), "write")
        self.assertEqual(self.session.exec(select(Order.id)).all(), [1, 2])

    def test_unit_of_work_commits_only_the_try_that_succeeds(self):
        @contextlib.contextmanager
        def unit_of_work():
            with self.session:
                yield
                self.session.commit()

        bank = mock.Mock(side_effect=[OSError(), None])
        step = ha.step(lambda: (self.session.add(Order(city="Oslo")), bank()), name="charge", attempts=2)
        with mock.patch.object(_around, "_factories", []):
            ha.around_steps(unit_of_work)
            self.assertEqual(self.refused(step), "")
        self.assertEqual(self.session.exec(select(Order.city)).all(), ["Rome", "Rome", "Oslo"])


class WritesOnAConnection(WithSteps):
    INSERT = insert(Order).values(city="Oslo")

    def setUp(self):
        super().setUp()
        self.db = self.stack.enter_context(self.engine.connect())

    def write(self, db=None):
        (db or self.db).execute(self.INSERT).close()

    def write_in_savepoint(self, end):
        savepoint = self.db.begin_nested()
        self.write()
        getattr(savepoint, end)()

    def orders(self):
        return len(self.db.execute(select(Order.id)).all())

    def test_uncommitted_one_is_refused_and_rolled_back(self):
        def flow(write):
            try:
                ha.step(write, name="book")()
            finally:
                self.db.commit()

        for name, write in {
            "insert": self.write,
            "driver": lambda: self.db.exec_driver_sql("INSERT INTO `order` (city) VALUES ('Oslo')").close(),
            "after a commit": lambda: (self.db.commit(), self.write()),
            "before a savepoint": lambda: (self.write(), self.write_in_savepoint("rollback")),
            "failure": lambda: (self.write(), 1 / 0),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.refused(functools.partial(flow, write)), "book")
                self.assertEqual(self.orders(), 2)
                self.db.rollback()

    def test_released_savepoint_is_no_commit(self):
        step = ha.step(lambda: (begin(self.db), self.write_in_savepoint("commit")), name="book")
        self.assertEqual(self.refused(step), "book")

    def test_step_without_uncommitted_writes_is_recorded(self):
        at_once = self.stack.enter_context(self.engine.connect().execution_options(isolation_level="AUTOCOMMIT"))
        for name, work in {
            "read": self.orders,
            "commit": lambda: (self.write(), self.db.commit(), self.orders()),
            "driver's commit": lambda: (self.write(), self.db.connection.commit(), self.orders()),
            "commit as text": lambda: (self.write(), self.db.execute(text("COMMIT")).close()),
            "rollback": lambda: (self.write(), self.db.rollback()),
            "savepoint": lambda: self.write_in_savepoint("rollback"),
            "autocommit": lambda: self.write(at_once),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.refused(ha.step(work, name=name)), "")
                self.db.rollback()

    def test_only_a_test_may_keep_an_outer_transaction_open(self):
        def in_session():
            with Session(self.db) as session:
                session.add(Order())
                session.commit()

        for write in self.write, in_session:
            with self.subTest(write.__name__):
                outer = self.db.begin()
                self.assertEqual(self.refused(ha.step(write, name="book")), "")
                self.assertEqual(self.orders(), 3)
                outer.rollback()

                self.db.begin()
                with mock.patch.object(_sqlalchemy_writes, "sparing_test", contextlib.nullcontext):
                    self.assertEqual(self.refused(ha.step(write, name="book")), "book")

    def test_async_connection_is_refused_and_rolled_back(self):
        engine = create_async_engine(f"sqlite+aiosqlite:///{self.path}")

        @ha.step
        async def write(db):
            await db.execute(self.INSERT)

        async def flow():
            db = await engine.connect()
            try:
                await write(db)
            finally:
                await db.commit()
                await db.close()
                await engine.dispose()

        self.assertEqual(self.refused(flow), "write")
        self.assertEqual(self.orders(), 2)


def stored(row, hint=Any):
    return _values.load("it", _values.dump("it", row, hint), hint)


class Relationships(WithDatabase):
    def loaded(self, id):
        return self.session.get(Order, id, options=[selectinload(Order.lines)])

    def assert_unstored(self, row, name):
        self.assertRaisesRegex(ValueError, rf"{type(row).__name__}\.{name} was not stored", getattr, row, name, None)

    def test_unstored_one_cannot_be_read(self):
        self.assert_unstored(stored(self.session.get(Order, 2), Order), "lines")
        self.assert_unstored(stored(self.session.get(Line, 1)), "order")
        order = stored([self.loaded(1)], list[Order])[0]
        for row in order, stored(order), copy.deepcopy(order), pickle.loads(pickle.dumps(order)):
            self.assert_unstored(row, "lines")
        self.assert_unstored(stored(Order(lines=[Line()])), "lines")
        self.assert_unstored(stored(Line(order=Order()).order), "lines")

    def test_model_with_a_default_does_not_hide_the_error(self):
        class Public(BaseModel, from_attributes=True):
            lines: list[Any] = []

        class Plain(SQLModel):
            lines: list[Any] = []

        for model in Public, Plain:
            self.assertRaisesRegex(ValueError, "not stored", model.model_validate, stored(self.loaded(1)))

    def test_one_that_is_known_to_be_empty_can_be_read(self):
        self.assertEqual(stored(self.loaded(2)).lines, [])
        self.assertEqual(stored(Order()).lines, [])
        self.assertIsNone(stored(self.session.get(Line, 2)).order)

    def test_copy_by_model_validate_has_the_same_unstored_ones(self):
        order = stored(self.loaded(1))
        self.assertEqual(Order.model_validate(order), order)
        self.assert_unstored(Order.model_validate(order, update={"city": "Oslo"}), "lines")
        self.assert_unstored(order, "lines")
        self.assertEqual(Order.model_validate(order, update={"lines": []}).lines, [])
        self.assertEqual(Order.model_validate({"city": "Oslo"}).lines, [])
        self.session.add(Line.model_validate(stored(self.session.get(Line, 1)), update={"id": 3}))
        self.session.commit()
        self.assertEqual({line.id for line in self.loaded(1).lines}, {1, 3})

    def test_shallow_copy_counts_by_its_own_attributes(self):
        order = self.session.get(Order, 2)
        self.assertEqual(stored(order.model_copy(update={"lines": []})).lines, [])
        line = stored(self.session.get(Line, 1))
        self.assertIsNone(line.model_copy(update={"order": None}).order)
        self.assert_unstored(line, "order")

    def created(self, then):
        """Return an order from a step that inserts it, and then calls a function with its id."""

        @ha.step
        def create() -> Order:
            self.session.add(order := Order())
            self.session.commit()
            then(order.id)
            return order

        with mock.patch.object(_around, "_factories", [lambda: self.session]):
            return testing.run(create)

    def test_row_that_the_step_has_inserted_alone_has_empty_ones(self):
        order = self.created(lambda id: None)
        self.assertEqual(order.lines, [])
        order.lines.append(Line(id=3))
        self.session.merge(order)
        self.session.commit()
        self.assertEqual(self.session.get(Line, 3).order_id, order.id)

    def test_row_that_the_step_has_inserted_with_related_rows_has_unstored_ones(self):
        def in_connection(id):
            with self.engine.begin() as connection:
                connection.execute(text(f"INSERT INTO LINE (order_id) VALUES ({id})"))

        for name, then in {
            "unflushed": lambda id: self.session.add(Line(order_id=id)),
            "committed": lambda id: (self.session.add(Line(order_id=id)), self.session.commit()),
            "moved": lambda id: setattr(self.session.get(Line, 2), "order_id", id),
            "connection": in_connection,
        }.items():
            with self.subTest(name):
                self.assert_unstored(self.created(then), "lines")

    def added(self, *rows):
        """Return the first row from a step that adds all of them, and leaves the flush to its unit of work."""

        @contextlib.contextmanager
        def unit_of_work():
            with self.session:
                yield
                self.session.commit()

        with mock.patch.object(_around, "_factories", [unit_of_work]):
            return testing.run(ha.step(lambda: self.session.add_all(rows) or rows[0], name="add"))

    def test_unflushed_row_whose_related_rows_were_added_by_its_key_has_unstored_ones(self):
        self.assert_unstored(self.added(Order(id=7), Line(order_id=7)), "lines")

    def test_unflushed_row_that_nothing_can_refer_to_has_empty_ones(self):
        self.assertEqual(self.added(Order(id=7)).lines, [])
        self.assertEqual(self.added(Order(id=8), Order(id=9)).lines, [])
        self.assertEqual(self.added(Order(), Line(order_id=1)).lines, [])

    def flushed(self, rows, then=lambda row: None):
        """Return the first row from a step that flushes all of them, and then calls a function with it."""

        @ha.step
        def create():
            self.session.add_all(rows)
            self.session.flush()
            then(rows[0])
            return rows[0]

        with mock.patch.object(_around, "_factories", [lambda: self.session]):
            return testing.run(create)

    def test_unflushed_writes_to_other_tables_leave_empty_ones_readable(self):
        for name, then in {
            "itself": lambda order: setattr(order, "city", f"Depot {order.id}"),
            "changed": lambda _: setattr(self.session.get(Order, 1), "city", "Oslo"),
            "added": lambda _: self.session.add(Tag()),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.flushed([Order()], then).lines, [])

    def test_column_with_the_name_of_the_related_table_leaves_empty_ones_readable(self):
        self.assertEqual(self.flushed([Folder()]).tags, [])

    def test_new_row_of_a_tree_has_no_children(self):
        self.assertEqual(self.flushed([Folder()]).children, [])
        self.assertEqual(self.added(Folder(id=7)).children, [])

    def test_new_row_of_a_tree_whose_children_were_written_by_its_key_has_unstored_ones(self):
        s = self.session
        self.assert_unstored(self.flushed([Folder(id=7), Folder(id=8, parent_id=7)]), "children")
        self.assert_unstored(self.added(Folder(id=1), Folder(id=2, parent_id=1)), "children")
        for name, then in {
            "added": lambda f: s.add(Folder(parent_id=f.id)),
            "inserted": lambda f: s.exec(insert(Folder).values(parent_id=f.id)),
            "moved": lambda f: setattr(s.get(Folder, 2), "parent_id", f.id),
            "moved and flushed": lambda f: (setattr(s.get(Folder, 2), "parent_id", f.id), s.flush()),
        }.items():
            with self.subTest(name):
                self.assert_unstored(self.flushed([Folder()], then), "children")

    def test_new_row_that_is_linked_through_a_table_has_unstored_ones(self):
        s = self.session
        for name, then in {
            "link": lambda f: s.add(Label(folder_id=f.id, tag_id=1)),
            "other side": lambda f: s.add(Tag(folders=[f])),
            "flushed": lambda f: (s.add(Tag(folders=[f])), s.flush()),
        }.items():
            with self.subTest(name):
                self.assert_unstored(self.flushed([Folder()], then), "tags")

    def test_new_row_that_joins_older_rows_has_unstored_ones(self):
        @ha.step
        def create() -> Branch:
            self.session.add(branch := Branch(city="Rome"))
            self.session.commit()
            return branch

        self.assert_unstored(testing.run(create), "orders")

    def test_row_that_the_step_has_only_read_has_unstored_ones(self):
        self.assert_unstored(testing.run(ha.step(lambda: self.session.get(Order, 1), name="load")), "lines")

    def test_row_can_be_printed_compared_and_dumped(self):
        order = stored(self.loaded(1))
        self.assertEqual(order.model_dump(), {"id": 1, "city": "Rome"})
        self.assertEqual(order, stored(order))
        self.assertIn("Rome", repr(order))

    def test_row_can_be_inserted_and_then_has_its_relationships(self):
        order = stored(self.session.get(Order, 1))
        self.session.exec(text('DELETE FROM "order" WHERE id = 1'))
        self.session.expunge_all()
        self.session.add(Line(id=3, order=order))
        self.assert_unstored(order, "lines")
        self.session.commit()
        self.assertEqual({line.id for line in order.lines}, {1, 3})

    def test_merge_keeps_the_related_rows(self):
        merged = self.session.merge(stored(self.loaded(1)))
        self.session.commit()
        self.assertEqual([line.id for line in merged.lines], [1])

    def test_assigned_one_can_be_read(self):
        order, line = stored(self.loaded(1)), stored(self.session.get(Line, 1))
        order.lines = [line]
        self.assertEqual((order.lines, line.order), ([line], order))

    def test_other_rows_and_queries_are_unaffected(self):
        stored(self.session.get(Order, 1))
        order = self.session.exec(select(Order).join(Order.lines).options(selectinload(Order.lines))).one()
        self.assertEqual([line.id for line in order.lines], [1])

    def test_mapped_dataclass_is_stored_without_a_warning(self):
        class Base(MappedAsDataclass, DeclarativeBase):
            pass

        class Item(Base):
            __tablename__ = "item"
            id: Mapped[int] = mapped_column(primary_key=True)

        def load() -> Item:
            return Item(1)

        with self.assertNoLogs("interlok_ha"):
            self.assertEqual(testing.run(ha.step(load)), Item(1))

    def test_result_of_release_0_4_0_is_read_as_before(self):
        self.assertEqual(recorded("0.4.0", "loaded").lines, [])


class RelationshipsThatWereEmpty(WithDatabase):
    def assert_warns_once(self, row: object, name: str, value: object) -> None:
        with mock.patch.object(_sqlalchemy_rows, "_warned", {}), self.assertLogs("interlok_ha") as logs:
            self.assertEqual([getattr(row, name), getattr(row, name)], [value, value])
        self.assertEqual(len(logs.output), 1)
        self.assertRegex(logs.output[0], rf"{type(row).__name__}\.{name} .*test_sqlalchemy.py.*pass ids between steps")

    def test_one_that_was_empty_warns_because_a_later_step_may_fill_it(self) -> None:
        loaded = self.session.get(Order, 2, options=[selectinload(Order.lines)])
        self.assert_warns_once(stored(loaded), "lines", [])
        self.assert_warns_once(stored(self.session.get(Line, 2)), "order", None)
        self.session.add(new := Order())
        self.assert_warns_once(stored(new), "lines", [])

    def test_one_of_a_merged_row_warns(self) -> None:
        self.session.merge(order := Order(id=1))  # the session gets a copy
        self.assert_warns_once(stored(order), "lines", [])

    def test_draft_and_assigned_one_are_read_in_silence(self) -> None:
        with mock.patch.object(_sqlalchemy_rows, "_warned", {}), self.assertNoLogs("interlok_ha"):
            self.assertEqual(stored(stored(Order())).lines, [])
            order = stored(self.session.get(Order, 1))
            self.assertEqual(len(self.session.merge(Order.model_validate(order)).lines), 1)
            order.lines = []
            self.assertEqual(order.lines, [])

    def test_appended_row_is_copied_and_merged(self) -> None:
        order = stored(self.session.get(Order, 2, options=[selectinload(Order.lines)]))
        order.lines.append(Line(id=3))
        self.session.merge(Order.model_validate(order))
        self.session.commit()
        self.assertEqual(self.session.get(Line, 3).order_id, 2)

    def test_results_of_earlier_releases_raise_or_warn(self) -> None:
        self.assert_warns_once(_values.load("it", {"id": 1, "city": "Rome"}, Order), "lines", [])
        self.assert_warns_once(recorded("0.4.0", "loaded"), "lines", [])
        self.assert_warns_once(recorded("0.5.0", "draft"), "lines", [])
        with self.assertNoLogs("interlok_ha"):
            self.assertEqual(recorded("0.6.0", "draft").lines, [])
        listed = recorded("0.5.0", "loaded")
        self.assertRaisesRegex(ValueError, "not stored", getattr, listed, "lines")
