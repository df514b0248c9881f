#!/usr/bin/env python3
"""What the traces of real runs give to reports: contents of entries, decoded results, leases and the heal phase's cuts.

usage: cli_trace_test.py QUORATE_SIM
"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
BOUNDS = {'latency': '5ms', 'disk': '5ms', 'leader': '2s', 'operation': '4s', 'round': '25ms', 'calm': '2s'}


def execute(at: str, txn: dict[str, object]) -> dict[str, object]:
    return {'at': at, 'client': 0, 'node': 1, 'do': 'execute', 'txn': txn, 'mode': 'strong'}


class TraceTest(unittest.TestCase):
    def trace(self, script: dict[str, object], mode: str = 'strong') -> str:
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'scenario.json'
        path.write_text(json.dumps({
            'format': 1, 'resolved': 1, 'about': 'A short script.', 'time': {'horizon': '5s'},
            'cluster': {'nodes': 3, 'namespaces': [{'name': 'carts', 'mode': mode}],
                        'options': {'heartbeat': '50ms', 'election_timeout': ['150ms', '300ms']}},
            'workload': {'clients': 1}, 'script': {'seed': '0123456789abcdef', 'bounds': BOUNDS} | script}))
        done = subprocess.run([PROGRAM, 'replay', path, '--trace'], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_entries_show_their_operations_in_both_modes(self) -> None:
        request = {'client': 0, 'node': 1, 'namespace': 'carts'}
        operations = [request | {'at': '1s', 'do': 'create_namespace'},
                      request | {'at': '3s', 'do': 'execute', 'txn': {'then': [{'op': 'put', 'key': 'k', 'value': 'v'}]}}]
        strong = self.trace({'operations': operations})
        self.assertRegex(strong, r"with sys entry \d+: create 'carts'")
        self.assertRegex(strong, r'with g1 entry \d+: txn \(put key="k" value="v"\)')
        self.assertRegex(self.trace({'operations': operations}, 'eventual'), r'with g1 entry 1\.\d+:1: put "k" "v"')

    def test_a_script_may_send_encoded_transactions(self) -> None:
        request = {'client': 0, 'node': 1}
        puts, get = '0000' + '0606016a017500' + '0606016b017600', '0000' + '0402016b01'  # j = u and k = v; k
        trace = self.trace({'operations': [request | {'at': '2s', 'do': 'transactions', 'batch': puts},
                                           request | {'at': '3s', 'do': 'read_transactions', 'batch': get}]})
        self.assertIn('put key="j" value="u"', trace)
        self.assertRegex(trace, r'c0 takes done ok .* value="v"')

    def test_history_results_are_decoded_and_leases_are_traced(self) -> None:
        steps = [{'op': 'configure'}, {'op': 'grant', 'lease': 7, 'ttl_ms': 500}, {'op': 'renew', 'lease': 7},
                 {'op': 'renew', 'lease': 8}, {'op': 'write', 'key': 'k', 'value': 'v'}, {'op': 'read', 'key': 'k'}]
        trace = self.trace({'operations': [execute(f'{2000 + 100 * i}ms', {'history': [step]}) for i, step in enumerate(steps)]})
        self.assertRegex(trace, r'takes done .* number=7 ttl_ms=500\]')
        self.assertRegex(trace, r'takes done .*\(lease_not_found\)')
        self.assertRegex(trace, r'takes done .* key="k" value="v" created=')
        self.assertRegex(trace, r'(?s)lease 7 of g0 is granted for 500 ms.*lease 7 of g0 is renewed.*lease 7 of g0 ends')

    def test_a_script_traces_the_nodes_outside_its_core(self) -> None:
        self.assertIn('n3 stays outside: dead', self.trace({'heal': {'cores': [[1, 2]]}}))
        trace = self.trace({'heal': {'cores': [[1, 2]], 'outside': [{'node': 3, 'cut': ['n1>n3', 'n2>n3']}]}})
        self.assertRegex(trace, r'n3 stays outside: partitioned\n\S+ \S+ cut n1>n3 n2>n3\n')


if __name__ == '__main__':
    unittest.main()
