"""Refuses to start or signal a run before the caller's transaction commits, as under ATOMIC_REQUESTS.

The call is not deferred, because it promises that the run or the signal is stored when it returns.
"""

import traceback

from . import _django_db


def refuse_if_pending(workflow: str, call: str) -> None:
    """Raise if this thread is inside atomic(), unless it is in a TestCase or in a callback after a commit.

    The exception is no Error of this package, because a view takes those for an outage, and asks its client to repeat.
    """
    for connection in _django_db.open_connections():
        blocks = getattr(connection, "atomic_blocks", ())
        if blocks and not getattr(blocks[0], "_from_testcase", False) and not _follows_commit():
            raise RuntimeError(
                f"{call}() of the workflow {workflow} is called within a transaction, from atomic() or "
                "ATOMIC_REQUESTS. The run could miss the rows of that transaction, and a rollback would not undo the "
                "call; make the call outside the transaction, or through "
                f'transaction.on_commit(lambda: ..., using="{connection.alias}")'
            )


def _follows_commit() -> bool:
    """Return whether on_commit has deferred the caller. The transaction of another database may still be open then."""
    return any(frame.f_code.co_name == "run_and_clear_commit_hooks" for frame, _ in traceback.walk_stack(None))
