#!/usr/bin/env python3
"""`tools/dev coverage`, on a small project whose workers end as those of a suite do."""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

LIB = pathlib.Path(__file__).resolve().parents[2] / 'tools' / 'lib'
sys.path.insert(0, str(LIB))
import coverage  # noqa: E402
import mutant_builds  # noqa: E402
from overlay import Overlay  # noqa: E402

FILES = {
    'meson.build': "project('p', 'cpp', default_options: ['optimization=1'])\nsubdir('engine')\nsubdir('sim')\n",
    'engine/meson.build': "engine = static_library('engine', 'raft/a.cc')\n",
    'engine/raft/a.cc': """#define UNREACHABLE(why) Fail()
namespace q {
void Fail();
volatile int state = 0;
void Step(int input) {
  if (input == 1)
    state = 10;
  if (input == 2)
    state = 20;
  if (input == 3)
    state = 30;
  if (input == 4)
    UNREACHABLE("four");
}
int Unused() { return state + 1; }
int Render() { return state + 2; }
}
""",
    'sim/meson.build': "executable('quorate-sim', 'main.cc', link_with: engine)\n",
    'sim/main.cc': """#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
namespace q { void Step(int); void Fail() {} }
int main() {
  if (fork() == 0) { q::Step(1); _exit(0); }
  int ready[2];
  char byte = 0;
  if (pipe(ready) != 0) return 1;
  const pid_t killed = fork();
  if (killed == 0) { q::Step(2); if (write(ready[1], &byte, 1) == 1) pause(); }
  if (read(ready[0], &byte, 1) == 1) kill(killed, SIGKILL);
  while (wait(nullptr) > 0) {}
}
""",
}


class CoverageTest(unittest.TestCase):
    @unittest.skipUnless(shutil.which('g++') and shutil.which('gcov'), 'needs GCC')
    def test_it_lists_by_kind_what_no_worker_has_executed(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        mutant_builds.write_files(root, {path: text.encode() for path, text in FILES.items()})
        subprocess.run(['env', 'CXX=g++', 'meson', 'setup', root / 'build', root], stdout=subprocess.DEVNULL, check=True)
        overlay = Overlay(root / 'build')
        objects = coverage.build(overlay, coverage.SIMULATOR, 1)
        subprocess.run([root / 'build/coverage/program'], check=True)
        sources = coverage.read_counters(overlay, objects, 'gcov')
        lines = coverage.report(root, sources, ['raft']).splitlines()
        self.assertEqual(lines[:5], ['engine/raft/a.cc:11: branch: state = 30;',
                                     'engine/raft/a.cc:13: assertion: UNREACHABLE("four");',
                                     'engine/raft/a.cc:15: function: int Unused() { return state + 1; }',
                                     'engine/raft/a.cc:16: printer: int Render() { return state + 2; }', ''])
        self.assertRegex(lines[-2], r'^raft +\d+ +4 +1 +1 +1 +1$')
        self.assertNotIn('a.cc', coverage.report(root, sources, ['late']))

    def test_an_unknown_directory_is_refused_before_any_build(self):
        done = subprocess.run([sys.executable, LIB / 'coverage.py', 'rafts'], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 64)
        self.assertIn('engine/ has no directory "rafts"', done.stderr)


if __name__ == '__main__':
    unittest.main()
