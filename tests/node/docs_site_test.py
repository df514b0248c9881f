#!/usr/bin/env python3
"""The site of `tools/dev docs`: its links and anchors resolve, its blocks are rendered, and its search works in Chromium.

Leaves its screenshots, docs-site-*.png, in build/screenshots/.
"""
import functools
import http.server
import pathlib
import re
import subprocess
import tempfile
import threading
import unittest

from browser import Browser
from common import wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]


class DocsSiteTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        subprocess.run(['/usr/bin/python3', ROOT / 'tools/lib/docs_site.py', cls.site], check=True)
        cls.pages = {path: path.read_text(encoding='utf-8') for path in cls.site.rglob('*.html') if path.name != '404.html'}

    def test_links_and_anchors_resolve(self):
        self.assertGreater(len(self.pages), 50)
        for path, html in self.pages.items():
            for link, anchor in set(re.findall(r'(?:href|src)="([^":#]*)(?:#([^"]*))?"', html)):
                target = (path.parent / link).resolve() if link else path
                self.assertTrue(target.exists() and (not anchor or f'id="{anchor}"' in self.pages[target]), f'{path}: {link}#{anchor}')

    def test_no_fence_or_table_stays_as_text(self):
        self.assertEqual([path for path, html in self.pages.items() if re.search(r'```|\|---|<code>(shell|python|json)\n', html)], [])

    def test_search_finds_a_recipe(self):
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.site)
        server = self.enterContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        browser = self.enterContext(Browser())
        browser.resize(1280, 900)
        browser.open(f'http://127.0.0.1:{server.server_port}/')
        browser.save_screenshot('docs-site-home.png')
        browser.open(f'http://127.0.0.1:{server.server_port}/docs/use/recipes.html?q=fencing')
        wait_until(lambda: 'A lock with a' in browser.evaluate('document.querySelector(".md-search-result").textContent'), 'it is found')
        browser.save_screenshot('docs-site-search.png')


if __name__ == '__main__':
    unittest.main()
