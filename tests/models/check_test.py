#!/usr/bin/env python3
"""check.py must not take a failed or truncated search, or an outdated model, for a pass."""
import unittest
from unittest import mock

import check

BOUNDS = dict(NODES=3, TERMS=2, ENTRIES=1, UNSYNCED=0, OLD=255, NEW=255, CHANGE=1, JOINT=0)


def verdict(**defines):
    search = check.Search('discard', 'bug', BOUNDS | defines, '')
    return check.judge(search, check.run_search(search))


class CheckTest(unittest.TestCase):
    def test_a_violation_fails(self):
        self.assertEqual(verdict(BUG='KEEPS_LEADING'), 'assertion violated entries_unique')

    def test_a_missing_violation_fails(self):
        self.assertIn('found none', verdict(ONLY='entries_unique'))

    def test_a_truncated_search_fails(self):
        for limit in ('MAX_DEPTH', 'MAX_MEMORY_MB'):
            with self.subTest(limit), mock.patch.object(check, limit, 20):
                self.assertIn('incomplete', verdict())

    def test_a_missing_function_and_an_unlisted_bug_fail(self):
        with mock.patch.object(check, 'ENGINE', check.ENGINE / 'raft'):
            problems = '\n'.join(check.check_names('discard', []))
        self.assertIn('LogRepair::IsUncommitted', problems)
        self.assertNotIn('Raft::DiscardUncommitted', problems)
        self.assertIn('KEEPS_LEADING', problems)

    def test_an_unreached_goal_fails(self):
        with mock.patch.object(check, 'read_searches', list):
            self.assertIn('discard: no search reaches the goal discards_without_majority', check.check(['discard'], ['gate'], 1))


if __name__ == '__main__':
    unittest.main()
