#!/usr/bin/env python3
"""`quorate-sim test`: services and their restarts; reset, refused and silent connections; stuck programs; and the rerun without faults.

usage: services_test.py QUORATE_SIM [CLASS]
"""
import json
import shutil
import textwrap
import unittest

from programs_test import AUDIT, COUNT, FIXTURE, ProgramsCase

# Each server answers a connection after 2 s, with the next number.
SERVER = """
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(('127.0.0.1', int(os.environ.get('PORT', 0))))
listener.listen()
open(os.environ['QUORATE_DIR'] + '/port', 'w').write(str(listener.getsockname()[1]))
def serve():
    while True:
        with open(listener._accept()[0], 'w') as out:
            time.sleep(2)
            out.write(str(retry('INCR', 'n')))
"""
ASYNCIO_SERVER = """
import asyncio
async def answer(_, out):
    await asyncio.sleep(2)
    out.write(b'%d' % await asyncio.to_thread(call, 'INCR', 'n'))
    out.close()
async def main():
    await (await asyncio.start_server(answer, '127.0.0.1', os.environ['PORT'])).serve_forever()
asyncio.run(main())
"""
NODE_SERVER = """
const net = require('node:net');
const db = net.connect(new URL(process.env.QUORATE_URL).port, '127.0.0.1');
const answer = (out) => db.once('data', (reply) => out.end(reply.subarray(1))).write('INCR n\\r\\n');
net.createServer((out) => setTimeout(answer, 2000, out)).listen(process.env.PORT);
"""
DRIVER = """
ports = (os.environ['QUORATE_PORTS'] or open(os.environ['QUORATE_DIR'] + '/port').read()).split(',')
def request(port):
    own = _socket.socket()
    own.connect(('127.0.0.1', int(port)))
    return int(own.recv(100))
"""
TIMED_DRIVER = DRIVER + """
for port in ports * 2:
    before = time.time()
    assert request(port) == int(call('GET', 'n')) and 1.99 < time.time() - before < 2.5, time.time() - before
"""
ETCD = """
link = _socket.socket()
link.connect(('127.0.0.1', int(os.environ['QUORATE_ETCD'].rsplit(':', 1)[1])))
link.settimeout(20)
def post(path, body):
    link.sendall(f'POST /v3/{path} HTTP/1.1\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}'.encode())
    return link.recv(1000)
"""
# What the program's calls return once its connection has ended.
OBSERVER = """
import errno, select
def attempt(name):
    try:
        return {'recv': lambda: link.recv(100), 'send': lambda: link.send(b'PING\\r\\n'), 'read': lambda: os.read(link.fileno(), 100),
                'write': lambda: os.write(link.fileno(), b'x'), 'error': lambda: link.getsockopt(_socket.SOL_SOCKET, _socket.SO_ERROR),
                'poll': lambda: poll(select.poll()), 'epoll': lambda: poll(select.epoll()),
                'select': lambda: len(select.select([link], [], [])[0])}[name]()
    except OSError as failure:
        return errno.errorcode[failure.errno]
def poll(poller):
    select.select([link], [], [], 60)
    poller.register(link, select.POLLIN)
    return poller.poll()[0][1]
def expect(**results):
    for name, result in results.items():
        assert (got := attempt(name.rstrip('_'))) == result, (name, got)
BROKEN = select.POLLIN | select.POLLERR | select.POLLHUP
"""
# As on the socket of a real node that is killed while the connection is idle, and with a command unread.
AFTER_CLOSE = "expect(poll=select.POLLIN, epoll=select.POLLIN, select=1, error=0, recv=b'', send=6, read=b'', write='EPIPE')"
AFTER_RESET = "expect(poll=BROKEN, epoll=BROKEN, select=1, recv='ECONNRESET', read=b'', send='EPIPE')"
DAEMON = """
import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
name = 'member:{QUORATE_SERVICE}:{QUORATE_RESTARTS}'.format(**os.environ)
retry('SET', name, 1)
signal.sigwait([signal.SIGTERM])
"""


