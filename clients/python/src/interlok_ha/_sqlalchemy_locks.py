"""Finds out from the driver and from PostgreSQL whether a connection of SQLAlchemy has uncommitted writes."""

import contextlib
from typing import Any

type Locks = set[tuple[Any, ...]]

# nextval() and the reading of a large object take such locks too, on a sequence and on a catalog.
_WRITE_LOCKS = """
SELECT virtualtransaction, relation, mode FROM pg_catalog.pg_locks JOIN pg_catalog.pg_class c ON c.oid = relation
WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
AND relkind IN ('r', 'p', 'f', 'm') AND relpersistence <> 't' AND relnamespace <> 'pg_catalog'::regnamespace"""


def write_locks(connection: Any) -> Locks | None:
    """Return the locks for writing that a connection holds on tables, or None if they cannot be found out."""
    if connection.invalidated:  # it would reconnect
        return None

    with contextlib.suppress(Exception):  # The connection may be closed, or its transaction may have failed.
        driver = connection.connection.driver_connection
        match connection.dialect.name, connection.dialect.driver:
            case "postgresql", "psycopg" | "psycopg2":
                return _query(connection) if driver.info.transaction_status else set()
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
            cursor.execute(_WRITE_LOCKS)
            return set(map(tuple, cursor.fetchall()))
        except BaseException:  # also a query that is cancelled aborts the transaction
            cursor.execute("ROLLBACK TO interlok_ha")
            raise
        finally:
            cursor.execute("RELEASE interlok_ha")
