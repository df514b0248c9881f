#!/usr/bin/env python3
"""What `quorate-sim test` tells about a program: its story, warnings without a check, and the scope of a pass.

usage: program_reports_test.py QUORATE_SIM
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap
import unittest

SIM = pathlib.Path(sys.argv.pop(1)).resolve()
LOSSY = {'programs': {'lost_reply': 0.2}}
LIBRARY = """
import os, sys, _socket
me = int(os.environ['QUORATE_CLIENT'])
link = None
greeting = ()

def read():
    global link
    try:
        line = stream.readline()
    except ConnectionResetError:
        line = b''
    if not line:
        link = None
    if line[:1] in b'-':
        raise OSError(line)
    if line[1:-2] == b'-1':
        return None
    if line[:1] == b'*':
        return [read() for _ in range(int(line[1:]))]
    return stream.read(int(line[1:]) + 2)[:-2].decode() if line[:1] == b'$' else int(line[1:]) if line[:1] == b':' else 'OK'

def call(*words):
    global link, stream
    if link is None:
        link = _socket.socket()
        link.connect(('127.0.0.1', int(os.environ['QUORATE_URL'].rsplit(':', 1)[1])))
        stream = open(link.fileno(), 'rb', closefd=False)
        greeting and call(*greeting)
    link.sendall((f'*{len(words)}\\r\\n' + ''.join(f'${len(str(word))}\\r\\n{word}\\r\\n' for word in words)).encode())
    return read()

def retry(*words):
    while True:
        try:
            return call(*words)
        except OSError:
            pass

def reconnect():
    global link
    link.close()
    link = None

def transact(*commands):
    for command in [['MULTI'], *commands]:
        call(*command)
    return call('EXEC')
