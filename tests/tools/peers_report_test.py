#!/usr/bin/env python3
"""The comparison with etcd and Redis sums up its results correctly, and its page shows the results that are committed."""
import argparse
import contextlib
import dataclasses
import io
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'bench'))
import peers_bench  # noqa: E402
import peers_loads  # noqa: E402
import peers_measure  # noqa: E402
import peers_report  # noqa: E402
from peers_results import Record, Results  # noqa: E402

PUBLISHED = Results.read(peers_report.PAGE.with_suffix('.json'))


def results_of(*runs: Record) -> Results:
    return Results({**PUBLISHED.record, 'runs': list(runs)})


def puts(system: str, *rates: int) -> list[Record]:
    return [{'load': 'put', 'data': 'small', 'system': system, 'round': number, 'requests_per_second': rate}
            for number, rate in enumerate(rates, 1)]


def ratio_cells(results: Results, title: str) -> list[str]:
    row = next(line for line in peers_report.ratio_table(results).splitlines() if title in line)
    return row.strip('| ').split(' | ')[1:]


class PeersReportTest(unittest.TestCase):
    def test_the_page_shows_the_committed_results(self) -> None:
        page = peers_report.PAGE.read_text(encoding='utf-8')
        self.assertEqual(peers_report.fill(page, PUBLISHED), page)

    def test_a_page_without_markers_is_refused(self) -> None:
        with self.assertRaisesRegex(SystemExit, 'markers'):
            peers_report.fill('# Title\n', PUBLISHED)

    def test_a_ratio_agrees_with_the_median_rates(self) -> None:
        title = 'Strong puts, 256 clients, small set'
        results = results_of(*puts('Quorate', 70, 140, 100), *puts('etcd', 10, 20, 50))
        self.assertEqual(ratio_cells(results, title), ['5', '2 to 7'])
        self.assertEqual(ratio_cells(results_of(*puts('Quorate', 70)), title), ['–', '–'])

    def test_the_same_client_has_its_ratio_beside_its_rates(self) -> None:
        results = results_of(*puts('Quorate over gRPC', 30, 90, 60), *puts('etcd', 10, 20, 40))
        self.assertIn('| Strong put | small | Requests/s | 60 | 20 | 3 | 1.50 to 4.50 |', peers_report.same_client(results))

    def test_a_broken_cluster_is_tried_again_and_loses_no_result(self) -> None:
        outcomes = [TimeoutError('slow'), {'requests_per_second': 7}, SystemExit('exit 1'), AssertionError('no leader'), SystemExit(143)]
        with tempfile.TemporaryDirectory() as directory, contextlib.redirect_stderr(io.StringIO()):
            given = argparse.Namespace(**peers_bench.DEFAULTS | {'systems': 'etcd'}, dir=directory, node=None, released_node=None)
            out = pathlib.Path(directory) / 'peers.json'
            with mock.patch.object(peers_bench.Comparison, 'measure', side_effect=outcomes), self.assertRaisesRegex(SystemExit, '143'):
                peers_bench.Comparison(given, out).run(peers_loads.select('put:small'))
            saved = Results.read(out)
        self.assertEqual(saved.rounds(('put', 'small', 'etcd'), 'requests_per_second'), {1: 7})
        self.assertEqual(saved.failures(), ['put:small, etcd: the cluster failed: no leader'])

    def test_a_suite_is_compared_with_its_baseline(self) -> None:
        loads = peers_loads.SUITES['scripts'][0]
        results = results_of(*({**puts('Quorate', rate)[0], 'load': load.name} for load, rate in zip(loads, (400, 100))))
        results.record['loads'] = list(map(dataclasses.asdict, loads))
        self.assertRegex(peers_report.suite_table(results), r'script at the leader \| Quorate \| 100 \(0.25\) .* 0.33, MISSED')

    def test_errors_and_misses_fail_a_load(self) -> None:
        good = {'a_second': 5, 'errors': 0, 'warm_up_errors': 0, 'first_error': None, 'misses': 0}
        self.assertIsNone(peers_measure.failure_of(good))
        for change in ({'errors': 1}, {'warm_up_errors': 1}, {'misses': 1}, {'a_second': 0}, {'error': 'exit 1'}):
            self.assertTrue(peers_measure.failure_of({**good, **change}), change)

    def test_a_failed_load_fails_the_report(self) -> None:
        results = results_of({'load': 'get', 'data': 'large', 'system': 'etcd', 'round': 1, 'failure': 'timed out'})
        with contextlib.redirect_stdout(io.StringIO()), self.assertRaisesRegex(SystemExit, 'get:large, etcd: timed out'):
            peers_report.report(results, publish=False)

    def test_loads_are_selected_by_name_and_set(self) -> None:
        selected = [(load.name, load.data) for group in peers_loads.select('get,put:large') for load in group]
        self.assertEqual(selected, [('get', 'small'), ('get', 'large'), ('put', 'large')])
        with self.assertRaisesRegex(SystemExit, 'no load ycsb-c'):
            peers_loads.select('get,ycsb-c')


if __name__ == '__main__':
    unittest.main()