class ServicesCase(ProgramsCase):
    def once(self, client, *words, code=0, **programs):
        return self.suite(client, self.scenario(programs=programs), '--clients', 1, '--program-timeout', 60, *words, seeds=1, code=code)

    def replay(self, kind, code):
        return self.sim('replay', f'quorate-sim-failures/{kind}/shrunk.json', code=code)

    def strike(self, fault, client, *words, code=0):
        if not (self.directory / 'base').exists():
            self.once('sys.exit(1)', '--shrink', 0, '--out', 'base', code=1)
        recording = json.loads((self.directory / 'base/safety-CLIENT/resolved.json').read_text())
        recording['script']['programs']['faults'] = [{'client': 0, 'nth': 0, **fault}]
        (self.directory / 'fault.json').write_text(json.dumps(recording))
        return self.suite(client, 'fault.json', *words, seeds=1, code=code)


class QuickTest(ServicesCase):
    def test_services_are_awaited_serve_the_check_and_get_sigterm(self):
        service = textwrap.dedent("""
            import signal
            def stop(*_):
                time.sleep(1)
                open('stopped', 'a').write(f"{os.environ['QUORATE_SERVICE']}:{call('INCR', 'n')} ")
                sys.exit()
            signal.signal(signal.SIGTERM, stop)
            time.sleep(3)
            """) + SERVER + 'serve()'
        self.once(TIMED_DRIVER, '--service', self.program(service), '--check', self.program(TIMED_DRIVER), '--strict')
        # The reruns of the seed write here too, and at the same time. The counter shows the order within each.
        self.assertEqual(set((self.directory / 'stopped').read_text().split()), {'1:9', '0:10'})

    def test_a_service_that_exits_fails_the_run(self):
        said = self.sim('test', self.scenario(), '--service', 'sleep 7', '--seeds', 1, code=1)
        self.assertIn('SERVICE: service 0 (c4) exited by itself with code 0', said)
        self.assertIn('exited by itself', self.replay('safety-SERVICE', 1))
        self.assertIn('service 0 cannot start', self.sim('test', '--service', './absent', code=64))

    def test_a_service_that_stops_badly_is_warned_about(self):
        said = self.once(COUNT, '--service', '[ $QUORATE_SERVICE = 0 ] && trap "" TERM || trap "exit 3" TERM; sleep 1000')
        self.assertIn('still ran 30 s after SIGTERM', said)
        self.assertIn('exited with code 3 after SIGTERM', said)

    def test_a_killed_service_returns_on_its_port_and_the_failure_replays(self):
        driver = DRIVER + textwrap.dedent("""
            while True:
                try:
                    sys.exit(f'has got {request(ports[0])}')
                except (OSError, ValueError):
                    pass
            """)
        service = self.program("open('starts', 'a').write(os.environ['QUORATE_RESTARTS'])" + SERVER + 'serve()')
        self.once(driver, '--service', service, '--shrink', 0, '--out', 'out', kill=1, code=1)
        self.assertIn('0012', (self.directory / 'starts').read_text())
        self.assertIn('has got', self.sim('replay', 'out/safety-CLIENT/resolved.json', code=1))

    def test_a_paused_service_answers_nothing(self):
        service = SERVER + textwrap.dedent("""
            import _thread
            _thread.start_new_thread(lambda: time.sleep(1) or call('GET', 'k'), ())
            while True:
                os.write(listener._accept()[0], b'1')
            """)
        driver = DRIVER + 'time.sleep(2); before = time.time(); request(ports[0]); assert 8 < time.time() - before < 10'
        self.once(driver, '--service', self.program(service), pause=1, pause_for='10s')

    def test_a_server_of_the_setup_or_of_the_client_itself_follows_simulated_time(self):
        self.assertIn('start it with --service', self.once(TIMED_DRIVER, '--setup', self.program(SERVER + 'serve()') + ' &'))
        self.once(SERVER + 'import _thread; _thread.start_new_thread(serve, ())' + TIMED_DRIVER, '--strict')

    def test_a_lease_that_a_service_renews_does_not_delay_the_check(self):
        daemon = ETCD + textwrap.dedent("""
            post('lease/grant', '{"ID": 7, "TTL": 5}')
            while post('kv/put', '{"key": "aw==", "lease": 7}') and post('lease/keepalive', '{"ID": 7}'):
                time.sleep(1)
            """)
        self.once(COUNT, '--service', self.program(daemon), '--check', self.program("assert call('EXISTS', 'k')"), '--strict')

    def test_connections_are_refused_from_a_start_a_greeting_or_a_command(self):
        for moment in ('start', 'greeting', 'GET'):
            self.strike({'command': moment, 'do': 'refuse', 'for': '3s'}, """
                before, seen = time.time(), set()
                while True:
                    try:
                        connect(), call('PING'), call('GET', 'k')
                        break
                    except OSError as failure:
                        seen.add(type(failure))
                assert ConnectionRefusedError in seen and 2.99 < time.time() - before < 3.5
                """)

    def test_a_silent_connection_stays_silent_and_a_new_one_works(self):
        for moment, fault, ran in (('greeting', 'silent_request', 0), ('INCR', 'silent_request', 0), ('INCR', 'silent_reply', 1)):
            self.strike({'command': moment, 'do': fault}, f"""
                import select
                def is_answered(*words):
                    link.sendall(encode(*words))
                    return bool(select.select([link], [], [], 20)[0] and read())
                connect()
                assert [is_answered('PING'), is_answered('INCR', 'n'), is_answered('INCR', 'n')] == [{moment != 'greeting'}, False, False]
                silent = link
                connect()
                assert call('INCR', 'n') == {ran + 1}
                """)

    def test_a_connection_ends_as_with_a_real_node(self):
        for reset, expectation in ((False, AFTER_CLOSE), (True, AFTER_RESET)):
            for fault in ('lost_request', 'lost_reply'):
                self.strike({'command': 'SET', 'do': fault, 'reset': reset},
                            OBSERVER + f"connect(); link.sendall(encode('SET', 'k', 1)); {expectation}")
            self.strike({'command': '/V3/KV/PUT', 'do': 'idle_close', 'reset': reset},
                        OBSERVER + ETCD + f"""assert b'200' in post('kv/put', '{{"key": "aw=="}}'); {expectation}""")

    def test_all_idle_connections_end_before_the_program_sees_the_reply(self):
        said = self.strike({'command': 'SET', 'do': 'idle_close', 'reset': True}, OBSERVER + textwrap.dedent("""
            unused, used, own = connect() or link, connect() or call('PING') and link, connect() or call('SIM.TIME') and link
            connect()
            assert call('SET', 'k', 1) == b'OK'
            expect(send='ECONNRESET', write='EPIPE', recv=b'')
            link = used
            expect(error=errno.ECONNRESET, recv=b'')
            link = unused
            expect(read='ECONNRESET')
            assert not select.select([own], [], [], 1)[0]
            """))
        self.assertRegex(said, 'injected +2 TCP resets; 2 lost idle connections')

    def test_a_large_reply_arrives_before_the_reset_and_a_write_raises_sigpipe(self):
        said = self.strike({'command': 'MGET', 'do': 'idle_close', 'reset': True}, OBSERVER + textwrap.dedent("""
            import signal
            call('SET', 'k', 'v' * 1000000)
            assert call('MGET', *'kkkkkkk') == [b'v' * 1000000] * 7
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)
            expect(recv='ECONNRESET', write='no result')
            """), '--shrink', 0, code=1)
        self.assertIn('exited with code 141: SIGPIPE', said)

    def test_a_crash_closes_idle_connections_and_resets_those_with_an_unread_command(self):
        schedule = [{'at': '2s', 'do': 'pause', 'node': 1, 'for': '9s'}, {'at': '4s', 'do': 'crash', 'node': 1}]
        unread = "time.sleep(2); link.sendall(encode('GET', 'k')); "
        for reset, rest in ((0.5, AFTER_CLOSE), (0.5, unread + AFTER_RESET), (0, unread + AFTER_CLOSE)):
            self.suite(OBSERVER + f"call('GET', 'k'); {rest}",
                       self.scenario(schedule=schedule, programs={'reset': reset}), '--clients', 1, seeds=1)

    def test_an_idle_service_is_killed_and_one_that_ignores_sigterm_too(self):
        words = ('test', '--check', '[ -e $QUORATE_DIR/1 ]', '--seeds', 1, '--services', 1, '--service',
                 'touch $QUORATE_DIR/$QUORATE_RESTARTS; trap "" TERM; sleep 1000')
        for signal in ('sigkill', 'sigterm'):
            said = self.sim(*words, self.scenario(programs={signal: 1, 'signal_every': '3s'}, time={'horizon': '10s'}))
            self.assertRegex(said, r'\ninjected +1 service ' + ('kill' if signal == 'sigkill' else 'restart'))

    def test_a_service_without_its_port_is_blamed_and_not_its_driver(self):
        elsewhere = self.program("os.environ['PORT'] = '0'" + SERVER + 'serve()')
        for service, message in ((elsewhere, r'listens on port \d+, not on its PORT, \d+'),
                                 ('sleep 7; ' + self.program(SERVER + 'serve()'), 'does not listen on its PORT.*give --ready')):
            said = self.once(DRIVER + 'request(ports[0])', '--service', service, code=1)
            for text in (said, self.replay('safety-SERVICE', 1)):
                self.assertRegex(text, rf'service 0 \(c4\) {message}; so client 0 \(c0\) exited with code 1: ConnectionRefusedError')
        self.assertNotIn('PORT', self.once('sys.exit(1)', '--service', elsewhere, '--shrink', 0, code=1))

    def test_a_service_that_is_slow_to_start_is_told_about_the_timeout(self):
        self.assertRegex(self.sim('test', '--service', 'while :; do :; done', '--program-timeout', 1, code=124),
                         'service 0 hangs: .*slow to start.*raise --program-timeout')

    def test_etcd_connections_fall_silent_too(self):
        client = ETCD + textwrap.dedent("""
            post('lease/grant', '{"ID": 7, "TTL": 5}')
            post('kv/put', '{"key": "aw==", "lease": 7}')
            post('watch', '{"create_request": {"key": "aw=="}}')
            assert b'DELETE' in link.recv(1000)
            """)
        for moment, fault in (('greeting', 'request'), ('/V3/KV/PUT', 'request'), ('/V3/KV/PUT', 'reply'), ('event', 'request')):
            said = self.strike({'command': moment, 'do': f'silent_{fault}'}, client, '--shrink', 0, code=1)
            self.assertRegex(said, 'TimeoutError(.|\n)*passes without faults')

    def test_a_client_that_misses_the_deadline_is_recorded(self):
        self.assertIn('start it with --service', self.once("while call('INCR', 'n'): time.sleep(1)", deadline='5s', code=2))
        self.assertIn('does not end', self.replay('liveness-LIVE-PROGRAM', 2))

    def test_a_pass_names_the_faults_that_are_off(self):
        self.assertRegex(self.once(COUNT, '--verbose'), r'connection refusals \(add --refuse\);\s+silent connections \(add --silence\)')
        said = ' '.join(self.once(COUNT, '--service', 'sleep 1000', '--verbose').split())
        self.assertRegex(said, r'not injected .*TCP resets; lost idle connections.*SIGTERM \(add --restart\).*node pauses.*not possible')

    def test_a_failure_is_run_again_without_faults(self):
        words = (self.scenario(programs={'lost_reply': 0.3}), '--check', self.program(AUDIT), '--shrink', 0)
        self.assertIn('safety-CHECK: seed 1 passes without faults', self.suite(COUNT, *words, seeds=1, code=1))
        self.assertIn('seed 1 fails without any fault too: the check', self.suite(COUNT, *words, '--clients', 4, seeds=1, code=1))

    def test_a_recording_of_version_3_replays(self):
        self.assertIn('orders were counted as', self.sim('replay', FIXTURE.with_name('recorded-programs-3.json'), code=1))

    def test_a_recording_of_version_4_replays(self):
        self.assertIn('is still registered', self.sim('replay', FIXTURE.with_name('recorded-programs-4.json'), code=1))

    def test_wrong_usage(self):
        self.assertIn('--ready: needs --service', self.sim('test', '--client', 'true', '--ready', 'true', code=64))
        self.assertIn('--restart: needs --service', self.sim('test', '--client', 'true', '--restart', code=64))
        self.assertIn('--clients: needs --client', self.sim('test', '--service', 'true', '--clients', 2, code=64))
        self.assertIn('--services: must be at most 16', self.sim('test', '--service', 'true', '--services', 17, code=64))
        self.assertIn('was recorded with 0', self.sim('test', FIXTURE, '--service', 'true', code=64))


