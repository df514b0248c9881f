#!/usr/bin/env python3
"""The simulator's pages in Chromium: a failure, a run of 100,000 events, and a history with markup in its keys and values.

Leaves its screenshots, report-page-*.png, in build/screenshots/.

usage: report_page_test.py QUORATE_SIM
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from browser import Browser

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
MARKUP = '</script><img src=x onerror=alert(1)>&amp;'
BOUNDS = {'latency': '5ms', 'disk': '5ms', 'leader': '2s', 'operation': '4s', 'round': '25ms', 'calm': '2s'}


class ReportPageTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.browser = self.enterContext(Browser())
        self.browser.call('Runtime.enable')
        self.browser.resize(1400, 900)

    def tearDown(self) -> None:
        self.assertEqual(self.browser.seen('Runtime.exceptionThrown') + self.browser.seen('Log.entryAdded'), [])
        requests = [event['request']['url'] for event in self.browser.seen('Network.requestWillBeSent')]
        self.assertEqual([url for url in requests if not url.startswith('data:')], [(self.directory / 'page.html').as_uri()])

    def simulate(self, command: str, code: int = 0) -> str:
        done = subprocess.run([PROGRAM, *command.split()], cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def open_page(self, name: str) -> None:
        self.browser.open((self.directory / 'page.html').as_uri())
        self.browser.save_screenshot(f'report-page-{name}.png')

    def texts(self, selector: str) -> list[str]:
        return self.browser.evaluate(f'[...document.querySelectorAll("{selector}")].map(e => e.innerText)')

    def enter(self, control: str, value: str) -> None:
        self.browser.evaluate(f'$("{control}").value = {json.dumps(value)};'
                              f'for (const type of ["input", "change"]) $("{control}").dispatchEvent(new Event(type))')

    def visible_span(self) -> float:
        return float(self.browser.evaluate('draw(), $("picture").dataset.span'))

    def test_a_failure_shows_its_slice_and_the_state_at_the_cursor(self) -> None:
        self.simulate('init --example lying_disk')
        self.simulate('report lying_disk.json --seed 1 --html page.html', code=1)
        self.open_page('failure')
        self.assertRegex(self.texts('h1')[0], '^I-33 failed')
        self.assertRegex(self.texts('#steps .violation')[0], r'n1\t.*dies')
        self.assertRegex(self.texts('#states tr')[0], '^n1\tdown')
        self.browser.call('Input.dispatchKeyEvent', type='keyDown', key='ArrowLeft')
        self.assertEqual(self.texts('#steps .current'), self.texts('#steps tr')[-2:-1])
        self.assertEqual(sorted(self.texts('#states td:nth-child(2)')), ['follower', 'follower', 'leader'])
        self.assertIn('lying_sync n1, for 1s', self.texts('#active li'))

    def test_the_chart_of_why_moves_the_cursor(self) -> None:
        self.simulate('why --example lying_disk --branches 20 --html page.html', code=1)
        self.open_page('why')
        self.assertRegex(self.texts('#likelihood-summary')[0], 'likely.*(crash|lying_sync)')
        self.browser.evaluate('document.querySelector("#likelihood circle").dispatchEvent(new Event("click"))')
        self.assertRegex(self.texts('#cursor')[0], r'at 0\.000000 s')

    def test_the_chart_of_requests_shows_an_outage(self) -> None:
        (self.directory / 'outage.json').write_text(json.dumps({
            'format': 1, 'about': 'An outage.', 'time': {'horizon': '6s'}, 'workload': {'rate': '50/s', 'ops': {'put': 1}},
            'schedule': [{'at': '2s', 'do': 'partition', 'groups': [[1], [2], [3]], 'for': '2s'}]}))
        self.simulate('report outage.json --seed 1 --html page.html')
        self.open_page('requests')
        titles = self.browser.evaluate('[...document.querySelectorAll("#requests title")].map(e => e.textContent)')
        self.assertRegex('\n'.join(titles), 'partition')
        rates = {float(at): float(rate) for at, rate in re.findall(r'([\d.]+) s: ([\d.]+)/s ok', '\n'.join(titles))}
        self.assertEqual({rate for at, rate in rates.items() if 2.1 < at < 3.5}, {0})
        self.assertGreater(max(rate for at, rate in rates.items() if 1 < at < 2), 25)

    def test_nodes_have_their_zones_and_a_partition_is_drawn_where_it_cuts_off(self) -> None:
        zones = [{'name': 'east', 'nodes': [1, 2], 'latency': {'west': '1ms'}}, {'name': 'west', 'nodes': [3, 4, 5]}]
        cuts = [{'do': 'isolate', 'zone': 'east'}, {'do': 'partition', 'groups': [[1, 2, 3, 5], [4]]},
                {'do': 'partition', 'groups': [[1, 2], [3, 4], [5]]}, {'do': 'cut', 'links': ['n2>n5']}]
        (self.directory / 'zones.json').write_text(json.dumps({
            'format': 1, 'about': 'Zones.', 'time': {'horizon': '4s'}, 'cluster': {'nodes': 5}, 'zones': zones,
            'schedule': [cut | {'at': f'{1500 + 500 * i}ms', 'for': '300ms'} for i, cut in enumerate(cuts)]}))
        self.simulate('resolve zones.json --seed 1 --to resolved.json')
        self.simulate('report resolved.json --html page.html')
        self.open_page('zones')
        self.assertEqual(self.texts('#states td:first-child'), ['n1 (east)', 'n2 (east)', 'n3 (west)', 'n4 (west)', 'n5 (west)'])
        drawn = self.browser.evaluate('faults.map((fault) => [1, 2, 3, 4, 5].filter((node) => fault.nodes >> node & 1))')
        self.assertEqual(drawn[:4], [[1, 2], [4], [1, 2, 3, 4, 5], [2, 5]])

    def test_a_long_run_can_be_zoomed_and_filtered(self) -> None:
        self.simulate('init')
        scenario = json.loads((self.directory / 'starter.json').read_text())
        (self.directory / 'long.json').write_text(json.dumps(scenario | {'time': {'horizon': '90s'}}))
        events = re.search(r'^events +([\d ]+)$', self.simulate('report long.json --seed 1 --html page.html'), re.MULTILINE)
        self.assertGreater(int(events[1].replace(' ', '')), 100_000)
        self.open_page('long')
        self.assertLess(self.browser.evaluate('document.querySelectorAll("*").length'), 2_000)
        self.assertLess(self.browser.evaluate('shapes.length'), 20_000)
        whole = self.visible_span()
        for _ in range(6):
            self.browser.call('Input.dispatchMouseEvent', type='mouseWheel', x=700, y=200, deltaX=0, deltaY=-100)
            self.browser.evaluate('$("zoom-in").click()')
        self.assertLess(self.visible_span(), whole / 60)
        self.browser.save_screenshot('report-page-zoomed.png')
        self.enter('filter', 'becomes leader')
        listed = self.texts('#steps tr')
        self.assertGreater(len(listed), 3)
        self.assertEqual([row for row in listed if 'becomes leader' not in row], [])
        self.enter('group', 'carts')
        self.assertRegex(self.texts('#cursor')[0], '^carts after event')

    def test_watch_streams_and_leases_have_lanes_in_their_namespace(self) -> None:
        steps = [{'op': 'configure'}, {'op': 'grant', 'lease': 7, 'ttl_ms': 900}, {'op': 'write', 'key': 'k', 'value': MARKUP, 'lease': 7}]
        operations = [{'do': 'execute', 'txn': {'history': [step]}, 'mode': 'strong'} for step in steps]
        operations.insert(1, {'do': 'add_watch', 'watch': {'key': 'k'}})
        operations.insert(0, {'do': 'create_namespace'})
        (self.directory / 'lease.json').write_text(json.dumps({
            'format': 1, 'resolved': 1, 'about': 'A watched key expires with its lease.', 'time': {'horizon': '5s'},
            'cluster': {'nodes': 1, 'namespaces': [{'name': 'carts'}],
                        'options': {'heartbeat': '50ms', 'election_timeout': ['150ms', '300ms']}},
            'workload': {'clients': 1},
            'script': {'seed': '0123456789abcdef', 'bounds': BOUNDS,
                       'operations': [{'at': f'{1000 + 500 * i}ms', 'client': 0, 'node': 1, 'namespace': 'carts'} | operation
                                      for i, operation in enumerate(operations)]}}))
        self.simulate('report lease.json --html page.html')
        self.open_page('lanes')
        titles = self.browser.evaluate('laneRows.flatMap((row) => row.lanes).map((lane) => lane.title)')
        self.assertEqual(titles, ['c10000 at n1'])  # the final probe of the default namespace
        self.enter('group', 'carts')
        tips = '\n'.join(self.browser.evaluate('draw(), shapes.map((shape) => shape.text)'))
        for tip in ('lease 7 is granted for 900 ms', 'lease 7: ends', r'c0 at n1: takes changes .* delete "k"',
                    r'lease 7: entry \d+: .*value="</script><img'):
            self.assertRegex(tips, tip)
        self.assertEqual(self.texts('img'), [])

    def test_programs_come_first_with_their_keys_and_output_and_raft_is_folded(self) -> None:
        (self.directory / 'quiet.json').write_text(json.dumps({'format': 1, 'about': 'No faults.'}))
        (self.directory / 'client').write_text(f"""#!/bin/sh
            for attempt in 1 2 3 4; do echo "SET lock '{MARKUP}' NX PX 5000"; done | redis-cli -u $QUORATE_URL
            echo '{MARKUP}'; exit 1""")
        (self.directory / 'client').chmod(0o755)
        self.simulate('test quiet.json --client ./client --clients 1 --seeds 1 --first-seed 1 --program-timeout 60', code=1)
        (self.directory / 'quorate-sim-failures/safety-CLIENT/report.html').rename(self.directory / 'page.html')
        self.open_page('programs')
        self.assertEqual(self.texts('img'), [])
        self.assertIn(MARKUP, self.texts('#outputs pre')[0])
        self.assertRegex(self.texts('#keys tr')[0], r'c0\t"</script>.*\texpires at')
        self.assertTrue(self.browser.evaluate('laneTop(1) > AXIS + 2 * ROW'))
        self.assertEqual(self.browser.evaluate('rows[0].label'), 'client 0 (c0)')
        self.enter('list', 'all')
        listed = self.texts('#steps tr')
        self.assertEqual(len(listed), 3, listed)
        self.assertIn('ok nil (3 times', listed[1])
        self.browser.evaluate('$("show-frames").click()')
        self.assertTrue(any('becomes leader' in row for row in self.texts('#steps tr')))

    def test_a_history_shows_its_counterexample_as_text(self) -> None:
        text = f'"{MARKUP}"'
        events = [('invoke', 'put', text), ('ok', 'put', text), ('invoke', 'get', 'nil'), ('ok', 'get', text),
                  ('invoke', 'get', 'nil'), ('ok', 'get', '""')]
        (self.directory / 'history.txt').write_text(''.join(
            f'{{:process {place // 2}, :type :{kind}, :f :{verb}, :key {text}, :value {value}}}\n'
            for place, (kind, verb, value) in enumerate(events)))
        self.simulate('check history.txt --html page.html', code=1)
        self.open_page('history')
        self.assertEqual(self.texts('img'), [])
        self.assertIn(MARKUP, self.texts('#finding')[0])
        write, read = self.texts('#steps tr')
        self.assertIn(MARKUP, write)
        self.assertEqual(self.texts('#steps .violation'), [read])


if __name__ == '__main__':
    unittest.main()
