"""Runs the tests for check.sh. That script installs all that they need, so a test must not be skipped for a tool."""

import os
import sys
import unittest

# No package changes the version of Python.
PERMITTED = {"task groups need Python 3.11", "asyncio.timeout needs Python 3.11"}

if __name__ == "__main__":
    result = unittest.main(None, argv=["unittest", "discover", "-q", os.path.dirname(__file__)], exit=False).result
    skipped = [(test, reason) for test, reason in result.skipped if reason not in PERMITTED]
    for test, reason in skipped:
        print(f"{test.id()} was skipped for a reason that this step does not permit: {reason}")
    sys.exit(0 if result.wasSuccessful() and result.testsRun and not skipped else 1)
