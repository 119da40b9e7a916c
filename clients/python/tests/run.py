"""Runs the tests for check.sh. That script installs all that they need, so a test must not be skipped."""

import os
import sys
import unittest

if __name__ == "__main__":
    result = unittest.main(None, argv=["unittest", "discover", "-q", os.path.dirname(__file__)], exit=False).result
    for test, reason in result.skipped:
        print(f"{test.id()} was skipped, which this step does not permit: {reason}")
    sys.exit(0 if result.wasSuccessful() and result.testsRun and not result.skipped else 1)
