#!/usr/bin/env python3
"""The layer test and the symbol test catch what they are there for."""
import contextlib
import io
import itertools
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parent))
import check_classes
import check_layers
import check_names
import check_sources
import check_symbols

ALLOWED = pathlib.Path(__file__).parent / 'engine_symbols.txt'


def tree(files, check=check_layers.check_tree):
    """The violations of a tree that holds `files` (path → text)."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        for path, text in files.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text, encoding='utf-8')
        return check(root)


class Layers(unittest.TestCase):
    def refuses(self, path, text):
        self.assertEqual(len(tree({path: text})), 1, f'{path}: {text}')

    def accepts(self, path, text):
        self.assertEqual(tree({path: text}), [], f'{path}: {text}')

    def test_a_room_includes_only_the_rooms_it_may_know(self):
        self.refuses('engine/a.cc', '#include "storage/log/log_store.h"\n')
        self.refuses('storage/a.cc', '#include "net/peer/codec.h"\n')
        self.refuses('net/a.cc', '#include "storage/log/log_store.h"\n')
        self.refuses('sim/a.cc', '#include "node/loop.h"\n')
        self.refuses('node/a.cc', '#include "sim/world.h"\n')
        self.refuses('tools/a.cc', '#include "tests/engine/helper.h"\n')
        self.accepts('sim/a.cc', '#include "storage/log/log_store.h"\n#include "net/peer/codec.h"\n')
        self.accepts('storage/a.cc', '#include "engine/ports.h"\n')

    def test_a_part_of_the_engine_includes_only_lower_layers(self):
        for path, target in [('base/a.h', 'options.h'), ('raft/a.cc', 'replica/context.h'), ('input.h', 'replica/era_table.h'),
                             ('replica/era_table.cc', 'request/forwarding.h'), ('request/a.cc', 'replica.h'),
                             ('replica.cc', 'host.h'), ('request/a.cc', 'replica/membership_driver.h'),
                             ('replica_part.cc', 'replica.h'), ('replica/status.cc', 'replica.h'),
                             ('replica/context.h', 'replica/era_table.h'), ('replica/status.cc', 'replica/era_table.h')]:
            self.refuses(f'engine/{path}', f'#include "engine/{target}"\n')
        for path, target in [('raft/a.cc', 'mode/mode.h'), ('kv/a.cc', 'ports.h'), ('request/a.cc', 'request/a.h'),
                             ('request/a.cc', 'replica/era_table.h'), ('replica.cc', 'replica.h'), ('host.h', 'replica.h'),
                             ('replica/mode_tracker.h', 'replica/era_table.h'), ('replica.h', 'replica/heartbeater.h')]:
            self.accepts(f'engine/{path}', f'#include "engine/{target}"\n')

    def test_only_listed_directories_of_the_engine_include_each_other(self):
        def mutual(files, listed):
            return tree(files, lambda root: check_layers.check_mutual_includes(root, listed))
        one_way = {'engine/kv/v1/a.cc': '#include "engine/eventual/a.h"\n#include "engine/kv/b.h"\n',
                   'engine/kv/b.h': '#include "engine/eventual/a.h"\n#include "engine/options.h"\n',
                   'engine/options.h': '#include "engine/kv/c.h"\n'}
        both_ways = one_way | {'engine/eventual/a.h': '\n#include "engine/kv/b.h"\n'}
        self.assertEqual(mutual(one_way, set()), [])
        self.assertEqual(mutual(both_ways, {('eventual', 'kv')}), [])
        [new] = mutual(both_ways, set())
        self.assertRegex(new, '^engine/eventual/a.h:2: .* may not include each other')
        [outdated] = mutual(one_way, {('eventual', 'kv')})
        self.assertIn('remove them', outdated)

    def test_rows_are_below_the_history_and_both_are_below_the_state_machine(self):
        for lower, higher in [('rows', 'history'), ('rows', 'kv'), ('history', 'kv'), ('history', 'kv/v1')]:
            self.accepts(f'engine/{higher}/a.cc', f'#include "engine/{lower}/a.h"\n')
            self.refuses(f'engine/{lower}/a.cc', f'#include "engine/{higher}/a.h"\n')

    def test_the_commands_of_the_first_release_stay_inside_the_engine(self):
        include = '#include "engine/kv/v1/command.h"\n'
        for path in ['node/a.cc', 'net/resp/a.h', 'tools/cli/a.cc', 'engine/kv/a.h', 'engine/service/a.h', 'engine/host.h',
                     'engine/kv/a.cc', 'engine/service/a.cc', 'sim/check/a.cc', 'tests/node/a.cc']:
            self.refuses(path, include)
        for path in ['engine/kv/v1/a.cc', 'engine/kv/state_machine.cc', 'engine/full_disk.cc', 'engine/service/writes.cc']:
            self.accepts(path, include)

    def test_a_part_of_the_simulator_includes_only_lower_layers(self):
        order = ['history', 'check', 'scenario', 'report', 'shared', 'network', 'machine', 'client', 'faults', 'phases',
                 'world', 'cli']
        for lower, higher in itertools.combinations(order, 2):
            self.accepts(f'sim/{higher}/a.cc', f'#include "sim/{lower}/a.h"\n')
            self.refuses(f'sim/{lower}/a.cc', f'#include "sim/{higher}/a.h"\n')

    def test_a_part_of_the_programs_has_the_layer_that_it_extends(self):
        self.accepts('sim/programs/monitor/a.cc', '#include "sim/machine/a.h"\n#include "sim/programs/report/a.h"\n')
        self.refuses('sim/programs/monitor/a.cc', '#include "sim/client/a.h"\n')
        self.refuses('sim/programs/monitor/a.cc', '#include "sim/programs/client/a.h"\n')
        self.refuses('sim/programs/preload/a.cc', '#include "sim/history/a.h"\n')
        self.accepts('sim/programs/host/a.cc', '#include <chrono>\n')
        self.refuses('sim/programs/client/a.cc', '#include <chrono>\n')

    def test_the_rest_of_the_simulator_sees_only_the_interface_of_the_programs(self):
        self.accepts('sim/world/a.cc', '#include "sim/programs/client/programs.h"\n')
        self.refuses('sim/world/a.cc', '#include "sim/programs/client/program_state.h"\n')
        self.refuses('sim/machine/a.cc', '#include "sim/programs/client/programs.h"\n')

    def test_every_directory_of_the_simulator_needs_a_layer(self):
        self.refuses('sim/programs/new/a.cc', '#include "sim/history/a.h"\n')
        self.refuses('sim/programs/a.cc', '#include "sim/history/a.h"\n')
        self.refuses('sim/new/a.cc', '#include "sim/history/a.h"\n')
        self.refuses('sim/cli/a.cc', '#include "sim/new/a.h"\n')
        self.refuses('sim/a.h', '#include "sim/cli/a.h"\n')

    def test_a_protocol_sees_no_internals_of_the_engine(self):
        for path in ['net/resp/a.cc', 'net/etcd/a.h', 'net/grpc/a.cc', 'net/api/a.h', 'node/http/a.cc', 'engine/api/a.h']:
            self.accepts(path, '#include "engine/api/node_view.h"\n')
            for header in ['replica.h', 'host.h', 'raft/raft.h', 'kv/state_machine.h', 'service/service.h']:
                self.refuses(path, f'#include "engine/{header}"\n')

    def test_nor_does_it_see_them_through_other_headers(self):
        [found] = tree({'node/resp/a.cc': '#include "node/b.h"\n', 'node/b.h': '#include "node/c.h"\n',
                        'node/c.h': '#include "engine/host.h"\n'})
        self.assertIn('node/b.h -> node/c.h -> engine/host.h', found)

    def test_the_directories_of_net_and_storage_are_layers(self):
        for lower, higher in [('net/api', 'net/resp'), ('net/grpc', 'net/etcd'), ('storage', 'storage/log')]:
            self.accepts(f'{higher}/a.cc', f'#include "{lower}/a.h"\n')
            self.refuses(f'{lower}/a.cc', f'#include "{higher}/a.h"\n')
        self.refuses('net/new/a.cc', '#include "net/api/a.h"\n')

    def test_the_service_is_the_top_of_the_engine(self):
        for other in ['host.h', 'replica.h', 'input.h', 'request/a.h', 'kv/a.h', 'base/a.h']:
            self.accepts('engine/service/a.cc', f'#include "engine/{other}"\n')
            self.refuses(f'engine/{other}', '#include "engine/service/a.h"\n')
        self.accepts('node/a.cc', '#include "engine/service/a.h"\n')

    def test_a_new_directory_of_the_engine_needs_a_layer(self):
        self.refuses('engine/new/a.cc', '#include "engine/base/check.h"\n')
        self.refuses('engine/host.cc', '#include "engine/new/a.h"\n')
        self.refuses('engine/replica/new.cc', '#include "engine/base/check.h"\n')

    def test_every_include_is_written_from_the_root(self):
        self.refuses('engine/a.cc', '#include "a.h"\n')
        self.refuses('engine/raft/a.cc', '#include "../host.h"\n')

    def test_the_engine_has_no_clock_no_thread_no_file_no_hash_order(self):
        for header in ['chrono', 'random', 'thread', 'mutex', 'atomic', 'fstream', 'iostream', 'filesystem',
                       'unordered_map', 'unordered_set', 'ctime', 'unistd.h', 'sys/socket.h',
                       'cstdio', 'absl/container/flat_hash_map.h', 'absl/container/node_hash_set.h',
                       'absl/time/clock.h', 'absl/hash/hash.h', 'nlohmann/json.hpp']:
            self.refuses('engine/raft/a.cc', f'#include <{header}>\n')
            self.refuses('engine/raft/a.cc', f'#  include "{header}"\n'
                         if '/' in header else f'  #include <{header}>\n')
        self.accepts('engine/a.cc', '#include <vector>\n#include "absl/functional/function_ref.h"\n'
                     '#include "absl/container/btree_map.h"\n')
        self.accepts('engine/base/check.cc', '#include <cstdio>\n#include <cstdlib>\n')

    def test_the_simulator_depends_on_its_seed_only(self):
        for header in ['chrono', 'random', 'thread', 'unordered_map', 'absl/container/flat_hash_set.h']:
            self.refuses('sim/world.cc', f'#include <{header}>\n')
        self.accepts('sim/cli/run.cc', '#include <chrono>\n')
        self.refuses('sim/cli/run.cc', '#include <unordered_map>\n')
        self.refuses('sim/world.cc', '#include "storage/state/rocks_kv.h"\n')
        self.refuses('sim/cli/run.cc', '#include "net/transport/tcp.h"\n')

    def test_rocksdb_and_sockets_have_one_file_each(self):
        self.refuses('storage/log/log_store.cc', '#include <rocksdb/db.h>\n')
        self.refuses('tests/storage/a_test.cc', '#include "rocksdb/db.h"\n')
        self.refuses('tests/contract/a_test.cc', '#include <rocksdb/env.h>\n')
        self.accepts('storage/state/rocks_kv.cc', '#include <rocksdb/db.h>\n')
        self.accepts('tests/contract/faulty_env.cc', '#include <rocksdb/file_system.h>\n')
        self.refuses('net/peer/frame.cc', '#include <sys/socket.h>\n')
        self.accepts('net/transport/tcp.cc', '#include <sys/socket.h>\n')

    def test_words_count_in_code_and_not_in_comments_or_strings(self):
        self.refuses('engine/a.h', 'double rate;\n')
        self.refuses('engine/a.h', 'using F = std::function<void()>;\n')
        self.refuses('engine/a.cc', "int n = 1'000; float f; int m = 1'000;\n")
        self.refuses('sim/a.cc', 'std::shuffle(a, b, g);\n')
        for module in ('sim', 'node', 'tools'):
            self.refuses(f'{module}/a.cc', 'int id = std::random_device()();\n')
        self.accepts('engine/a.h', '// a double vote, throw nothing\nconst char* s = "float";\n')
        self.accepts('engine/a.h', '/* double\n double */ int x;\n')
        self.accepts('sim/cli/a.cc', 'double percent = 0;\n')

    def test_a_violation_names_path_and_line(self):
        self.assertEqual(tree({'engine/a.cc': '\n\n#include <thread>\n'}),
                         ['engine/a.cc:3: engine/ may not include thread: the engine is pure'])


class Sources(unittest.TestCase):
    def test_a_source_that_no_meson_build_names_is_found(self):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / 'engine' / 'raft').mkdir(parents=True)
            (root / 'tests' / 'engine').mkdir(parents=True)
            for path in ['engine/host.cc', 'engine/raft/log.cc', 'engine/raft/new.cc', 'tests/engine/log_test.cc',
                         'tests/engine/new_test.cc']:
                (root / path).touch()
            (root / 'engine' / 'meson.build').write_text("files('host.cc', 'raft/log.cc')", encoding='utf-8')
            (root / 'tests' / 'engine' / 'meson.build').write_text("t = ['log_test']", encoding='utf-8')
            self.assertEqual(check_sources.unnamed(root), ['engine/raft/new.cc', 'tests/engine/new_test.cc'])


class Symbols(unittest.TestCase):
    def setUp(self):
        self.rules = check_symbols.parse_allowed(ALLOWED.read_text(encoding='utf-8'))

    def needs(self, symbol, where='raft_raft.cc.o'):
        return check_symbols.violations([(where, symbol)], set(), self.rules)

    def test_the_list_allows_no_clock_file_socket_thread_or_random_device(self):
        for symbol in ['time', 'clock_gettime', 'gettimeofday', 'nanosleep', 'rand', 'random', 'getrandom', 'open',
                       'openat', 'read', 'write', 'pread', 'pwrite', 'fsync', 'socket', 'send', 'recv', 'connect',
                       'fopen', 'fread', 'fwrite', 'getenv', 'printf', 'puts', 'pthread_create',
                       'pthread_mutex_lock', 'system', 'exit', 'malloc_usable_size',
                       '_ZNSt6chrono3_V212system_clock3nowEv', '_ZNSt6chrono3_V212steady_clock3nowEv',
                       '_ZNSt13random_device9_M_getvalEv', '_ZNSt6thread15_M_start_threadE',
                       '_ZSt4cout', '_ZNSt14basic_ofstreamIcSt11char_traitsIcEEC1Ev',
                       '_ZNSt10filesystem6existsERKNS_4pathE', '_ZN4absl7debian33NowEv',
                       '_ZN4absl7debian35Mutex4LockEv', '_ZN7rocksdb2DB4OpenE',
                       '_ZSt11_Hash_bytesPKvmm']:
            self.assertEqual(len(self.needs(symbol)), 1, symbol)

    def test_the_list_allows_memory_and_bytes(self):
        for symbol in ['memcpy', 'memcmp', '_Znwm', '_ZdlPvm', '__cxa_rethrow', '_Unwind_Resume']:
            self.assertEqual(self.needs(symbol), [], symbol)

    def test_only_the_check_handler_prints_and_aborts(self):
        for symbol in ['fprintf', 'stderr', 'abort']:
            self.assertEqual(self.needs(symbol, 'base_check.cc.o'), [], symbol)
            self.assertEqual(len(self.needs(symbol)), 1, symbol)

    def test_what_the_library_defines_itself_is_not_needed(self):
        self.assertEqual(check_symbols.violations([('a.o', 'own')], {'own'}, self.rules), [])

    def test_nm_of_a_real_object_shows_its_clock(self):
        with tempfile.TemporaryDirectory() as folder:
            source = pathlib.Path(folder) / 'a.cc'
            source.write_text('#include <ctime>\nlong now() { return time(nullptr); }\n', encoding='utf-8')
            library = pathlib.Path(folder) / 'liba.a'
            compiler = shlex.split(os.environ.get('CXX', 'c++'))
            subprocess.run([*compiler, '-c', str(source), '-o', f'{folder}/a.o'], check=True)
            subprocess.run(['ar', 'crs', str(library), f'{folder}/a.o'], check=True)
            listed = subprocess.run(['nm', '-P', str(library)], capture_output=True, text=True, check=True)
            undefined, defined = check_symbols.parse_nm(listed.stdout)
            self.assertEqual(check_symbols.violations(undefined, defined, self.rules), [('a.o', 'time')])


class NamesTest(unittest.TestCase):
    def clashes(self, files):
        with tempfile.TemporaryDirectory() as root:
            for path, own in files.items():
                source = pathlib.Path(root) / path
                source.parent.mkdir(parents=True, exist_ok=True)
                source.write_text(f'namespace {{\n{own}\n}}  // namespace\nvoid Public();\n', encoding='utf-8')
            return [name for name, _ in check_names.clashes(root)]

    def test_a_name_of_two_sources_is_found_whatever_it_names(self):
        for other in ['int Size(char c) {', 'struct Size {', 'constexpr int Size = 1;', 'const char* Size[] = {']:
            self.assertEqual(self.clashes({'node/a.cc': 'int Size(int i) {', 'node/x/b.cc': other}), ['Size'], other)

    def test_other_rooms_and_members_may_have_it(self):
        self.assertEqual(self.clashes({'node/a.cc': 'int Size();', 'net/a.cc': 'int Size();', 'node/b.cc': 'int B::Size() {'}), [])


class ClassesTest(unittest.TestCase):
    def counts(self, source):
        return dict(check_classes.method_counts(source))

    def test_each_kind_of_method_counts_once(self):
        for method in ['void F();', 'int f() const { if (a) { G(); } return H(); }', 'A() : a_(1), b_{2}, c_{3} {}', '~A() = default;',
                       'void F(B b = {}, C c = C());', 'bool operator==(const A&) const = default;', 'bool operator<(A a) { return F(); }',
                       'template <class T = int>\nvoid F(T t) {}', 'std::function<void()> F();', '[[gnu::cold]] void F();']:
            self.assertEqual(self.counts(f'class A : public B {{\n public:\n{method}\n{method}\nint x_;\n}};'), {'A': 2}, method)

    def test_other_members_do_not_count(self):
        for member in ['int a_ = F();', 'B b_{F(), G()};', 'std::function<void(int)> f_;', '// F();', 'const char* s_ = "}F();";',
                       "int n_ = 1'000; char c_ = '}';", 'friend void F();', 'enum class E { kA = F() };', 'using G = void (*)();']:
            self.assertEqual(self.counts(f'struct A {{\n{member}\nvoid F();\n}};'), {'A': 1}, member)

    def test_a_nested_class_counts_on_its_own(self):
        self.assertEqual(self.counts('struct A::Parts : B { struct C { void F(); }; void G(); void H(); };'), {'A::Parts': 2, 'C': 1})

    def test_one_method_over_the_limit_fails(self):
        for extra in [0, 1]:
            with tempfile.TemporaryDirectory() as root, contextlib.redirect_stdout(io.StringIO()):
                source = pathlib.Path(root) / 'sim/check/steps/a.cc'
                source.parent.mkdir(parents=True)
                source.write_text('class A {' + 'void F();' * (check_classes.MAX_METHODS + extra) + '};', encoding='utf-8')
                self.assertEqual(check_classes.main([root]), extra)


if __name__ == '__main__':
    unittest.main()
