#!/usr/bin/env python3
"""`quorate-sim test`: lockstep, the SIM commands, clocks, faults of clients, threads, etcd, recordings, and programs that misbehave.

usage: programs_test.py QUORATE_SIM
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest
import xml.etree.ElementTree

SIM = pathlib.Path(sys.argv.pop(1)).resolve()
FIXTURE = pathlib.Path(__file__).resolve().parents[1] / 'fixtures' / 'recorded-programs-1.json'
QUIET = {'format': 1, 'about': 'No faults.'}
# A client that starts faster than redis-py.
LIBRARY = """
import os, sys, time, _socket
me = int(os.environ['QUORATE_CLIENT'])
link = None

def connect():
    global link, stream
    link = _socket.socket()
    link.connect(('127.0.0.1', int(os.environ['QUORATE_URL'].rsplit(':', 1)[1])))
    link.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_NODELAY, 1)
    stream = open(link.fileno(), 'rb', closefd=False)

def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b'*%d\\r\\n' % len(words) + b''.join(b'$%d\\r\\n%s\\r\\n' % (len(word), word) for word in words)

def unless_reset(action, *arguments):
    try:
        return action(*arguments)
    except ConnectionError:
        return b''

def read():
    global link
    line = unless_reset(stream.readline)
    if not line:
        link = None
        raise OSError('reset')
    kind, text = line[:1], line[1:-2]
    if kind == b'-':
        raise OSError(text.decode())
    if kind in b'$*' and text == b'-1':
        return None
    if kind == b'*':
        return [read() for _ in range(int(text))]
    return stream.read(int(text) + 2)[:-2] if kind == b'$' else int(text) if kind == b':' else text

def call(*words):
    if link is None:
        connect()
    unless_reset(link.sendall, encode(*words))
    return read()

def retry(*words):
    while True:
        try:
            return call(*words)
        except OSError:
            pass

def error(*words):
    try:
        return f'no error, but {call(*words)}'
    except OSError as failure:
        return str(failure)
