#!/usr/bin/env python3
"""`tools/dev try` and the builds of mutants, on a project in which the compiler inlines across the sources of a unity batch."""
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

LIB = pathlib.Path(__file__).resolve().parents[2] / 'tools' / 'lib'
sys.path.insert(0, str(LIB))
import mutant_builds  # noqa: E402

FILES = {
    'meson.build': "project('p', 'cpp', default_options: ['unity=on', 'optimization=2'])\nsubdir('engine')\nsubdir('sim')\n",
    'engine/meson.build': "engine = static_library('engine', 'a.cc', 'b.cc', pic: false, include_directories: '..')\n",
    'engine/replica.h': '#pragma once\nconstexpr int kFactor = 10;\nint A();\nint B();\n',
    'engine/pch/engine_pch.h': '#include "engine/replica.h"\n',
    'engine/a.cc': 'int A();\nint A() { return 1; }\n',
    'engine/b.cc': '#include "engine/replica.h"\nint B() { return kFactor * A(); }\n',
    'sim/meson.build': """sim = executable('quorate-sim', 'main.cc', 'case.cc', link_with: engine, include_directories: '..')
test('sum', find_program('sh'), args: ['-c', 'sim/quorate-sim; echo $? >result'], depends: sim)
test('fails', sim)
""",
    'sim/main.cc': '#include "engine/replica.h"\nint cases = 0;\nint main() { return A() + B() + cases; }\n',
    'sim/case.cc': 'extern int cases;\nint registered = cases += 100;\n',  # as a test case registers itself
}


class OverlayTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.build = self.root / 'build'
        mutant_builds.write_files(self.root, {path: text.encode() for path, text in FILES.items()})
        subprocess.run(['meson', 'setup', self.build, self.root], stdout=subprocess.DEVNULL, check=True)

    def edit(self, path, old, new):
        (self.root / path).write_text((self.root / path).read_text().replace(old, new))

    def run_try(self, name, code):
        done = subprocess.run([sys.executable, LIB / 'try_tests.py', self.build, name], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def result(self):
        self.run_try('sum', 0)
        return int((self.build / 'result').read_text())

    def objects(self):
        return {path: path.stat().st_mtime_ns for path in self.build.glob('*/*.p/*.o')}

    def test_try_follows_edits_and_reverts_of_sources_without_building_their_batches(self):
        self.assertEqual(self.result(), 111)
        objects = self.objects()
        self.assertEqual(len(objects), 2)
        for path, old, new, result in (('engine/a.cc', '1', '2', 122), ('sim/case.cc', '100', '50', 72), ('engine/a.cc', '2', '1', 61)):
            self.edit(path, old, new)
            self.assertEqual(self.result(), result)
        self.assertEqual(self.objects(), objects)

    def test_try_follows_headers_and_new_files(self):
        self.result()
        self.edit('engine/a.cc', '1', '2')
        self.edit('engine/replica.h', '10', '20')
        self.assertEqual(self.result(), 142)
        (self.root / 'engine/c.cc').write_text('int C() { return 3; }\n')
        self.edit('engine/meson.build', "'b.cc'", "'b.cc', 'c.cc'")
        self.edit('engine/a.cc', 'return 2', 'int C(); return C()')
        self.assertEqual(self.result(), 163)

    def test_ninja_drops_a_tried_edit_even_if_the_source_gets_its_old_time_back(self):
        self.result()
        before = (self.root / 'engine/a.cc').stat()
        self.edit('engine/a.cc', '1', '2')
        self.assertEqual(self.result(), 122)
        self.edit('engine/a.cc', '2', '1')
        os.utime(self.root / 'engine/a.cc', ns=(before.st_atime_ns, before.st_mtime_ns))
        subprocess.run(['ninja', '-C', self.build], stdout=subprocess.DEVNULL, check=True)
        self.assertEqual(subprocess.call([self.build / 'sim/quorate-sim']), 111)

    def test_try_reports_failures(self):
        self.assertIn('no test "summ"; did you mean "sum"?', self.run_try('summ', 64))
        self.run_try('fails', 1)
        self.edit('engine/a.cc', '1', 'undeclared')
        self.assertIn('engine/a.cc:2', self.run_try('sum', 1))
        (self.root / 'engine/a.cc').write_text('')
        self.assertRegex(self.run_try('sum', 1), r'undefined .*A\(\)')

    def test_a_patch_reaches_every_caller_and_no_other_mutant(self):
        builds = mutant_builds.Builds(1, mutant_builds.MIN_MUTANTS_TO_PRECOMPILE, self.root)

        def exit_code(*edits):
            sources = {**builds.base, **{path: builds.base[path].replace(old, new) for path, old, new in edits}}
            return subprocess.call([builds.build(sources)])

        self.assertEqual(exit_code(('engine/a.cc', b'1', b'2')), 122)
        self.edit('engine/b.cc', '*', '/')  # a later edit and build must not reach this run
        subprocess.run(['ninja', '-C', self.build], stdout=subprocess.DEVNULL, check=True)
        self.assertEqual(exit_code(('engine/replica.h', b'10', b'20')), 121)
        self.assertEqual(exit_code(('engine/replica.h', b'10', b'20'), ('engine/a.cc', b'1', b'2')), 142)
        self.assertEqual(exit_code(('engine/b.cc', b'*', b'-')), 110)
        self.assertEqual(exit_code(('engine/a.cc', b'1', b'3'), ('engine/b.cc', b'*', b'+')), 116)
        # This name clashes with one in the precompiled header, which a.cc does not include.
        self.assertEqual(exit_code(('engine/a.cc', b'int A() { return 1', b'static int kFactor = 4;\nint A() { return kFactor')), 144)
        self.assertEqual(exit_code(), 111)
        with self.assertRaisesRegex(mutant_builds.BuildError, 'engine/a.cc:2'):
            exit_code(('engine/a.cc', b'1', b'undeclared'))

    def test_an_interposable_batch_is_overridden_unless_the_source_exports_a_variable(self):
        self.edit('engine/meson.build', 'pic: false', "pic: true, cpp_args: ['-fsemantic-interposition', '-frecord-gcc-switches']")
        self.edit('engine/b.cc', 'int B() { return kFactor', 'int factor = kFactor;\nint B() { return factor')
        builds = mutant_builds.Builds(1, root=self.root)
        self.assertEqual(subprocess.call([builds.build({**builds.base, 'engine/a.cc': b'int A() { return 3; }'})]), 133)
        self.edit('engine/a.cc', '1', '2')
        self.assertEqual(self.result(), 122)
        self.assertEqual([*self.build.rglob('*.rest.o'), *self.build.rglob('*.interposable.o')], [])
        subprocess.run(['ninja', '-C', self.build], stdout=subprocess.DEVNULL, check=True)
        self.edit('engine/b.cc', '= kFactor', '= 5')
        self.assertEqual(self.result(), 112)
        self.assertEqual(len(list(self.build.rglob('*.rest.o'))), 1)

    def test_a_batch_with_a_precompiled_header(self):
        self.edit('engine/meson.build', 'pic:', "cpp_pch: 'pch/engine_pch.h', pic:")
        builds = mutant_builds.Builds(1, root=self.root)
        header = builds.base['engine/replica.h'].replace(b'10', b'20')
        self.assertEqual(subprocess.call([builds.build({**builds.base, 'engine/replica.h': header})]), 121)
        self.edit('engine/a.cc', '1', '2')
        self.assertEqual(self.result(), 122)


if __name__ == '__main__':
    unittest.main()