"""
COUNT = "for _ in range(8): retry('INCR', 'hits')"
SLOW_HOLDER = """
    call('SIM.SLEEP', 1 + 10 * me)
    while not call('SET', 'lock', f'token{me}', 'NX', 'PX', 1000):
        call('SIM.SLEEP', 50)
    call('SIM.SLEEP', 1500)
    """


class ProgramReportsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = 0

    def program(self, source):
        self.programs += 1
        (self.directory / f'p{self.programs}.py').write_text(LIBRARY + textwrap.dedent(source))
        return f'{sys.executable} -IS p{self.programs}.py'

    def sim(self, *words, code=0):
        done = subprocess.run([SIM, *map(str, words)], cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def suite(self, client, *words, scenario=None, clients=2, seeds=1, code=0):
        (self.directory / 's.json').write_text(json.dumps({'format': 1, 'about': 'A test.', **(scenario or {})}))
        return self.sim('test', 's.json', '--client', self.program(client), '--clients', clients, '--seeds', seeds, '--first-seed', 1,
                        '--program-timeout', 60, '--json', 'r.json', *words, code=code)

    def report(self):
        return json.loads((self.directory / 'r.json').read_text())

    def warnings(self, client, *words, **keys):
        self.suite(client, *words, **keys)
        return {kind: found['example'] for kind, found in self.report()['files'][0].get('program_warnings', {}).items()}

    def story(self):
        (path,) = self.directory.glob('quorate-sim-failures/*/story.txt')
        return path.read_text()

    def test_a_write_that_is_applied_twice(self):
        script = "retry('EVAL', 'return redis.call(\"INCR\", KEYS[1])', 1, 'hits')"
        transaction = """
            for _ in range(8):
                while True:
                    try:
                        transact(['INCR', 'hits'], ['EXPIRE', 'hits', 100])
                        break
                    except OSError:
                        pass
            """
        for client in (COUNT, f'for _ in range(8): {script}', transaction):
            found = self.warnings(client, scenario=LOSSY, seeds=2)
            self.assertEqual(list(found), ['applied_twice'])
            self.assertRegex(found['applied_twice'], r'^c\d at .* sent it again; "hits" became "\d+", and then "\d+"$')

    def test_retries_that_do_no_harm_get_no_warning(self):
        self.assertEqual(self.warnings("""
            once = 'if redis.call("SETNX", KEYS[2], 1) == 1 then redis.call("INCR", KEYS[1]) end'
            for n in range(8):
                retry('SET', 'last', f'{me}-{n}')
                retry('EVAL', once, 2, 'hits', f'seen:{me}:{n}')
                retry('SET', f'user:{retry("INCR", "next-id")}', 'name')
            """, scenario=LOSSY, clients=5, seeds=3), {})
        self.assertGreater(self.report()['injected']['programs.lost_reply'], 20)

    def test_clients_that_skip_a_failed_write_get_no_warning(self):
        self.assertEqual(self.warnings("""
            for _ in range(8):
                try:
                    call('INCR', 'hits')
                except OSError:
                    pass
            """, scenario=LOSSY, seeds=4), {})

    def test_a_delete_of_another_clients_token(self):
        self.assertRegex(self.warnings(SLOW_HOLDER + "call('DEL', 'lock')")['foreign_delete'],
                         r'^c0 at .* ran DEL "lock" while "lock" held "token1", set by c1 at')
        release = 'if redis.call("GET", KEYS[1]) == ARGV[1] then redis.call("DEL", KEYS[1]) end'
        self.assertEqual(self.warnings(SLOW_HOLDER + f"call('EVAL', {release!r}, 1, 'lock', f'token{{me}}')"), {})

    def test_the_delete_of_a_cache_entry_or_of_a_value_that_was_read_gets_no_warning(self):
        self.assertEqual(self.warnings("""
            call('SIM.SLEEP', 1 + 200 * me)
            call('GET', 'cache') or call('SET', 'cache', f'row{me}', 'NX', 'PX', 100)
            call('SET', 'mail', f'from{me}', 'NX', 'PX', 100)
            if me == 0:
                call('SIM.SLEEP', 250)
                assert call('DEL', 'cache') == 1 and call('GETDEL', 'mail') == 'from1'
            """), {})

    def test_a_key_that_loses_its_ttl(self):
        session = "call('SET', 's', 1, 'PX', 500); "
        eventual = ['--setup', self.program("call('NS.MODE', 'default', 'eventual'); call('SIM.SLEEP', 2000)")]
        for words in ([], eventual):
            self.assertRegex(self.warnings(session + "call('SET', 's', 2)", *words, clients=1)['lost_ttl'],
                             r'ran SET "s" 2, which removed the TTL of "s"$')
        self.assertRegex(self.warnings(session + "call('SIM.SLEEP', 1000); call('INCR', 's')", clients=1)['lost_ttl'],
                         'created "s" again, and it never got a TTL')
        self.assertEqual(self.warnings(session + """call('SET', 's', 2, 'KEEPTTL'); call('INCR', 's'); call('SET', 's', 4); \\
            call('EXPIRE', 's', 9); call('PERSIST', 's'); call('SET', 's', 5)""", clients=1), {})

    def test_exec_on_a_connection_that_lost_its_watch(self):
        begin, end = "call('WATCH', 'n'); call('GET', 'n'); reconnect(); ", "transact(['SET', 'n', 1])"
        self.assertRegex(self.warnings(begin + end, clients=1)['lost_watch'],
                         r'sent WATCH "n", lost that connection, and at .* ran MULTI; SET "n" 1; EXEC on a new one')
        self.assertEqual(self.warnings(begin + "call('WATCH', 'n'); " + end, clients=1), {})
        self.assertEqual(self.warnings(begin + "transact(['INCR', 'errors'])", clients=1), {})

    def test_warnings_are_printed_merged_and_fail_a_strict_suite(self):
        said = self.suite(COUNT, '--strict', scenario=LOSSY, seeds=4, code=4)
        self.assertRegex(said, r'warning: a write was applied twice after a lost reply \(\d of 4 runs\)\. With seed \d, c\d at')
        words = ['test', 's.json', '--client', self.program(COUNT), '--seeds', 4, '--first-seed', 1]
        whole = self.sim(*words, '--json', 'whole.json')
        self.assertIn('PASS: no failure in 4 runs, but see the warnings', whole)
        for shard in range(2):
            self.sim(*words, '--shard', f'{shard}/2', '--json', f'{shard}.json')
        merged = self.sim('merge', '1.json', '0.json', '--json', 'merged.json')
        self.assertEqual((self.directory / 'merged.json').read_text(), (self.directory / 'whole.json').read_text())
        self.assertIn(merged[merged.index('warning: '):], whole)

    def test_a_pass_ends_with_what_was_injected_and_what_was_not(self):
        said = self.suite("for n in range(20): retry('SET', 'k', n)", scenario=LOSSY)
        self.assertLessEqual(len(said.splitlines()), 10, said)
        self.assertRegex(said, rf'\ninjected +{self.report()["injected"]["programs.lost_reply"]} lost replies; \d+ TCP resets\n'
                               r'not injected (.|\n )*client kills \(add --kill\)(.|\n )*\nnot possible .*thread switches')
        self.assertNotIn('injected', self.suite('sys.exit(1)', '--shrink', 0, code=1))

    def test_the_story_folds_polls_and_shows_the_key_at_fault(self):
        self.suite(SLOW_HOLDER + "assert call('GET', 'lock') == f'token{me}', 'stolen'", code=1)
        story = self.story()
        self.assertEqual(story.count('c1 ran SET "lock"'), 2, story)
        self.assertRegex(story, r'c1 ran SET "lock" "token1" NX PX 1000 -> ok nil \(\d+ times, until \d\.\d+ s\)')
        self.assertNotIn('SIM.SLEEP 50', story)
        self.assertNotIn('term', story)
        self.assertRegex(story, r'Values of "lock" in namespace default, with their writers:\n'
                                r'.* c0  "token0"  expires at \d\.\d+ s\n.* c1  "token1"  expires at .*the value of c0 had expired\n')

    def test_the_story_has_reconnects_and_the_warning_and_why_refuses_it(self):
        self.suite(COUNT, '--check', self.program("assert call('GET', 'hits') == '16'"), scenario=LOSSY, code=1)
        self.assertRegex(self.story(), r'(?s)Warning: +a write was applied twice.*c(\d) ran INCR "hits" -> unknown: connection reset'
                                       r'.*c\1 reconnects to n\d.*Values of "hits".*the client did not learn the outcome')
        self.assertIn('`why` cannot branch', self.sim('why', 'quorate-sim-failures/safety-CHECK/shrunk.json', code=64))

    def test_shrinking_stays_on_the_same_assertion(self):
        check = self.program("hits = int(call('GET', 'hits'))\nassert hits < 10\nassert hits < 9")
        self.suite(COUNT, '--check', check, scenario={'programs': {'lost_reply': 0.4}}, clients=1, code=1)
        self.assertIn('assert hits < 10', self.story())
        self.assertEqual(self.story().count('loses the reply'), 2)

    def test_the_story_has_modes_readable_values_and_no_later_faults(self):
        schedule = [{'at': at, 'do': 'pause', 'node': 3, 'for': '17930482ns'} for at in ('2s', '50s')]
        self.suite("""
            for mode in ('eventual', 'strong'):
                call('NS.MODE', 'default', mode)
                call('SIM.SLEEP', 3000)
            call('SET', 'k', '{"a": 1}')
            sys.exit(call('GET', 'k'))
            """, '--shrink', 0, '--out', 'quorate-sim-failures', scenario={'schedule': schedule, 'time': {'horizon': '60s'}},
                   clients=1, code=1)
        story = self.story()
        self.assertRegex(story, r' at 2s: pause n3, for 0.017 s\nRun:')
        self.assertRegex(story, r'Mode: +namespace default was eventual from \S+ s to \S+ s: ')
        self.assertIn(r'SET "k" "{\"a\": 1}" -> ok', story)
        self.assertIn(r'GET "k" -> ok "{\"a\": 1}"', story)

    def test_the_story_tells_which_lease_expired(self):
        self.suite(r"""
            for path, body in (('grant', '{"ID": 7, "TTL": 5}'), ('grant', '{"ID": 8, "TTL": 5}'), ('revoke', '{"ID": 8}')):
                own = _socket.socket()
                own.connect(('127.0.0.1', int(os.environ['QUORATE_ETCD'].rsplit(':', 1)[1])))
                own.sendall(f'POST /v3/lease/{path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
                own.recv(1000)
            sys.exit(call('SIM.SLEEP', 10000))
            """, clients=1, code=1)
        self.assertIn('lease 7 of c0 expires: its TTL is 5000 ms, and it was not renewed after ', self.story())
        self.assertNotIn('lease 8', self.story())

    def test_a_writer_is_named_only_if_its_request_names_the_key_or_its_lease(self):
        self.suite(r"""
            import base64, json
            def post(path, **request):
                own = _socket.socket()
                own.connect(('127.0.0.1', int(os.environ['QUORATE_ETCD'].rsplit(':', 1)[1])))
                request |= {name: base64.b64encode(one.encode()).decode() for name, one in request.items() if isinstance(one, str)}
                body = json.dumps(request)
                own.sendall(f'POST /v3/{path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
                return own
            if me == 0:
                for key, lease, ttl in (('expired', 7, 2), ('revoked', 8, 60), ('erased', 9, 60)):
                    post('lease/grant', ID=lease, TTL=ttl).recv(1000)
                    post('kv/put', key=key, value='v', lease=lease).recv(1000)
                call('SIM.SLEEP', 1000)
                post('lease/revoke', ID=8).recv(1000)
                post('kv/deleterange', key='er', range_end='es').recv(1000)
                call('SIM.SLEEP', 5000)
                sys.exit('expired revoked erased')
            # Calls with an unknown outcome, at every node, may take effect at any time.
            call('SIM.SLEEP', 500)
            for _ in range(3):
                post('lease/revoke', ID=77).close()
            for _ in range(3):
                post('kv/deleterange', key='other').close()
            """, '--shrink', 0, '--out', 'quorate-sim-failures', code=1)
        for key, end in (('expired', ' s +deleted +lease 7 expired'), ('revoked', ' s  c0  deleted +lease 8 was revoked'),
                         ('erased', ' s  c0  deleted')):
            self.assertRegex(self.story(), rf'Values of "{key}".*\n.* c0  "v"\n.*{end}\n')

    def test_the_story_folds_an_error_whose_text_changes(self):
        self.suite("""
            def attempt(key):
                try:
                    call('EVAL', 'return redis.error_reply(ARGV[1])', 1, key, f'{code} for {n} ms at {"ab"[n % 2] * (key == "a")}')
                except OSError:
                    pass
            for key, code in (('a', 'CLUSTERDOWN'), ('b', 'ERR'), ('b', 'TRYAGAIN')):
                for n in range(12):
                    attempt(key)
            sys.exit(1)
            """, clients=1, code=1)
        self.assertEqual(re.findall(r'-> error: (\w+) .*\((\d+) times', self.story()),
                         [('CLUSTERDOWN', '12'), ('ERR', '12'), ('TRYAGAIN', '12')])

    def test_hashes_and_sets_are_shown_by_their_fields(self):
        self.suite("""
            call('HSET', 'cart', 'apples', 2, 'a"b', '<i>')
            call('HSET', 'cart', 'note', 'x' * 200)
            call('SADD', 'seen', 'a', 'b')
            sys.exit('cart or seen')
            """, clients=1, code=1)
        self.assertIn('c0  hash {"apples": "2", "a\\"b": "<i>"}\n', self.story())
        self.assertRegex(self.story(), r'"note": "x+"\.\.\.} \(3 in all, #\w{8}\)')
        self.assertIn('c0  set {"a", "b"}\n', self.story())
        self.assertIn(r'set {\"a\", \"b\"}', (self.directory / 'quorate-sim-failures/safety-CLIENT/report.html').read_text())

    def test_the_story_starts_with_the_service_that_the_failure_names_or_that_watches_its_key(self):
        service = self.program(r"""
            import time
            if os.environ['QUORATE_SERVICE'] == '1':
                own = _socket.socket()
                own.connect(('127.0.0.1', int(os.environ['QUORATE_ETCD'].rsplit(':', 1)[1])))
                body = '{"create_request": {"key": "Y29uZi8=", "range_end": "Y29uZjA="}}'
                own.sendall(f'POST /v3/watch HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
                while b'events' not in own.recv(1000):
                    pass
                own.close()
            time.sleep(1000)
            """)
        client = "for n in range(40): call('SET', 'conf/a' if n in (0, 20) else 'other', n)"
        for message in ('Service-1 is stale', 'a cache of conf/a is stale'):
            self.suite(client, '--service', service, '--check', f'echo {message}; exit 1', '--shrink', 0, '--out', 'quorate-sim-failures',
                       clients=1, code=1)
            self.assertRegex(self.story(), r'Programs: +c0 is client 0, c2 is the check, c5 is service 1\n\nWhat service 1 \(c5\) did.*\n'
                                           r'.* c5 ran /v3/watch {"create_request": {"key": "conf/", "range_end": "conf0"}} -> ok.*\n'
                                           r'(.+\n)*.* c5 gets /v3/watch .*"key":"conf/a".*\n'
                                           r'(.+\n)*.* c5 no longer watches: connection closed')
        self.assertRegex(self.story(), r'(?s)c0 ran SET "conf/a" 20.*What the programs did.*?Values of "conf/a"')
        self.assertRegex((self.directory / 'quorate-sim-failures/safety-CHECK/report.html').read_text(), r'"lanes":\[\d')

    def test_a_namespace_of_the_setup_is_counted_and_named(self):
        setup = ['--setup', self.program("call('NS.CREATE', 'carts', 'eventual')")]
        client = "greeting = ('NS.USE', 'carts'); [retry('SET', 'cart', n) for n in range(3)]"
        self.assertRegex(self.suite(client, *setup, '--strict'), r'requests +carts: 100.00 % of 6 ok')
        self.suite(client + "; call('SELECT', 0); call('SET', 'other', 1); call('NS.USE', 'carts'); sys.exit(call('GET', 'cart'))",
                   *setup, clients=1, code=1)
        self.assertRegex(self.story(), r'(?s)did, in namespace carts unless \[named\].*c0 ran SET "cart" 2.*'
                                       r'c0 ran \[default\] SET "other".*Values of "cart" in namespace carts')


if __name__ == '__main__':
    unittest.main()
