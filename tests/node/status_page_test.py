#!/usr/bin/env python3
"""The status page in Chromium: 1,000 namespaces, a member that is down, a blocked switch, an alarm and markup in users' text.

Leaves its screenshots, status-page*.png, in build/screenshots/.

usage: status_page_test.py QUORATE_NODE
"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from admin_api import get
from browser import Browser
from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18700
MARKUP = '"><img src=x onerror=alert(1)>&amp;'
LONG_NAME = 'w' * 64
NAMESPACES = 1000


class StatusPageTest(unittest.TestCase):
    def start_cluster(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        hashed = subprocess.run([NODE, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout.strip()
        users = {'admin': {'password': hashed, 'may': {'*': 'admin'}}, 'viewer': {'password': hashed, 'may': {}}}
        (directory / 'users').write_text(json.dumps(users))
        cluster = self.enterContext(Cluster(directory, PORT, cluster=f'prod {MARKUP}', users_file='users'))
        cluster.create(NODE)
        return cluster

    def rows(self, table):
        return self.browser.evaluate(f'[...document.querySelectorAll("#{table} tbody tr")].map(r => [...r.cells].map(c => c.innerText))')

    def filter_by(self, text):
        self.browser.evaluate('{ const field = document.querySelector("[name=filter]"); field.value = ""; field.focus() }')
        self.browser.call('Input.insertText', text=text)
        self.browser.navigate_by(lambda: self.browser.evaluate('document.querySelector("button").click()'))

    def test_the_page(self):
        cluster = self.start_cluster()
        self.browser = browser = self.enterContext(Browser())
        client = self.enterContext(cluster.client(1))
        client.retry('AUTH', 'admin', 'secret')
        for name in ['wishlists', LONG_NAME, *(f'tenant-{number:03}' for number in range(NAMESPACES - 3))]:
            client.retry('NS.CREATE', name, 'strong' if name.endswith('00') else 'eventual')
        cluster.stop(3)
        client.retry('NS.USE', 'wishlists')
        for key in range(5):
            client.retry('SET', key, 'x')

        def shows_blocked_switch():
            client('CLUSTER.TRANSFER', 'wishlists', 1)
            client('NS.MODE', 'wishlists', 'strong')  # it is soon aborted
            browser.open(f'http://viewer:secret@127.0.0.1:{PORT + 21}/')
            return 'blocked: member-away (node 3)' in browser.evaluate('document.querySelector("#namespaces tbody tr").innerText')

        browser.resize(1280, 900)
        wait_until(shows_blocked_switch, 'the first row shows that the switch waits for node 3', 120)
        browser.save_screenshot('status-page.png')
        self.assertEqual({request['request']['url'].split('@')[-1].removeprefix('http://')
                          for request in browser.seen('Network.requestWillBeSent')} - {'data:,'}, {f'127.0.0.1:{PORT + 21}/'})
        self.assertEqual(browser.seen('Log.entryAdded'), [])
        self.assertEqual(browser.evaluate('document.querySelector("h1").innerText'), f'prod {MARKUP}: node 1')
        self.assertEqual([(row[0], row[2]) for row in self.rows('members')], [('1', 'this node'), ('2', 'connected'), ('3', 'unreachable')])
        rows = {row[0]: row for row in self.rows('namespaces')}
        self.assertEqual(len(rows), NAMESPACES)
        self.assertEqual((rows['wishlists'][1], rows['default'][1], rows['wishlists'][6]), ('eventual', 'strong', '5'))
        self.assertIn('node 3: ', rows['wishlists'][4])
        self.assertIn('step 1 of 3', rows['wishlists'][5])
        self.assertEqual([get(cluster, 1, '/conflicts/wishlists', f'{user}:secret').status for user in ('viewer', 'admin')], [403, 200])

        self.filter_by('Tenant-12')
        self.assertCountEqual([row[0] for row in self.rows('namespaces')], [f'tenant-12{digit}' for digit in range(10)])
        self.filter_by(MARKUP)
        self.assertEqual(browser.evaluate('document.querySelector("[name=filter]").value'), MARKUP)
        self.assertEqual(browser.evaluate('document.querySelectorAll("img, script, #namespaces tbody tr").length'), 0)
        self.filter_by(LONG_NAME)
        browser.resize(375, 700)
        self.assertTrue(browser.evaluate('document.documentElement.scrollWidth <= innerWidth'), 'the page fits a phone')

        cluster.kill()
        cluster.settings['disk_reserve_mb'] = 1 << 40
        cluster.start(NODE, 1)
        wait_until(lambda: 'disk_low' in get(cluster, 1, '/', 'viewer:secret').text, 'the alarm is raised')
        browser.resize(1280, 900)
        browser.open(f'http://viewer:secret@127.0.0.1:{PORT + 21}/')
        browser.save_screenshot('status-page-alarm.png')
        self.assertIn('disk_low', browser.evaluate('document.querySelector("#alarms").innerText'))
        self.assertIn('Not ready', browser.evaluate('document.querySelector("#readiness").innerText'))


if __name__ == '__main__':
    unittest.main()
