#!/usr/bin/env python3
"""`tools/dev lint` in a small tree without git: each linter reports a planted fault, and exempt files are skipped."""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
GOOD_HEADER = '#pragma once\ninline int Half(int n) { return n / 2; }\n'
BAD_HEADER = '#pragma once\ninline double Half(int n) { return 1.0 * (n / 2); }\n'


class LintTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = pathlib.Path(folder.name)
        for path in ('.clang-tidy', '.flake8', 'mypy.ini', 'tools/lib/lint.py', 'tools/lib/lint_cpp.py'):
            self.write(path, (ROOT / path).read_text(encoding='utf-8'))
        self.write('tools/lib/lint_exempt.txt', 'tools/lib/lint.py\ntools/lib/lint_cpp.py\nold.py\nengine/old.h\n')
        self.write('build/compile_commands.json', json.dumps([{'command': 'g++ --std=c++23 -DTWO=2 -c unity0.cpp'}]))

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text, encoding='utf-8')

    def lints(self, code, pattern, *files):
        done = subprocess.run([sys.executable, 'tools/lib/lint.py', *files], cwd=self.root, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env={**os.environ, 'XDG_CACHE_HOME': str(self.root / '.cache')}, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertRegex(done.stdout, pattern)

    def test_exempt_and_generated_files_are_skipped(self):
        for path in ('old.py', 'build-asan/generated.py', 'tests/node_modules/module.py'):
            self.write(path, 'import os\n')
        self.lints(0, '^$')
        self.lints(0, r'old.py: skipped \(exempt\)', 'old.py')
        self.lints(64, 'missing.py is not a file', 'missing.py')

    def test_python_needs_annotations_except_in_tests(self):
        self.write('tests/a_test.py', 'def one():\n    return 1\n')
        self.lints(0, 'flake8: 1 files')
        self.write('tools/a.py', 'def one():\n    return 1\n')
        self.lints(1, r'tools/a.py:1: .*no-untyped-def')

    def test_tests_and_scripts_without_a_suffix_are_checked(self):
        self.write('tests/a_test.py', 'import os\n')
        self.write('.ci/script', '#!/bin/sh\necho $1\n')
        self.lints(1, r'(?s)tests/a_test.py:1:1: F401.*\.ci/script.*SC2086')

    def test_a_header_is_checked_alone_and_through_a_source_also_after_a_cached_pass(self):
        self.write('engine/old.h', BAD_HEADER.replace('Half', 'Old'))
        self.write('engine/a.h', GOOD_HEADER)
        self.write('engine/a.cc', '#include "engine/a.h"\n#include "engine/old.h"\nauto One() { return Half(TWO); }\n')
        self.lints(0, 'clang-tidy: 2 files')
        self.write('engine/a.h', BAD_HEADER)
        for files in ([], ['engine/a.cc'], ['engine/a.h']):
            self.lints(1, r'engine/a.h:2:.*bugprone-integer-division', *files)

    def test_a_batch_hides_no_finding_and_a_name_clash_is_none(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, LINT_ALL_PATHS='1'))
        self.write('engine/a.cc', 'int One() { return 1; }\n')
        for check, text in (('clang-analyzer-core.NullDereference', 'int Two() { int* none = nullptr; return *none; }\n'),
                            ('bugprone-integer-division', 'double Two(int n) { return 1.0 * (n / 2); }\n')):
            self.write('engine/b.cc', text)
            self.write('engine/c.cc', f'// {check}\n')
            self.lints(1, rf'engine/b.cc:1:.*{check}')
        self.write('engine/b.cc', 'int One() { return 1; }\n')
        self.write('engine/c.cc', 'int One() { return 2; }\n')
        self.lints(0, 'clang-tidy: 3 files')


if __name__ == '__main__':
    if not all(map(shutil.which, ('clang-tidy-22', 'flake8', 'mypy', 'shellcheck'))):
        print('skipped: the linters are not installed; run tools/dev setup')
        sys.exit(77)
    unittest.main()
