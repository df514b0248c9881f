#!/usr/bin/env python3
"""The clock and the date of programs under `quorate-sim test`, and the clock library against the real C library.

usage: program_time_test.py QUORATE_SIM LIBC_CALLS
"""
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest

SIM, LIBC_CALLS = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
LIBRARY = """
import os, sys, time, _socket
link = _socket.socket()
link.connect(('127.0.0.1', int(os.environ['QUORATE_URL'].rsplit(':', 1)[1])))

def call(*words):
    link.sendall(' '.join(map(str, words)).encode() + b'\\r\\n')
    reply = link.recv(1000).split()[-1]
    return int(reply[1:]) if reply[:1] == b':' else reply
"""
SHRUNK = 'quorate-sim-failures/safety-CLIENT/shrunk.json'


class SlowHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(0.2)
        self.wfile.write(b'done')


class ProgramTimeTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.python = sys.executable
        self.scenario()

    def scenario(self, **keys):
        (self.directory / 's.json').write_text(json.dumps({'format': 1, 'about': 'A test.', **keys}))

    def run_here(self, *words, code=0):
        done = subprocess.run(list(map(str, words)), cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def program(self, source):
        (self.directory / 'p.py').write_text(LIBRARY + textwrap.dedent(source))
        return f'{self.python} -IS p.py'

    def suite(self, command, *words, clients=1, code=0):
        return self.run_here(SIM, 'test', 's.json', '--client', command, '--clients', clients, '--seeds', 1, '--first-seed', 1,
                             '--program-timeout', 60, *words, code=code)

    def test_each_call_returns_what_the_real_library_returns(self):
        real = self.run_here(LIBC_CALLS, 50)
        self.scenario(programs={'clock_skew': '1h', 'clock_offset': 1})  # waits until a date must follow the program's own clock
        self.suite(f'{LIBC_CALLS} 10000 | cat > calls.$$; mv calls.$$ calls', '-j', 1, '--concurrent')
        simulated = [line.split('|') for line in (self.directory / 'calls').read_text().splitlines()]
        self.assertNotRegex(real, 'WRONG|EARLY')
        self.assertGreater(len(simulated), 100)
        self.assertCountEqual([result for result, _ in simulated], [line.split('|')[0] for line in real.splitlines()])
        self.assertEqual([result for result, late_ns in simulated if int(late_ns) > 60e6], [])

    def test_abseil_need_not_measure_the_frequency_of_the_processor(self):
        self.suite(self.program("assert int(open('/sys/devices/system/cpu/cpu0/tsc_freq_khz').read()) > 0"))

    def test_no_two_readings_are_equal(self):
        self.scenario(programs={'think': '0s'})
        self.suite(self.program("""
            for key in [time.time_ns() // 1000 for _ in range(20)]:
                assert call('SETNX', key, 1)
            for clock in (time.time, time.monotonic, time.perf_counter):
                for wait in (lambda: time.sleep(0.01), lambda: call('SIM.SLEEP', 10)):
                    readings = [clock() for _ in range(500)]
                    assert readings == sorted(set(readings))
                    wait()
                    assert clock() - readings[-1] >= 0.01
            """), clients=2)

    def test_many_readings_keep_the_clock_near_that_of_the_cluster(self):
        self.suite(self.program("""
            readings = [time.time() for _ in range(150000)]
            assert abs(call('SIM.TIME') - readings[-1] * 1000) < 4 and readings[-1] - readings[0] < 1
            """))

    def test_files_age_on_the_simulated_clock_of_all_programs(self):
        client = self.program("""
            def age(path):
                return time.time() - os.path.getmtime(path)
            assert sys.argv[1:] or 0 <= age('p.py') < 600
            os.chdir(os.environ['QUORATE_DIR'])
            assert 100 <= age('old') < 101
            for _ in range(3):
                os.close(os.open('lock', os.O_CREAT | os.O_EXCL))
                assert 0 < age('lock') < 0.01
                time.sleep(60)
                assert 60 < age('lock') < 61
                os.unlink('lock')
            """)
        setup = ('--setup', 'echo > $QUORATE_DIR/old; sleep 100')
        self.suite(client, *setup)
        self.suite(client + ' past', *setup, '--date', '2001-02-03')

    @unittest.skipUnless(shutil.which('openssl'), 'needs openssl')
    def test_a_fresh_certificate_is_valid(self):
        self.run_here(*'openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=test -days 1'.split())
        self.suite('openssl verify -CAfile cert cert')
        self.scenario(programs={'clock_skew': '1h', 'clock_offset': 1})
        self.run_here(SIM, 'test', 's.json', '--client', 'openssl verify -CAfile cert cert', '--seeds', 6, '--first-seed', 1)

    def test_the_replay_command_and_the_recording_repeat_the_date(self):
        client = self.program("""
            call('SET', 'k', 1, 'EXAT', int(time.time()) + 60)
            assert 58 <= call('TTL', 'k') <= 60
            sys.exit(f'now {time.time_ns()}')
            """)
        failure, replay = re.search(r'(now \d+) \| (.* --date \S*20\d\d-.*)', self.suite(client, code=1)).groups()
        shutil.copy((self.directory / SHRUNK).with_name('resolved.json'), self.directory)
        self.assertIn('now 41024447', self.suite(client, '--date', '2099-12-31T23:59:00Z', code=1))
        self.assertIn(failure, self.run_here('sh', '-c', replay, code=1))
        self.assertIn(failure, self.run_here(SIM, 'test', 'resolved.json', '--client', client, '--shrink', 0, code=1))
        self.assertIn(failure, self.run_here(SIM, 'replay', 'resolved.json', code=1))

    def test_a_program_with_the_real_clock_has_the_date_of_the_cluster(self):
        self.scenario(schedule=[{'at': '100ms', 'do': 'pause', 'node': 1, 'for': '1ms'}])
        said = self.suite('env -u LD_PRELOAD ' + self.program("""
            call('SET', 'k', 1, 'EXAT', int(time.time()) + 600)
            sys.exit('in step' if 590 < call('PTTL', 'k') / 1000 < 700 else 'apart')
            """), code=1)
        self.assertRegex(said, r'in step \| .* --date now .*--real-time')
        self.assertIn(' 0 faults', said)
        self.assertIn('in step', self.run_here(SIM, 'replay', SHRUNK, code=1))

    def test_wrong_clocks_stay_within_their_bound_and_only_the_wall_clock_is_wrong(self):
        self.scenario(programs={'clock_skew': '1h', 'clock_offset': 1, 'clock_step': 0.3})
        client = self.program("""
            started = time.monotonic() * 1000 - call('SIM.TIME')
            for _ in range(15):
                now = call('SIM.TIME')
                assert abs(time.monotonic() * 1000 - now - started) < 3
                print(os.environ['QUORATE_SEED'], sys.argv[1], time.time_ns() // 1000000 - now, file=open('errors', 'a'))
                call('INCR', 'n')
            """)
        for bound in (2000, 0):
            self.run_here(SIM, 'test', 's.json', '--client', f'{client} client', '--setup', f'{client} other', '--check', f'{client} other',
                          '--seeds', 4, '--first-seed', 1, '--concurrent', '--program-timeout', 60, '--clock-skew', f'{bound}ms')
            rows = [line.split() for line in (self.directory / 'errors').read_text().splitlines()]
            (self.directory / 'errors').unlink()
            self.assertLessEqual({error for _, role, error in rows if role == 'other'}, {'0', '1'})
            runs = [[int(error) for seed, _, error in rows if seed == str(run)] for run in range(1, 5)]
            self.assertAlmostEqual(max(max(errors) - min(errors) for errors in runs), bound, delta=1)
            self.assertEqual(min(map(min, runs)) < 0 and max(map(max, runs)) > 1 and len(set(runs[0])) > 3, bound > 0)

    def test_a_wrong_clock_is_shrunk_named_and_replayed(self):
        client = self.program("""
            for _ in range(10):
                call('INCR', 'n')
                assert abs(time.time() * 1000 - call('SIM.TIME')) < 100, 'a wrong clock'
            """)
        for key, fault in (('clock_offset', 'starts with its clock set'), ('clock_step', 'has its clock set')):
            self.scenario(programs={'clock_skew': '30s', 'clock_offset': 0, 'clock_step': 0, key: 1, 'pause': 0.2})
            self.assertIn('passes without faults', self.suite(client, clients=2, code=1))
            story = (self.directory / SHRUNK).with_name('story.txt').read_text()
            self.assertRegex(story, rf'Needed faults: +c\d {fault} 1\d\d ms (ahead|behind).*\nRun:')
            self.assertIn('a wrong clock', self.run_here(SIM, 'replay', SHRUNK, code=1))
            self.suite(client, '--clock-skew', '90ms', '--strict', clients=2)
        self.assertIn('run new seeds', self.run_here(SIM, 'test', SHRUNK, '--client', client, '--clock-skew', '90ms', code=64))

    def test_a_service_keeps_its_wrong_clock_through_a_restart(self):
        self.scenario(programs={'clock_skew': '1h', 'clock_offset': 1, 'clock_step': 0, 'sigkill': 1, 'signal_every': '1s'})
        service = self.program("""
            print(time.time_ns() // 1000000 - call('SIM.TIME'), file=open('errors', 'a'), flush=True)
            time.sleep(1000)
            """)
        self.suite('sleep 8', '--service', service, '--services', 1)
        errors = [int(error) for error in (self.directory / 'errors').read_text().split()]
        self.assertGreater(len(errors), 4)
        self.assertLessEqual(max(errors) - min(errors), 1)
        self.assertGreater(abs(errors[0]), 1)

    def test_a_pass_tells_why_no_clock_was_wrong(self):
        client = self.program("call('GET', 'k')")
        self.assertIn('wrong client clocks (add --clock-skew)', ' '.join(self.suite(client, '--verbose').split()))
        said = self.suite(client, '--verbose', '--clock-skew', '1h', '--no-preload')
        self.assertRegex(' '.join(said.split()), 'not possible .*a wrong clock on a client')

    def test_a_malformed_clock_skew_is_refused(self):
        for skew in ('', '5', '-1s', '25h', 'soon', '"1s"'):
            self.assertIn('--clock-skew', self.suite('true', '--clock-skew', skew, code=64))

    def test_a_malformed_date_is_refused(self):
        for date in ('', 'today', '1999-12-31', '2100-01-01', '20-01-01', '2030-02-30', '2030-01-01T10:00:00', '2030-01-01T10:00:00ZZ'):
            self.assertIn('--date', self.suite('true', '--date', date, code=64))

    def allow_other_users(self):
        if not shutil.which('setpriv') or subprocess.run(['setpriv', '--reuid=1001', 'true'], capture_output=True, check=False).returncode:
            self.skipTest('needs root and setpriv')
        self.directory.chmod(0o755)
        self.python = '/usr/bin/python3'  # the first on PATH may be in root's home

    def test_a_program_that_drops_root_keeps_its_clock_and_its_directory(self):
        self.allow_other_users()
        sleeper = 'sh -c "sleep 1000 && touch $QUORATE_DIR/$QUORATE_CLIENT"'
        # The second is a raw system call, as in gosu.
        drops = ['os.setuid(user)', f'ctypes.CDLL(None).syscall({ {"x86_64": 105}.get(os.uname().machine, 146)}, user)']
        commands = [f'setpriv --reuid=$((1001 + QUORATE_CLIENT)) --regid=1001 --clear-groups {sleeper}']
        for drop in drops:
            commands.append(f"""{self.python} -ISc 'import ctypes, os, sys; user = 1001 + int(os.environ["QUORATE_CLIENT"]); {drop}; """
                            f"""os.execvp("sh", sys.argv[1:])' {sleeper}""")
        commands.append(self.program("os.setuid(1001); open(f\"{os.environ['QUORATE_DIR']}/{os.environ['QUORATE_CLIENT']}\", 'x')"))
        for command in commands:
            with self.subTest(command):
                self.suite(command, '--check', '[ $(find $QUORATE_DIR -type f -uid +1000 | wc -l) = 3 ]', clients=3)

    def test_a_service_behind_a_tool_that_drops_root_is_paused_and_not_paced(self):
        self.allow_other_users()
        self.scenario(programs={'pause': 0.5}, time={'horizon': '10s'})
        service = self.program("while call('INCR', 'n'): time.sleep(1)")
        for tool in ('runuser -u nobody --', 'gosu nobody'):
            if shutil.which(tool.split()[0]):
                said = self.suite('sleep 20', '--service', f'{tool} {service}', '--strict')
                self.assertRegex(said, 'injected .*client pause')
                self.assertNotIn('real', said)

    def test_a_user_outside_the_run_gets_nothing(self):
        self.allow_other_users()
        client = 'setpriv --reuid=1001 touch $QUORATE_DIR/secret; env > new; mv new environment; until [ -e done ]; do :; done'
        with subprocess.Popen([SIM, 'test', 's.json', '--client', client, '--clients', '1', '--seeds', '1', '--program-timeout', '60'],
                              cwd=self.directory, stdout=subprocess.DEVNULL) as simulator:
            while not (self.directory / 'environment').exists() and simulator.poll() is None:
                time.sleep(0.01)
            inside = dict(re.findall(r'^(QUORATE_\w+|LD_PRELOAD)=(.*)', (self.directory / 'environment').read_text(), re.MULTILINE))
            # With the library and the run's variables, it requests access as a program does.
            attempt = ('ls $QUORATE_DIR || cat $QUORATE_DIR/secret || touch $QUORATE_DIR/x || ls $QUORATE_DIR/.. || '
                       '[ -w $LD_PRELOAD ] || grep page /proc/self/maps')
            outsider = subprocess.run(['setpriv', '--reuid=1002', '--regid=1002', '--clear-groups', 'env',
                                       *map('='.join, inside.items()), 'sh', '-c', attempt], capture_output=True, text=True, check=False)
            (self.directory / 'done').touch()
        self.assertEqual((simulator.returncode, outsider.returncode, outsider.stderr.count('Permission denied')), (0, 1, 4), outsider)

    def test_a_timeout_waits_for_an_outside_server(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), SlowHandler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        self.suite(self.program(f"""
            import concurrent.futures, select
            def fetch(poller):
                own = _socket.socket()
                own.connect({server.server_address})
                own.sendall(b'GET / HTTP/1.0\\r\\n\\r\\n')
                if poller:
                    poller.register(own, select.POLLIN)
                    poller.poll()
                return own.recv(10)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                for poller in (None, select.poll(), select.epoll()):
                    assert pool.submit(fetch, poller).result(timeout=30) == b'done'
                assert not concurrent.futures.wait([pool.submit(time.sleep, 2000)], timeout=1000).done
            """), '--concurrent')


if __name__ == '__main__':
    unittest.main()