class LongTest(ServicesCase):
    def test_servers_of_each_style(self):
        plain = self.program(SERVER + 'serve()')
        for service in (self.program(ASYNCIO_SERVER), f'timeout 60 {plain}', f"sh -c '{plain}; echo over'",
                        self.program(SERVER + 'os.fork(); serve()')):
            with self.subTest(service):
                self.once(TIMED_DRIVER + 'time.sleep(70)', '--service', service, '--strict')

    @unittest.skipUnless(shutil.which('node'), 'needs Node.js')
    def test_a_node_server(self):
        (self.directory / 'server.js').write_text(NODE_SERVER)
        self.once(TIMED_DRIVER, '--service', 'node server.js', '--strict')

    def test_a_server_on_the_real_clock_is_paced(self):
        service = 'env -u LD_PRELOAD ' + self.program(SERVER + 'serve()')
        said = self.once(DRIVER + 'assert request(ports[0]) == 1', '--service', service, '--services', 1, recovery='1s')
        self.assertIn('paced by real time', said)

    def test_the_check_waits_for_the_timeout_of_a_silent_connection(self):
        daemon = self.program("""
            import select
            time.sleep(6)
            connect()
            link.sendall(encode('SET', 'k', 'first'))
            assert not select.select([link], [], [], 100)[0]
            connect()
            time.sleep(10)
            call('SET', 'k', 'second')
            time.sleep(1000)
            """)
        self.once('time.sleep(2)', '--service', daemon, '--check', self.program("assert call('GET', 'k') == b'second'"), silence=1)

    def test_a_client_without_a_read_timeout_waits_for_ever(self):
        said = self.strike({'command': 'INCR', 'do': 'silent_reply'}, COUNT, code=2)
        self.assertIn('waits for ever: its connection fell silent at INCR "hits"', said)
        self.assertIn('waits for ever', self.replay('liveness-LIVE-PROGRAM', 2))

    def test_the_readiness_command_is_awaited_for_each_instance(self):
        service = 'sleep $((7 + 3 * QUORATE_SERVICE)); touch $QUORATE_DIR/$PORT; sleep 1000'
        self.once("assert len(os.listdir(os.environ['QUORATE_DIR'])) == 2", '--service', service, '--ready', 'test -e $QUORATE_DIR/$PORT')
        self.assertIn('service 0 is not ready', self.once(COUNT, '--service', service, '--ready', 'false', '--shrink', 0, code=1))

    def test_a_deadlock_is_shrunk_to_its_fault(self):
        said = self.suite("""
            for _ in range(3):
                while not retry('SETNX', 'lock', me):
                    retry('GET', 'lock')
                    time.sleep(0.3)
                retry('DEL', 'lock')
            """, self.scenario(programs={'lost_reply': 0.1}, time={'horizon': '3s'}), '--clients', 2, '--fail-fast', '--shrink', 600,
                          seeds=50, code=2)
        self.assertRegex(said, r'is stuck: .* SETNX "lock"(.|\n)*passes without faults')
        story = (self.directory / 'quorate-sim-failures/liveness-LIVE-PROGRAM/story.txt').read_text()
        self.assertRegex(story, r'Needed faults: +c\d loses the reply to .* SETNX "lock"')
        self.assertIn('is stuck', self.replay('liveness-LIVE-PROGRAM', 2))

    def test_services_restart_in_turn_and_a_shutdown_meets_faults(self):
        check = "assert len(members := call('KEYS', '*')) == 2, f'{min(members).decode()} is still registered'"
        words = ('test', '--restart', '--check', self.program(check), '--first-seed', 1, '--program-timeout', 60,
                 self.scenario(programs={'lost_request': 0.3, 'signal_every': '2s'}, time={'horizon': '20s'}), '--service')
        self.assertRegex(self.sim(*words, self.program(DAEMON + "retry('DEL', name)"), '--seeds', 2), r'\d+\s+service restarts by SIGTERM')
        self.sim(*words, self.program(DAEMON + "error('DEL', name)"), '--seeds', 50, '--fail-fast', code=1)
        story = (self.directory / 'quorate-sim-failures/safety-CHECK/story.txt').read_text()
        self.assertRegex(story, r'Needed faults: +c(\d) gets SIGTERM at .*\n +c\1 loses its connection before .* DEL "member:.*\nRun:')
        for file in ('resolved', 'shrunk'):
            self.assertIn('still registered', self.sim('replay', f'quorate-sim-failures/safety-CHECK/{file}.json', code=1))

    def test_a_long_wait_for_a_ttl_is_no_deadlock(self):
        self.once("call('SET', 'lock', 1, 'EX', 700)\nwhile not call('SETNX', 'lock', 2): pass")
        self.assertIn('still repeats GET "never" -> ok nil', self.once("while not call('GET', 'never'): pass", '--shrink', 0, code=2))


if __name__ == '__main__':
    unittest.main()