"""
COUNT = "for _ in range(10): retry('INCR', 'hits')"
AUDIT = "assert call('GET', 'hits') == b'30', 'counted <b>twice</b>'"


def processes_with(word):
    found = []
    for path in pathlib.Path('/proc').glob('[0-9]*/cmdline'):
        try:
            found += [path] if word.encode() in path.read_bytes() else []
        except OSError:
            pass
    return found


class ProgramsCase(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / 'tmp').mkdir()
        self.programs = 0

    def program(self, source):
        self.programs += 1
        (self.directory / f'p{self.programs}.py').write_text(LIBRARY + textwrap.dedent(source))
        return f'{sys.executable} -IS p{self.programs}.py'

    def scenario(self, **keys):
        (self.directory / 'scenario.json').write_text(json.dumps({**QUIET, **keys}))
        return 'scenario.json'

    def sim(self, *words, code=0):
        done = subprocess.run([SIM, *map(str, words)], cwd=self.directory, text=True, errors='replace', stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env={**os.environ, 'TMPDIR': str(self.directory / 'tmp')}, check=False)
        stories = [story.read_text(errors='replace') for story in self.directory.glob('quorate-sim-failures/*/story.txt')]
        self.assertEqual(done.returncode, code, '\n'.join([done.stdout, *stories]))
        self.assertEqual(list((self.directory / 'tmp').iterdir()), [])
        return done.stdout

    def suite(self, client, *words, seeds=4, code=0):
        return self.sim('test', '--client', self.program(client), '--seeds', seeds, '--first-seed', 1, *words, code=code)

    def alone(self, client, code=0):
        return self.suite(client, self.scenario(), '--clients', 1, seeds=1, code=code)

    def digest(self, client, *words):
        return re.search(r'^digest +(\w+)', self.suite(client, *words, seeds=6), re.MULTILINE)[1]


class ProgramsTest(ProgramsCase):
    def test_a_failure_is_shrunk_drawn_and_replayed_without_the_programs(self):
        said = self.suite(COUNT, self.scenario(programs={'lost_reply': 0.1}), '--check', self.program(AUDIT),
                          '--json', 'r.json', '--junit', 'r.xml', seeds=12, code=1)
        self.assertRegex(said, r'CHECK: the check \(c4\) exited with code 1: AssertionError: counted <b>twice</b> '
                               r'\| .* test \S*scenario.json --client')
        self.assertRegex(said, r'safety-CHECK shrunk to .* 1 fault,')
        folder = self.directory / 'quorate-sim-failures' / 'safety-CHECK'
        story = (folder / 'story.txt').read_text()
        self.assertRegex(story, r'Needed faults: +c\d loses the reply to its command #\d+, INCR "hits"')
        self.assertRegex(story, r'c\d ran INCR "hits" -> unknown: connection reset \(the reply is lost: ok \d+\)')
        self.assertIn('Traceback (most recent call last)', story)
        page = (folder / 'report.html').read_text()
        self.assertIn('INCR', page)
        self.assertNotIn('<b>twice', page)
        findings = json.loads((self.directory / 'r.json').read_text())['findings']
        self.assertEqual(len(findings), len(xml.etree.ElementTree.parse(self.directory / 'r.xml').findall('.//failure')))
        again = subprocess.run(findings[0]['replay'].replace('  #', ' --shrink 0 #'), shell=True, cwd=self.directory,
                               capture_output=True, check=False)
        self.assertEqual(again.returncode, 1)
        once = 'if redis.call("SETNX", KEYS[1], 1) == 1 then redis.call("INCR", "hits") end'
        fixed = f"for n in range(10): retry('EVAL', {once!r}, 1, f'{{me}}:{{n}}')"
        self.sim('test', folder / 'shrunk.json', '--client', self.program(fixed), '--check', self.program(AUDIT))
        for file in self.directory.glob('*.py'):
            file.unlink()
        for name in ('shrunk.json', 'resolved.json'):
            self.assertIn('counted <b>twice</b>', self.sim('replay', folder / name, code=1))

    def test_hashes_and_sets(self):
        client = """
            for n in range(5):
                retry('SADD', 'seen', f'{me}:{n}')
                retry(*ADD_ONE)
            retry('SADD', f'busy{me}', 1)
            retry('SREM', f'busy{me}', 1)
            """
        audit = self.program("assert [call('HGET', 'cart', 'apples'), call('SCARD', 'seen'), call('EXISTS', 'busy0')] == [b'15', 15, 0]")
        once = 'if redis.call("HSETNX", "cart", ARGV[1], 1) == 1 then redis.call("HINCRBY", "cart", "apples", 1) end'
        scenario = self.scenario(programs={'lost_reply': 0.2})
        self.suite(client.replace('ADD_ONE', f"['EVAL', {once!r}, 0, f'{{me}}:{{n}}']"), scenario, '--check', audit, seeds=2)
        self.suite(client.replace('ADD_ONE', "['HINCRBY', 'cart', 'apples', 1]"), scenario, '--check', audit, seeds=2, code=1)
        story = (self.directory / 'quorate-sim-failures' / 'safety-CHECK' / 'story.txt').read_text()
        self.assertRegex(story, r'Needed faults: +c\d loses the reply to its command #\d+, HINCRBY "cart"')

    def test_a_stored_recording_replays_and_one_that_no_longer_fits_is_unknown(self):
        self.assertIn('client 0 (c0) exited with code 3: counted twice', self.sim('replay', FIXTURE, code=1))
        recording = json.loads(FIXTURE.read_text())
        recording['script']['programs']['faults'] = []
        (self.directory / 'edited.json').write_text(json.dumps(recording))
        self.assertIn('client 0 gets ok 1 for INCRBY "a\\', self.sim('replay', 'edited.json', code=5))

    def test_the_run_depends_on_the_seed_alone(self):
        client = """
            for n in range(8):
                token = os.urandom(os.urandom(1)[0] + 1).hex()
                retry('SET', f'k{me}', token)
                retry('EVAL', 'return redis.call("GET", KEYS[1]) == ARGV[1]', 1, f'k{me}', token)
                try:
                    call('INCR', 'n')
                    data = b''.join(encode('INCR', 'n') for _ in range(3))
                    for at in range(0, len(data), PIECE):
                        link.sendall(data[at:at + PIECE])
                        time.sleep(0.0005)
                    [read() for _ in range(3)]
                except OSError:
                    link = None
            """
        whole = self.digest(client.replace('PIECE', '1000'), '--no-preload', '-j', 1)
        self.assertEqual(whole, self.digest(client.replace('PIECE', '17'), '--no-preload', '-j', 3))
        self.assertEqual(self.digest(client.replace('PIECE', '17'), '-j', 1), self.digest(client.replace('PIECE', '17'), '-j', 3))

    def test_shards_merge_unless_their_programs_differ(self):
        client = self.program(COUNT)
        words = ('test', '--seeds', 6, '--first-seed', 1, '--client')
        self.sim(*words, client, '--json', 'whole.json')
        for name, shard, command in (('a', 0, client), ('b', 1, client), ('c', 1, client + ' other')):
            self.sim(*words, command, '--shard', f'{shard}/2', '--json', f'{name}.json')
        self.sim('merge', 'a.json', 'b.json', '--json', 'merged.json')
        self.assertEqual((self.directory / 'merged.json').read_text(), (self.directory / 'whole.json').read_text())
        self.sim('merge', 'a.json', 'c.json', code=64)

    def test_setup_clients_and_check_run_in_order_and_share_a_directory(self):
        setup = "[call('SET', f'k{n}', n) for n in range(300)]; open(os.environ['QUORATE_DIR'] + '/log', 'x').write('s')"
        client = "assert retry('DBSIZE') == 300; open(os.environ['QUORATE_DIR'] + '/log', 'a').write(str(me))"
        check = """
            assert sorted(open(os.environ['QUORATE_DIR'] + '/log').read()) == list('01234s')
            assert os.environ['QUORATE_CLIENTS'] == '5' and 1 <= int(os.environ['QUORATE_SEED']) <= 4
            """
        self.suite(client, '--clients', 5, '--setup', self.program(setup), '--check', self.program(check))
        said = self.suite(COUNT, '--setup', 'echo no; exit 7', code=1)
        self.assertIn('SETUP: the setup (c3) exited with code 7 before its first command: no', said)

    def test_the_simulated_clock_events_and_assertions(self):
        said = self.alone("""
            call('SET', 'k', 'v', 'PX', 30000)
            before = call('SIM.EVENT', 'went', 'to sleep')
            assert call('SIM.TIME') == before == time.time_ns() // 1000000
            call('SIM.SLEEP', 31000)
            assert call('SIM.TIME') == before + 31000 and call('GET', 'k') is None
            assert call('SIM.EVENTS') == [[before, 0, b'went to sleep']]
            until = call('SIM.TIME') + 20
            while call('SIM.TIME') < until:
                pass
            assert 'milliseconds' in error('SIM.SLEEP', 0.5) and 'syntax' in error('SIM.WHAT') and 'not supported' in error('KV.WATCH', 'k')
            call('SIM.ASSERT', 1, 'holds')
            call('SIM.ASSERT', 0, 'does not hold')
            """, code=1)
        self.assertIn('client 0 (c0) failed SIM.ASSERT: does not hold', said)

    def test_commands_are_those_of_a_node(self):
        self.alone("""
            assert call('HELLO', 2)[:2] == [b'server', b'redis'] and b'redis_version' in call('INFO')
            assert 'time limit of 1000 ms' in error('EVAL', 'while true do end', 0)
            assert 'time limit' in error('EVAL', 'local s = string.rep("x", 1e6) for i = 1, 1e9 do local t = s .. i end', 0)
            assert 'unknown command' in error('LPUSH', 'k', 1) and 'TOOBIG' in error('SET', 'k', 'v' * 3_000_000)
            call('SET', 'large', bytes(range(256)) * 4000)
            assert call('MGET', *['large'] * 3) == [bytes(range(256)) * 4000] * 3
            call('MSET', *(word for n in range(40) for word in (f'key{n}', n)))
            name = call('SCRIPT', 'LOAD', 'return 42')
            cursor, keys = call('SCAN', 0, 'MATCH', 'key*')
            while cursor != b'0':
                connect()  # to the next node
                assert call('EVALSHA', name, 0) == 42
                cursor, more = call('SCAN', cursor, 'MATCH', 'key*')
                keys += more
            assert len(keys) == 40
            call('NS.CREATE', 'carts', 'eventual')
            connect()
            assert call('SELECT', 1) == call('SET', 'a', 1) == b'OK' and call('WAIT', 2, 0) == 2
            assert [call('WATCH', 'a'), call('UNWATCH'), call('NS.MODE', 'carts', 'strong')] == [b'OK', b'OK', b'STARTED']
            call('SIM.SLEEP', 5000)
            assert [call('MULTI'), call('RENAME', 'a', 'b'), call('EXEC')] == [b'OK', b'QUEUED', [b'OK']]
            assert call('CLUSTER.TRANSFER', 'default') == call('FLUSHALL') == call('QUIT') == b'OK' and error('PING') == 'reset'
            connect()
            link.sendall(b'PING\\r\\n*1\\r\\n$x\\r\\n')
            assert read() == b'PONG' and 'Protocol error' in error('PING')
            """)

    def test_a_client_that_polls_with_real_sleeps_outwaits_a_long_lock_in_few_attempts(self):
        self.alone("""
            call('SET', 'lock', 'other', 'PX', 30000)
            attempts = 0
            while not call('SET', 'lock', os.urandom(8), 'NX'):
                attempts += 1
            assert 5 < attempts < 20, attempts
            """)

    def test_commands_that_make_progress_are_not_delayed_as_polls(self):
        self.alone("""
            for command in (('EVAL', 'redis.call("INCR", KEYS[1])', 1, 'n'), ('SETBIT', 'bits', '#', 1), ('GETBIT', 'none', '#'),
                            ('EVAL', 'return redis.call("GET", KEYS[1])', 1, '#'), ('GET', 'absent')):
                before = call('SIM.TIME')
                assert not any([call(*(n if word == '#' else word for word in command)) for n in range(100)])
                assert call('SIM.TIME') < before + 5000, command
            """)

    def test_a_script_that_polls_is_delayed_and_the_story_shows_it(self):
        self.alone("""
            call('SET', 'lock', 'other', 'PX', 30000)
            attempts = 0
            while not call('EVAL', 'return redis.call("SETNX", KEYS[1], ARGV[1])', 1, 'lock', os.urandom(8)):
                attempts += 1
            sys.exit(1 if 5 < attempts < 20 else 0)
            """, code=1)
        self.assertRegex((self.directory / 'quorate-sim-failures/safety-CLIENT/story.txt').read_text(), r'-> ok 0 \(1\d times, until ')

    def test_a_failure_replays_after_binary_output_and_a_setup_that_outlasts_the_horizon(self):
        self.suite("retry('GET', 'k'); os.write(1, b'caf\\xe9'); sys.exit(1)", '--setup', self.program("call('SIM.SLEEP', 61000)"), code=1)
        shrunk = self.directory / 'quorate-sim-failures/safety-CLIENT/shrunk.json'
        self.assertIn('exited with code 1: caf', self.sim('replay', shrunk, code=1))
        self.assertIn('needs its programs', self.sim('shrink', shrunk, code=64))

    def test_a_schedule_that_the_clients_do_not_reach_is_warned_about(self):
        scenario = self.scenario(schedule=[{'at': '9s', 'do': 'crash', 'node': 1}], time={'horizon': '20s'})
        self.assertIn('the clients ended before the schedule did', self.suite(COUNT, scenario, '--strict', code=4))
        self.suite(COUNT + "\ncall('SIM.SLEEP', 10000)", scenario, '--strict')

    def test_the_bundled_scenario_has_what_applications_meet(self):
        client = """
            for n in range(15):
                before = retry('SIM.TIME')
                try:
                    call('SET', 'lock', n, 'PX', 20000)
                    seen = 'paused' if call('SIM.TIME') > before + 20000 else ''
                except OSError as failure:
                    seen = str(failure).split()[0]
                open('seen', 'a').write(seen + ' ')
            """
        self.suite(client, '--json', 'r.json', seeds=40)
        self.assertGreaterEqual(set((self.directory / 'seen').read_text().split()), {'paused', 'reset', 'INDOUBT'})
        report = json.loads((self.directory / 'r.json').read_text())
        self.assertGreater(report['marks']['leader.changed']['runs'], 10)
        for fault in ('network.partition', 'process.crash', 'programs.lost_request', 'programs.lost_reply'):
            self.assertGreater(report['injected'][fault], 5, fault)

    def test_a_program_that_never_connects_is_warned_about(self):
        self.assertIn('a program must connect to QUORATE_URL', self.sim('test', '--client', 'true', '--seeds', 2, '--strict', code=4))

    def test_a_program_that_cannot_start_hangs_or_floods_ends_the_suite(self):
        self.assertRegex(self.sim('test', '--client', './absent', code=64), r'client 0 cannot start .*absent')
        self.assertRegex(self.suite(COUNT, '--check', './absent', code=64), r'the check cannot start')
        for client, message in (("call('GET', 'k'); print('waiting', flush=True); read()",
                                 'client 0 hangs: .* 1 s of real time.*waiting'),
                                ("while True: print('y' * 100000)", 'client 0 floods the simulator: it has printed more than 64 MiB'),
                                ("links = [connect() or link for _ in range(300)]; read()", 'more than 200 open connections'),
                                ("while True: call('SIM.EVENT', 'x' * 100000)", 'floods the simulator: .* 20 MiB'),
                                ("while True: call('PING')", 'floods the simulator: .* 100000 commands')):
            said = self.suite(client, '--program-timeout', 1 if 'waiting' in client else 60,
                              *['--no-preload'] * ('PING' in client or 'waiting' in client), seeds=200, code=124)
            self.assertRegex(said, message)
            self.assertIn('1 of 1 run failed', said)

    def test_a_program_that_is_not_deterministic_is_named(self):
        client = "for bit in open('/dev/urandom', 'rb').read(40): retry('INCR' if me != 1 or bit % 2 else 'GET', 'n')"
        self.assertRegex(self.suite(client, seeds=200, code=3),
                         r'client 1 is not deterministic: it sent (INCR|GET) "n", and with the same seed it sent')
        (story,) = self.directory.glob('quorate-sim-failures/*DETERMINISM/story.txt')
        self.assertRegex(story.read_text(), r'c1 ran (INCR|GET) "n"')
        self.sim('replay', story.with_name('resolved.json'))

    def test_a_run_that_exceeds_a_limit_is_recorded_with_its_faults(self):
        client = "print(error('INCR', 'n'), flush=True); links = [connect() or link for _ in range(300)]; read()"
        self.suite(client, self.scenario(programs={'lost_reply': 1}), '--clients', 1, code=124)
        (story,) = self.directory.glob('quorate-sim-failures/*TIME/story.txt')
        self.assertRegex(story.read_text(),
                         r'(?s)Faults:.* c0 loses the reply.*c0 ran INCR "n" -> unknown.*client 0 \(c0\) ends with:\nreset')
        self.assertIn('client 0 floods the simulator', self.sim('replay', story.with_name('resolved.json'), code=5))

    def test_each_failed_run_is_recorded(self):
        client = "seed = int(os.environ['QUORATE_SEED']); call('GET', 'k'); sys.exit(f'seed {seed}' if seed != 2 else 0)"
        recordings = self.directory / 'out/safety-CLIENT/recordings'
        for seeds, failed in ((4, [1, 3, 4]), (2, [1])):
            self.suite(client, self.scenario(), '--clients', 1, '--shrink', 0, '--out', 'out', seeds=seeds, code=1)
            self.assertEqual(sorted(file.name for file in recordings.iterdir()), [f'seed-{seed}.json' for seed in failed])
            self.assertIn(f'code 1: seed {failed[-1]}', self.sim('replay', recordings / f'seed-{failed[-1]}.json', code=1))
        self.suite(client, recordings / 'seed-1.json', '--shrink', 0, '--out', 'out', seeds=1, code=1)
        self.assertIn('code 1: seed 1', self.sim('replay', recordings / 'seed-1.json', code=1))

    def test_a_calm_run_has_one_kind_of_fault(self):
        scenario = self.scenario(network={'partition': {'mtbf': '50ms'}, 'loss': 0.1}, process={'crash': {'mtbf': '200ms'}},
                                 programs={'calm': 1, 'lost_reply': 0.4, 'pause': {'swarm': [0, 0.4], 'off': 0.99}})
        client = self.program(COUNT)
        seen = set()
        for seed in range(8):
            self.sim('test', scenario, '--client', client, '--kill', '--concurrent', '--seeds', 1, '--first-seed', seed,
                     '--json', 'r.json')
            # The report lists every fault that was possible.
            (kind,) = json.loads((self.directory / 'r.json').read_text())['injected'].keys() - {'programs.reset'}
            seen.add(kind)
        self.assertEqual(seen, {'programs.lost_reply', 'programs.pause', 'programs.kill'})

    def test_no_process_is_left_behind(self):
        mark = f'987.{os.getpid()}'
        self.sim('test', '--client', f'setsid sleep {mark} & sleep {mark} &', '--seeds', 3)
        self.assertEqual(processes_with(mark), [])
        for sent in (signal.SIGINT, signal.SIGKILL):
            command = f'setsid sleep {mark} & touch started{sent}; sleep {mark}'
            with subprocess.Popen([SIM, 'test', '--client', command, '--program-timeout', '600', '--no-preload'], cwd=self.directory,
                                  stdout=subprocess.DEVNULL, env={**os.environ, 'TMPDIR': str(self.directory)}) as simulator:
                while not (self.directory / f'started{sent}').exists():
                    time.sleep(0.01)
                simulator.send_signal(sent)
            deadline = time.monotonic() + 30
            while processes_with(mark) and time.monotonic() < deadline:
                time.sleep(0.01)
            self.assertEqual(processes_with(mark), [])

    def story(self, kind):
        return (self.directory / f'quorate-sim-failures/safety-{kind}/story.txt').read_text()

    def recorded(self, kind, name='shrunk'):
        return json.loads((self.directory / f'quorate-sim-failures/safety-{kind}/{name}.json').read_text())['script']['programs']

    def test_sleeps_and_timeouts_take_simulated_time(self):
        self.alone("""
            import select, signal, struct, subprocess, threading
            def spin():
                end = time.time() + 100
                while time.time() < end:
                    pass
            def receive():
                link.setsockopt(_socket.SOL_SOCKET, _socket.SO_RCVTIMEO, struct.pack('ll', 100, 0))
                try:
                    link.recv(1)
                except BlockingIOError:
                    link.setsockopt(_socket.SOL_SOCKET, _socket.SO_RCVTIMEO, bytes(16))
            def alarm():
                signal.signal(signal.SIGALRM, lambda *_: None)
                signal.alarm(100)
                signal.pause()
            def fork():
                os.waitpid(os.fork() or time.sleep(100) or os._exit(0), 0)
            def thread():
                timer = threading.Timer(100, int)
                timer.start()
                timer.join()
            for wait in (lambda: time.sleep(100), lambda: select.select([link], [], [], 100), lambda: select.poll().poll(100000),
                         lambda: select.epoll().poll(100), lambda: signal.sigtimedwait([signal.SIGUSR1], 100),
                         lambda: subprocess.run('sleep 100', shell=True), spin, receive, alarm, fork, thread):
                call('SET', 'short', 1, 'EX', 98)
                call('SET', 'long', 1, 'EX', 105)
                before = time.monotonic()
                wait()
                assert 100 <= time.monotonic() - before < 104 and call('MGET', 'short', 'long') == [None, b'1'], wait
            """)

    def test_random_bytes_follow_from_the_seed_and_never_repeat(self):
        client = "os.waitpid(pid, 0) if (pid := os.fork()) else 0; open('bytes', 'a').write(os.urandom(8).hex() + ' ')"
        self.suite(client, self.scenario(), '--concurrent', '-j', 1, seeds=2)
        first = (self.directory / 'bytes').read_text().split()
        self.suite(client, self.scenario(), '--concurrent', '-j', 1, seeds=2)
        self.assertEqual((len(set(first)), (self.directory / 'bytes').read_text().split()), (12, first * 2))

    def test_a_real_sleep_is_warned_about_unless_the_run_is_paced(self):
        client = self.program("call('SET', 'lock', 1, 'PX', 100); time.sleep(0.3); assert call('GET', 'lock')")
        words = ('test', self.scenario(), '--clients', 1, '--seeds', 1, '--shrink', 0, '--strict', '--client')
        self.sim(*words, client, code=1)
        self.assertIn('a client slept on the real clock', self.sim(*words, f'env -u LD_PRELOAD {client}', code=4))
        self.sim(*words, f'env -u LD_PRELOAD {client}', '--real-time', code=1)

    def test_think_time_and_pauses_fire_no_timeout(self):
        self.suite("""
            import select
            connect()
            for command in [('INCR', 'n'), ('SIM.SLEEP', 1000)] * 5:
                link.sendall(encode(*command))
                assert select.select([link], [], [], 0.1)[0] and read()
            """, self.scenario(programs={'think': '500ms', 'pause': 0.3}), seeds=2)

    def test_a_killed_client_starts_again_and_its_output_is_kept(self):
        client = """
            print('start', os.environ['QUORATE_RESTARTS'], flush=True)
            for _ in range(5):
                call('INCR', 'orders')
                call('INCR', 'outbox')
            """
        words = (self.scenario(), '--clients', 1, '--check', self.program("assert call('GET', 'orders') == call('GET', 'outbox')"))
        self.suite(client, *words)
        self.suite(client, *words, '--kill', '--fail-fast', seeds=50, code=1)
        self.assertRegex(self.story('CHECK'), r'c0 is killed just (after .* INCR "orders"|before .* INCR "outbox")')
        self.assertEqual([step['output'] for step in self.recorded('CHECK')['steps'] if step['program'] == 0 and 'output' in step],
                         ['start 0%0a', 'start 1%0a'])

    def test_a_held_command_arrives_after_its_client_has_retried(self):
        client = """
            import select
            for n in range(5):
                while True:
                    connect()
                    link.sendall(encode('SET', 'k', n))
                    if select.select([link], [], [], 1)[0] and unless_reset(link.recv, 100):
                        break
            """
        for fault in ('hold', 'late_request'):
            self.suite(client, self.scenario(programs={fault: 0.3}), '--clients', 1, '--fail-fast',
                       '--check', self.program("assert call('GET', 'k') == b'4'"), seeds=50, code=1)
            self.assertEqual([one['do'] for one in self.recorded('CHECK')['faults']], [fault])
            self.sim('replay', 'quorate-sim-failures/safety-CHECK/shrunk.json', code=1)

    def test_a_pause_outlasts_a_long_ttl_that_a_script_sets(self):
        self.suite("""
            call('EVAL', 'return redis.call("SET", KEYS[1], 1, "NX", "PX", 5 * 60000)', 1, 'lock')
            assert all(call('GET', 'lock') for _ in range(3))
            """, self.scenario(programs={'pause': 0.5}), '--clients', 1, '--fail-fast', '--shrink', 0, seeds=20, code=1)

    def test_threads_race_and_the_failure_replays(self):
        client = """
            import threading
            def add():
                own = _socket.socket()
                own.connect(('127.0.0.1', int(os.environ['QUORATE_URL'].rsplit(':', 1)[1])))
                own.sendall(encode('GET', 'n'))
                own.sendall(encode('SET', 'n', max(int(own.recv(100).split()[-1].strip(b'$')), 0) + 1))
                own.recv(100)
            for thread in [threading.Thread(target=add) for _ in range(3)]:
                thread.start()
            """
        self.suite(client, self.scenario(), '--clients', 1, '--check', self.program("assert call('GET', 'n') == b'3'"), seeds=2, code=1)
        self.assertTrue(any(step.get('overlaps') for step in self.recorded('CHECK')['steps']))
        self.sim('replay', 'quorate-sim-failures/safety-CHECK/shrunk.json', code=1)

    def test_etcd_leases_and_watches_work_on_the_keys_of_redis_and_replay(self):
        said = self.alone("""
            import json
            def post(path, **request):
                own = _socket.socket()
                own.connect(('127.0.0.1', int(os.environ['QUORATE_ETCD'].rsplit(':', 1)[1])))
                body = json.dumps(request)
                own.sendall(f'POST /v3/{path} HTTP/1.1\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}'.encode())
                assert own.recv(1000).startswith(b'HTTP/1.1 200')
                return own
            post('lease/grant', ID=7, TTL=30)
            post('kv/put', key='aw==', value='dg==', lease=7)
            assert call('GET', 'k') == b'v'
            before = time.time()
            assert b'DELETE' in post('watch', create_request={'key': 'aw=='}).recv(1000) and 29 < time.time() - before < 33
            sys.exit('all is well')
            """, code=1)
        self.assertIn('all is well', said)
        self.assertIn('all is well', self.sim('replay', 'quorate-sim-failures/safety-CLIENT/shrunk.json', code=1))

    def test_a_recording_of_version_2_replays(self):
        self.assertIn('the outbox has lost', self.sim('replay', FIXTURE.with_name('recorded-programs-2.json'), code=1))

    def test_the_faults_of_a_file_follow_their_commands_and_a_pass_says_that_they_may_miss(self):
        words = ('--clients', 1, '--check', self.program("assert call('GET', 'hits') == b'1'"))
        self.suite("retry('INCR', 'hits')", self.scenario(programs={'lost_reply': 0.3}), *words, '--fail-fast', seeds=50, code=1)
        shutil.copy(self.directory / 'quorate-sim-failures/safety-CHECK/shrunk.json', self.directory)
        self.suite("retry('GET', 'k'); retry('INCR', 'hits')", 'shrunk.json', *words, '--shrink', 0, seeds=1, code=1)
        said = self.suite("retry('INCRBY', 'hits', 1)", 'shrunk.json', *words, seeds=1)
        self.assertIn('client 0 sent INCRBY where the file has INCR', said)

    def test_a_copy_of_the_simulator_has_its_scenario_and_its_clock(self):
        (self.directory / 'a/b').mkdir(parents=True)
        copy = shutil.copy(SIM, self.directory / 'a/b')
        subprocess.run([copy, 'test', '--client', 'sleep 1000', '--seeds', '1'], cwd=self.directory, stdout=subprocess.DEVNULL, check=True)

    def test_wrong_usage(self):
        self.assertIn('needs --client', self.sim('test', code=64))
        self.assertIn('--clients: must be at most 64', self.sim('test', '--client', 'true', '--clients', 65, code=64))
        self.assertIn('was recorded with 1', self.sim('test', FIXTURE, '--client', 'true', '--clients', 2, code=64))
        self.assertIn('in quotes', self.sim('test', '--client', 'python3', 'worker.py', code=64))
        self.assertIn('unknown option --client', self.sim('run', '--client', 'true', code=64))


if __name__ == '__main__':
    unittest.main()
