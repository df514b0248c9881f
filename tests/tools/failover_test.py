#!/usr/bin/env python3
"""A flapping link deposes no leader, and a leader whose connections all close is replaced before any election timeout.

usage: failover_test.py QUORATE_SIM
"""
import pathlib
import re
import subprocess
import sys
import unittest

SCENARIO = pathlib.Path(__file__).resolve().parents[2] / 'scenarios' / 'smoke' / 'closed_connections.json'
# Seconds of simulated time, as in the scenario.
FLAPS_FROM, ALL_CLOSE_AT, LEAST_ELECTION_TIMEOUT = 1.1, 2.0, 0.3
SIM = sys.argv.pop(1)


def elections(seed):
    """For each term of the default namespace, when its leader was elected and which node that was."""
    trace = subprocess.run([SIM, 'replay', SCENARIO, '--seed', str(seed), '--trace'],
                           capture_output=True, text=True, check=True).stdout
    terms = {}
    for at, node, term in re.findall(r'^\d+ ([\d.]+) n(\d) +g0 leader term (\d+)', trace, re.M):
        terms.setdefault(term, (float(at), int(node)))
    return list(terms.values())


class Failover(unittest.TestCase):
    def test_only_the_loss_of_most_links_elects_another_leader(self):
        pauses = []
        for seed in range(1, 31):
            elected = elections(seed)
            if [node for at, node in elected if at < FLAPS_FROM][-1:] != [1]:
                continue  # the transfer to node 1 found no leader
            self.assertEqual([at for at, _ in elected if FLAPS_FROM <= at < ALL_CLOSE_AT], [], seed)
            pauses += [at - ALL_CLOSE_AT for at, _ in elected if at >= ALL_CLOSE_AT][:1]
        self.assertGreaterEqual(len(pauses), 20)
        self.assertLess(sorted(pauses)[len(pauses) // 2], LEAST_ELECTION_TIMEOUT / 4)


if __name__ == '__main__':
    unittest.main()
