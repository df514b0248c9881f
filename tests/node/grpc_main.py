"""The entry point of tests that use the grpcio library."""
import os
import sys
import unittest


def main():
    """Runs the tests and exits without finalizing the interpreter, during which grpcio's daemon threads can crash it."""
    result = unittest.main(exit=False).result
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0 if result.wasSuccessful() else 1)
