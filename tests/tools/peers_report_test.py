#!/usr/bin/env python3
"""The comparison with etcd and Redis sums up its results correctly, and the pages show the results that are committed."""
import argparse
import contextlib
import dataclasses
import io
import pathlib
import sys
import tempfile
import unittest
import urllib.error
from unittest import mock

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'bench'))
import clusters  # noqa: E402
import peers_bench  # noqa: E402
import peers_loads  # noqa: E402
import peers_measure  # noqa: E402
import peers_report  # noqa: E402
from peers_loads import ETCD, OVER_GRPC, QUORATE, REDIS, RELEASED_OVER_GRPC  # noqa: E402
from peers_results import Record, Results, series_of  # noqa: E402

README = peers_report.ROOT / 'README.md'


def arguments(**changes) -> argparse.Namespace:
    return argparse.Namespace(**peers_bench.DEFAULTS | {'dir': '.', 'node': None, 'released_node': None, 'update': 0} | changes)


def results_of(*runs: Record, loads=peers_loads.PUBLISHED) -> Results:
    return Results(peers_bench.describe(arguments()) | {'loads': list(map(dataclasses.asdict, loads)), 'runs': list(runs)})


def rounds(load: str, system: str, *values: int, statistic: str = 'requests_per_second') -> list[Record]:
    name, data = load.split(':')
    return [{'load': name, 'data': data, 'system': system, 'round': number, statistic: value} for number, value in enumerate(values, 1)]


class SavedResultsTest(unittest.TestCase):
    """Only Redis runs: one round of each of its five loads."""

    def setUp(self) -> None:
        self.out = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'peers.json'
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def run_with(self, *outcomes, **changes) -> None:
        given = arguments(**{'systems': 'redis', 'rounds': 1} | changes)
        effects = [{'requests_per_second': one} if isinstance(one, int) else one for one in outcomes]
        with mock.patch.object(peers_bench.Comparison, 'measure', side_effect=effects):
            peers_bench.Comparison(given, self.out).run(peers_loads.select(given.loads))

    def rates(self) -> list[float | None]:
        saved = Results.read(self.out)
        return [saved.median(series_of(load, REDIS), 'requests_per_second') for load in saved.loads()]

    def test_an_update_completes_a_run_that_failed_and_was_interrupted(self) -> None:
        with self.assertRaisesRegex(SystemExit, '143'):
            self.run_with(1, AssertionError('no leader'), 3, SystemExit(143))
        self.assertEqual(self.rates(), [1, None, 3, None, None])
        self.assertEqual(Results.read(self.out).failures(), ['eventual-put:small, Redis: AssertionError: no leader'])
        self.run_with(2, 4, 5, update=1)
        self.assertEqual(self.rates(), [1, 2, 3, 4, 5])
        self.assertEqual(Results.read(self.out).failures(), [])

    def test_an_update_replaces_the_named_load(self) -> None:
        self.run_with(1, 2, 3, 4, 5)
        self.run_with(9, update=1, loads='eventual-put:small')
        self.assertEqual(self.rates(), [1, 9, 3, 4, 5])

    def test_an_update_with_other_settings_is_refused(self) -> None:
        self.run_with(1, 2, 3, 4, 5, seconds=1)
        with self.assertRaisesRegex(SystemExit, 'need --seconds 1'):
            self.run_with(update=1)


class CompactorTest(unittest.TestCase):
    def test_it_compacts_every_five_minutes_to_the_previous_revision(self) -> None:
        requested = []

        def fetch(place, path, body):
            if path.endswith('compaction'):
                requested.append(body['revision'])
                if len(requested) > 1:
                    raise urllib.error.HTTPError(place, 400, '', None, io.BytesIO(b'required revision has been compacted'))
            return f'{{"header": {{"revision": "{1000 + clock.return_value}"}}}}'

        with mock.patch('time.monotonic', return_value=0) as clock, mock.patch('clusters.fetch', fetch):
            compactor = clusters.Compactor('server')
            for seconds, compacts in ((0, False), (299, False), (300, True), (599, False), (600, False)):
                clock.return_value = seconds
                self.assertEqual(compactor.poll(), compacts, seconds)
        self.assertEqual(requested, [1000, 1300])


class PeersReportTest(unittest.TestCase):
    def test_the_pages_show_the_committed_results(self) -> None:
        published = Results.read(peers_report.PAGE.with_suffix('.json'))
        for path in peers_report.SECTIONS:
            page = path.read_text(encoding='utf-8')
            self.assertEqual(peers_report.fill(path, page, published), page)

    def test_a_page_without_markers_is_refused(self) -> None:
        with self.assertRaisesRegex(SystemExit, 'markers'):
            peers_report.fill(README, '# Title\n', results_of())

    def test_a_speedup_agrees_with_the_median_rates(self) -> None:
        results = results_of(*rounds('grpc-put:4KiB', OVER_GRPC, 70, 140, 100), *rounds('grpc-put:4KiB', ETCD, 10, 20, 50))
        self.assertIn('| Puts of 4 KiB | requests/s | 100 | 20 | 5 (2 to 7) |', peers_report.against_etcd(results))
        self.assertIn('| Puts of 4 KiB | etcd | 5.0 | – |', peers_report.summary(results))

    def test_a_higher_latency_is_a_speedup_below_one(self) -> None:
        results = results_of(*rounds('resumed-watch:4KiB', OVER_GRPC, 8, statistic='p50_ms'),
                             *rounds('resumed-watch:4KiB', ETCD, 2, statistic='p50_ms'))
        self.assertIn('| Resumed watch | p50 ms | 8 | 2 | 0.25 |', peers_report.against_etcd(results))

    def test_a_release_gets_a_column_only_if_it_has_run(self) -> None:
        results = results_of(*rounds('grpc-get:small', OVER_GRPC, 30), *rounds('grpc-get:small', RELEASED_OVER_GRPC, 20))
        self.assertEqual(peers_report.against_etcd(results).count('Speedup'), 1)
        results.record['versions'][RELEASED_OVER_GRPC] = 'Quorate 0.1.0'
        self.assertIn('| Linearizable gets | requests/s | 30 | – | – | 1.50 |', peers_report.against_etcd(results))

    def test_the_ceiling_is_the_inverse_of_the_loop_time(self) -> None:
        results = results_of(*rounds('grpc-get-256:small', OVER_GRPC, 20, statistic='loop_cpu_us'),
                             *rounds('grpc-get-256:threaded', OVER_GRPC, 8, statistic='loop_cpu_us'))
        self.assertTrue(peers_report.ceiling(results).endswith('---|\n| 256 | 50,000 | 125,000 |'))

    def test_a_suite_is_compared_with_its_baseline(self) -> None:
        results = results_of(*rounds('incr at the leader:small', QUORATE, 400), *rounds('script at the leader:small', QUORATE, 100),
                             loads=peers_loads.SUITES['scripts'][0])
        results.record['versions'][QUORATE] = 'Quorate 1.0.0'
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
        self.assertIn('| Failed rounds | `get:large` on etcd |', peers_report.setup(results))

    def test_loads_are_selected_by_name_and_set(self) -> None:
        selected = [(load.name, load.data) for group in peers_loads.select('get,put:large') for load in group]
        self.assertEqual(selected, [('get', 'small'), ('get', 'large'), ('put', 'large')])
        with self.assertRaisesRegex(SystemExit, 'no load ycsb-c'):
            peers_loads.select('get,ycsb-c')


if __name__ == '__main__':
    unittest.main()
