#!/usr/bin/env python3
"""Every relative link, anchor and backticked repository path in the repository's Markdown files resolves, as does each page that a
comment names."""
import collections
import glob
import os
import pathlib
import re
import tempfile
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCED = re.compile(r'^ *(`{3,}|~{3,}).*?^ *\1 *$', re.MULTILINE | re.DOTALL)
CODE = re.compile(r'(`+)(.+?)\1', re.DOTALL)
LINK = re.compile(r'\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)', re.MULTILINE)
COMMENT = re.compile(r'(?:^|\s)(?://|#) (.*)', re.MULTILINE)
PAGE_NAME = re.compile(r'(?<![\w./*-])\w[\w./-]*\.md\b')
SOURCE_SUFFIXES = {'.build', '.cc', '.h', '.patch', '.proto', '.py', '.sh', '.yaml', '.yml'}
PLACEHOLDER = re.compile(r'\b(NAME|FILE|KIND|N)\b')


def is_source(name):
    """Whether a top-level directory holds sources, as opposed to hidden files or what .gitignore lists."""
    return not name.startswith(('.', 'build', 'quorate-')) and name != 'out'


def pages(root):
    nested = (page for top in root.iterdir() if top.is_dir() and is_source(top.name) for page in top.rglob('*.md'))
    return sorted([*root.glob('*.md'), *nested])


def prose(page):
    return FENCED.sub('', page.read_text(encoding='utf-8'))


def anchors(page):
    """The anchors that GitHub generates for the page's headings."""
    seen = collections.Counter()
    for heading in re.findall(r'^#+ +(.*)$', prose(page), re.MULTILINE):
        slug = re.sub(r'[^\w\- ]', '', re.sub(r'\]\([^)]*\)', '', heading).strip().lower()).replace(' ', '-')
        yield f'{slug}-{seen[slug]}' if seen[slug] else slug
        seen[slug] += 1


def broken_links(page):
    for inline, reference in LINK.findall(CODE.sub('', prose(page))):
        link = urllib.parse.urlsplit(inline or reference)
        if link.scheme or link.netloc:
            continue
        target = page.parent / urllib.parse.unquote(link.path) if link.path else page
        if not target.exists() or (link.fragment and target.suffix == '.md' and link.fragment not in anchors(target)):
            yield inline or reference


def broken_paths(page, root):
    """A word in backticks is a repository path if it starts with a top-level source directory or names a Markdown file."""
    tops = tuple(f'{top.name}/' for top in root.iterdir() if top.is_dir() and is_source(top.name))
    for _, code in CODE.findall(prose(page)):
        for word in code.split():
            if not re.fullmatch(r'[\w./*-]+', word) or PLACEHOLDER.search(word) or os.path.isabs(word):
                continue
            if (word.startswith(tops) or word.endswith('.md')) and not any(glob.glob(word, root_dir=at) for at in (root, page.parent)):
                yield word


def missing_pages_in_comments(root):
    """A comment may name a page by the end of its path."""
    known = [f'/{page.relative_to(root)}' for page in pages(root)]
    for top in sorted(top for top in root.iterdir() if top.is_dir() and is_source(top.name)):
        for file in sorted(file for file in top.rglob('*') if file.suffix in SOURCE_SUFFIXES and 'node_modules' not in file.parts):
            text = file.read_text(encoding='utf-8', errors='replace')
            for name in PAGE_NAME.findall('\n'.join(COMMENT.findall(text))) if '.md' in text else []:
                if not any(path.endswith(f'/{name}') for path in known):
                    yield f'{file.relative_to(root)}: {name}'


def broken(root):
    return [f'{page.relative_to(root)}: {target}' for page in pages(root) for target in [*broken_links(page), *broken_paths(page, root)]]


class LinksTest(unittest.TestCase):
    maxDiff = None

    def test_nothing_in_the_repository_is_broken(self):
        self.assertIn(ROOT / 'docs' / 'use' / 'quickstart.md', pages(ROOT))
        self.assertEqual(broken(ROOT), [])

    def test_comments_name_only_pages_that_exist(self):
        self.assertEqual(list(missing_pages_in_comments(ROOT)), [])
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / 'docs').mkdir()
            (root / 'docs' / 'a.md').touch()
            (root / 'docs' / 'x.cc').write_text('// See docs/a.md, a.md and use/a.md.\nOpen("c.md");\t// b.md\n', encoding='utf-8')
            self.assertEqual(list(missing_pages_in_comments(root)), ['docs/x.cc: use/a.md', 'docs/x.cc: b.md'])

    def test_the_index_lists_every_page(self):
        index = ROOT / 'docs' / 'README.md'
        listed = {(index.parent / link).resolve() for link, _ in LINK.findall(prose(index))}
        self.assertEqual([page for page in sorted(index.parent.glob('*/*.md')) if page not in listed], [])

    def test_the_example_of_a_property_is_a_compiled_test(self):
        page = (ROOT / 'docs' / 'simulate' / 'property-tests.md').read_text(encoding='utf-8')
        (example,) = re.findall(r'^```cpp\n(.*?)^```$', page, re.MULTILINE | re.DOTALL)
        self.assertIn(example, (ROOT / 'tests' / 'property' / 'switch_property_test.cc').read_text(encoding='utf-8'))

    def broken_in(self, text):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / 'docs').mkdir()
            (root / 'docs' / 'a.md').write_text('# The `SET` command (TTL)\n## Notes\n## Notes\n```\n# Comment\n```\n', encoding='utf-8')
            (root / 'README.md').write_text(text, encoding='utf-8')
            return [line.removeprefix('README.md: ') for line in broken(root)]

    def test_valid_targets_and_examples_pass(self):
        self.assertEqual(self.broken_in('# Top\n[a](docs/a.md#the-set-command-ttl) [b](docs/a.md#notes-1) [c](#top) [`d`](docs)\n'
                                        '[e](https://example.org/x) `docs/*.md` `docs/NAME.md` `/etc/x.md` `[f](x)`\n'
                                        '```\n[g](x) `docs/x`\n```\n'), [])

    def test_missing_files_anchors_and_paths_are_reported(self):
        self.assertEqual(self.broken_in('[`a`](b.md) [two\nlines](docs/a.md#comment) [c](#top) `cat docs/b` `a.md`\n\n[d]: docs/d.md\n'),
                         ['b.md', 'docs/a.md#comment', '#top', 'docs/d.md', 'docs/b', 'a.md'])


if __name__ == '__main__':
    unittest.main()
