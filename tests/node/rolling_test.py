#!/usr/bin/env python3
"""A rolling restart under load: node after node is told to end, and started again, while clients write. A request may find its
connection closed, or be refused as not applied; sent again it succeeds. Nothing that was acknowledged is missing afterwards.

usage: rolling_test.py QUORATE
"""
import os
import pathlib
import signal
import sys
import unittest

import common

QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 17861
CLIENTS = 9
NOT_APPLIED = {'-CLUSTERDOWN', '-TRYAGAIN', '-STOPPED', '-LOADING', '-BUSY'}


def has_ended(process):
    try:
        return not pathlib.Path(f'/proc/{process}/cmdline').read_bytes()
    except (FileNotFoundError, ProcessLookupError):
        return True


class RollingTest(unittest.TestCase):
    def setUp(self):
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)
        self.quorate('dev', 'up', '--port', PORT)
        self.addCleanup(self.quorate, 'dev', 'down', '--wipe')

    def test_no_request_fails_that_is_sent_again(self):
        places = [f'127.0.0.1:{PORT + i}' for i in range(3)]
        writers = [common.Writer(f'client:{number}', places[number % 3:] + places[:number % 3]) for number in range(CLIENTS)]
        for writer in writers:
            writer.start()
        try:
            for node in (1, 2, 3):
                process = self.quorate.process_of(node)
                os.kill(process, signal.SIGTERM)
                common.wait_until(lambda: has_ended(process), f'node {node} has ended')
                self.quorate('dev', 'restart', node)
                common.wait_for_progress(writers)
        finally:
            common.end(writers)
        rows = self.quorate.rows(places[0], 'default')
        for writer in writers:
            self.assertLessEqual(set(writer.refusals), NOT_APPLIED)
            self.assertLessEqual(writer.written().items(), rows.items())


if __name__ == '__main__':
    unittest.main()
