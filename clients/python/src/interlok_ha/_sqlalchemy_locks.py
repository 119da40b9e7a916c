"""Finds out from the driver and from PostgreSQL whether a connection of SQLAlchemy has uncommitted writes."""

import contextlib
import re
import weakref
from typing import Any

type Locks = set[tuple[Any, ...]]

# nextval() and the reading of a large object take such locks too, on a sequence and on a catalog.
_WRITE_LOCKS = """
SELECT virtualtransaction, relation, mode FROM pg_catalog.pg_locks JOIN pg_catalog.pg_class c ON c.oid = relation
WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
AND relkind IN ('r', 'p', 'f', 'm') AND relpersistence <> 't' AND relnamespace <> 'pg_catalog'::regnamespace"""

_SETTING = re.compile(r"\s*(?:SET|RESET|SHOW)\b", re.IGNORECASE)
_IDLE, _ACTIVE = 0, 1  # libpq's status of a connection without a transaction, and of one that is running a statement

# For each transaction that has had a statement, whether all its statements through SQLAlchemy were settings.
_has_only_settings = weakref.WeakKeyDictionary[Any, bool]()


def note_statement(connection: Any, statement: str) -> None:
    """Note a statement that a connection is about to send."""
    transaction = connection.get_transaction()
    if transaction is not None and _has_only_settings.get(transaction, True):
        _has_only_settings[transaction] = bool(_SETTING.match(statement))


def write_locks(connection: Any) -> Locks | None:
    """Return the locks for writing that a connection holds on tables, or None if they cannot be found out."""
    if connection.invalidated:  # it would reconnect
        return None

    with contextlib.suppress(Exception):  # The connection may be closed, or its transaction may have failed.
        driver = connection.connection.driver_connection
        match connection.dialect.name, connection.dialect.driver:
            case "postgresql", "psycopg" | "psycopg2" if driver.info.transaction_status != _ACTIVE:
                return set() if driver.info.transaction_status == _IDLE else _query(connection)
            case "postgresql", "asyncpg":
                return _query_asyncpg(connection, driver) if driver.is_in_transaction() else set()
            case "sqlite", _ if not driver.in_transaction:
                return set()
    return None


def _query_asyncpg(connection: Any, driver: Any) -> Locks:
    """Invalidate a connection that the query finds lost. Otherwise SQLAlchemy would skip its commit in silence."""
    try:
        return _query(connection)
    finally:
        if driver.is_closed():
            connection.invalidate()


def _query(connection: Any) -> Locks:
    """Read the locks in a savepoint, because an error such as a missing privilege would abort the transaction."""
    with contextlib.closing(connection.connection.cursor()) as cursor:
        cursor.execute("SAVEPOINT interlok_ha")
        try:
            transaction = connection.get_transaction()
            if transaction is not None and _has_only_settings.get(transaction) and _is_before_first_query(cursor):
                return set()  # A query would take the snapshot, after which the program's SET TRANSACTION fails.
            cursor.execute(_WRITE_LOCKS)
            return set(map(tuple, cursor.fetchall()))
        except BaseException:  # also a query that is cancelled aborts the transaction
            cursor.execute("ROLLBACK TO interlok_ha")
            raise
        finally:
            cursor.execute("RELEASE interlok_ha")


def _is_before_first_query(cursor: Any) -> bool:
    """Ask PostgreSQL, without taking a snapshot, because SQLAlchemy does not see what is sent through the driver.

    PostgreSQL refuses the statement for an earlier query, and otherwise for the savepoint. Only the text tells the two
    apart. So in another language the answer is False, and no write is missed.
    """
    try:
        cursor.execute("SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED /* interlok-ha expects this to fail */")
    except Exception as refusal:
        cursor.execute("ROLLBACK TO interlok_ha")
        return "must not be called in a subtransaction" in str(refusal)
    return False
