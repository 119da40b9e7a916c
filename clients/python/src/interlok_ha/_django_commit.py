"""Warns when a run is started or signalled before the caller's transaction commits, as under ATOMIC_REQUESTS.

The call is not deferred, because it promises that the run or the signal is stored when it returns.
"""

import functools
import traceback

from . import _django_db
from ._errors import log


def warn_if_pending(workflow: str, call: str) -> None:
    """Log a warning if this thread is inside atomic(), unless it is in a TestCase or in a callback after a commit."""
    for connection in _django_db.open_connections():
        blocks = getattr(connection, "atomic_blocks", ())
        if blocks and not getattr(blocks[0], "_from_testcase", False) and not _follows_commit():
            _warn(workflow, call, connection.alias)


def _follows_commit() -> bool:
    """Return whether on_commit has deferred the caller. The transaction of another database may still be open then."""
    return any(frame.f_code.co_name == "run_and_clear_commit_hooks" for frame, _ in traceback.walk_stack(None))


@functools.lru_cache(maxsize=1024)
def _warn(workflow: str, call: str, database: str) -> None:
    log.warning(
        "%s() of the workflow %s is called within a transaction, from atomic() or ATOMIC_REQUESTS. The run can miss "
        "the rows of that transaction, and a rollback does not undo the call; make the call outside the transaction, "
        'or through transaction.on_commit(lambda: ..., using="%s")',
        call,
        workflow,
        database,
    )
